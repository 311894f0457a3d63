package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/advice"
	mirror "ottla/internal/mirror/link"
)

// refreshWait is how long a command waits for the brokers to ask both sites anew.
const refreshWait = 4 * time.Second

// writeSiteFlags follows lines that may name a command. A broker writes such a command without flags,
// so it would go to the current profile, which may be the wrong site.
func writeSiteFlags(w io.Writer, lines []string, links ...*link) {
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "ottla ") }) {
		return
	}
	for _, l := range links {
		at, site := l.address(), "this cluster"
		if l.second {
			site = at.Servers[0]
		}
		fmt.Fprintln(w, printable("To run a command on "+site+": "+at.Line("COMMAND")))
	}
}

// advisedError has lines that are printed after the error.
type advisedError struct {
	error
	advice string
}

func (e *advisedError) Unwrap() error { return e.error }

// withNextStep adds the advice of a mirror to the refusal of a command. It asks the first link that has the mirror.
// own is the step that the command takes, if it has only one.
func (a *App) withNextStep(ctx context.Context, refusal error, name string, own advice.Code, links ...*link) error {
	if refusal == nil {
		return nil
	}
	for _, l := range links {
		s := l.advised(ctx, name)
		switch {
		case s == nil:
			continue
		case s.Next.Code == advice.None || s.Summary == nil:
			return refusal
		case s.Next.Code == own && errors.Is(refusal, errItems): // it was the right command, and its obstacles have their remedies
			return refusal
		}
		var text strings.Builder
		fmt.Fprintf(&text, "'%s' says:\n", s.Line(advice.Command{Name: "mirror status", Args: []string{name}}))
		l.writeNextStep(&text, s)
		return &advisedError{refusal, strings.TrimSpace(text.String())}
	}
	return refusal
}

// advised returns nil if the cluster does not tell of the mirror.
func (l *link) advised(ctx context.Context, name string) *sites.Advised {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	cl, err := l.connect(ctx)
	if err != nil {
		return nil
	}
	defer cl.Close()
	if all, _ := sites.RefreshMirrors(ctx, cl, name, refreshWait); len(all) == 1 {
		return l.advise(ctx, all[0])
	}
	return nil
}

func (l *link) writeSites(w io.Writer, s *sites.Advised) {
	if s.Summary == nil {
		return
	}
	table := newTable("SITE", "ADDRESS", "WRITABLE", "CLIENTS")
	table.row("this cluster", l.address().Servers[0], s.Summary.Here.Writable, s.Summary.Here.Clients)
	table.row("the source", s.From[0], s.Summary.Source.Writable, s.Summary.Source.Clients)
	fmt.Fprintln(w)
	table.write(w)
	if age := s.Sync.Sites.AgeSeconds; age > refreshWait.Seconds() {
		fmt.Fprintf(w, "The source is slow to answer, so this table is %s old.\n", mirror.Age(age))
	}
}

// writeNextStep ends with the commands and what they lose.
func (l *link) writeNextStep(w io.Writer, s *sites.Advised) {
	fmt.Fprintln(w, printable(s.Next.Why))
	if s.Next.Otherwise != "" {
		fmt.Fprintln(w, printable(s.Next.Otherwise))
	}
	fmt.Fprintln(w, "Next step:", s.Next.Do)
	lines := s.Next.Lines
	if len(lines) == 0 {
		writeSiteFlags(w, []string{s.Next.Do}, l)
	}
	if move := advice.Move(&s.Status); move != nil {
		fmt.Fprintln(w, "To move the clients here without a loss, stop them and see the plan of:")
		lines = []string{s.Line(move[0])}
	}
	for _, line := range lines {
		fmt.Fprintln(w, "  "+printable(line))
	}
	if s.Next.Cost != "" {
		fmt.Fprintln(w, "Cost:", printable(s.Next.Cost))
	}
	if slices.ContainsFunc(slices.Concat(lines, []string{s.Next.Otherwise}), func(line string) bool { return strings.Contains(line, missingProfile) }) {
		fmt.Fprintf(w, "Replace %s with a profile that may alter that cluster. No profile for that host has this right.\n", missingProfile)
	}
	if file := l.addressOf(s.From).File; file != "" && slices.ContainsFunc(append(advice.Move(&s.Status), s.Next.Commands...), func(c advice.Command) bool { return c.OnSource || c.From }) {
		fmt.Fprintf(w, "If %s needs a different login from %s, name that login's file after the address in the command.\n", s.From[0], printable(file))
	}
	if len(lines) > 0 && slices.ContainsFunc(l.properties, client.IsSecurityProperty) {
		fmt.Fprintln(w, "Add your login to the command, with -X, and for --from with --from-property.")
	}
}

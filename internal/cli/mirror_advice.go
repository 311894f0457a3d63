package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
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

// address leaves out -X, which may have a password.
func (l *link) address() sites.Address {
	p, _ := l.settings() // the command has connected with them
	servers, _ := l.bootstrap(p)
	at := sites.Address{Servers: servers, Profile: l.profile, File: l.file}
	if all, err := l.app.loadProfiles(); err == nil && !l.second {
		at.Profile = cmp.Or(l.profile, l.app.Getenv(ProfileEnv), all.Current)
	}
	return at
}

// addressOf takes a profile that names one of some servers, or else this link's login.
func (l *link) addressOf(servers []string) sites.Address {
	if all, err := l.app.loadProfiles(); err == nil {
		for _, name := range slices.Sorted(maps.Keys(all.Profiles)) {
			named := strings.Split(all.Profiles[name]["bootstrap.servers"], ",")
			if slices.ContainsFunc(named, func(server string) bool { return slices.Contains(servers, strings.TrimSpace(server)) }) {
				return sites.Address{Servers: servers, Profile: name}
			}
		}
	}
	at := l.address()
	at.Servers = servers
	return at
}

// withNextStep adds the advice of a mirror to the refusal of a command. It asks the first link that has the mirror.
func (a *App) withNextStep(ctx context.Context, refusal error, name string, links ...*link) error {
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
		}
		var text strings.Builder
		fmt.Fprintf(&text, "'ottla mirror status %s -b %s' says:\n", name, strings.Join(l.address().Servers, ","))
		l.writeNextStep(&text, s)
		if errors.Is(refusal, errItems) { // the obstacles are printed
			a.Notef("\n%s", strings.TrimSpace(text.String()))
			return refusal
		}
		return fmt.Errorf("%w. %s", refusal, strings.Join(strings.Fields(text.String()), " "))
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
		return sites.Advise(all[0], l.address(), l.addressOf(all[0].From))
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
	fmt.Fprintln(w, printable(strings.TrimSpace(s.Next.Why+" "+s.Next.Otherwise)))
	fmt.Fprintln(w, "Next step:", s.Next.Do)
	lines := s.Next.Lines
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
	if len(lines) > 0 && slices.ContainsFunc(l.properties, client.IsSecurityProperty) {
		fmt.Fprintln(w, "Add your login to the command, with -X, and for --from with --from-property.")
	}
}

package sites

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/mirror/advice"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// refreshPoll is the pause between two requests while a coordinator asks the sites.
const refreshPoll = 150 * time.Millisecond

// RefreshMirrors is DescribeMirrors for a decision: the brokers ask both sites anew. After wait it
// returns what they have seen last. An empty name selects all mirrors.
func RefreshMirrors(ctx context.Context, cl *kgo.Client, name string, wait time.Duration) ([]link.Status, error) {
	for began := time.Now(); ; {
		asked := time.Since(began)
		all, err := describeMirrors(ctx, cl, true)
		all = slices.DeleteFunc(all, func(s link.Status) bool { return name != "" && s.Name != name })
		stale := slices.ContainsFunc(all, func(s link.Status) bool {
			seen := s.Sync.Sites
			return s.Sync.Watches && (seen == nil || seen.Outdated || seen.AgeSeconds > asked.Seconds())
		})
		if err != nil || !stale || time.Since(began) >= wait || !xsync.Sleep(ctx, refreshPoll) {
			return all, err
		}
	}
}

// Advised is a mirror with what package advice says of it.
type Advised struct {
	link.Status
	// Summary is nil if no broker has compared the sites.
	Summary *advice.Summary `json:"summary,omitempty"`
	Next    NextStep        `json:"next"`

	here, source Address
}

// NextStep has the commands of a step as lines of a shell.
type NextStep struct {
	advice.Step
	Lines []string `json:"commands"`
}

// Address is how a command reaches a site. Profile and File may be empty.
type Address struct {
	Servers       []string
	Profile, File string
}

// Advise takes the addresses of the cluster that has the mirror, and of its source.
func Advise(status link.Status, here, source Address) *Advised {
	a := &Advised{Status: status, Summary: advice.Summarize(&status), Next: NextStep{advice.Next(&status), []string{}}, here: here, source: source}
	for _, c := range a.Next.Commands {
		a.Next.Lines = append(a.Next.Lines, a.Line(c))
	}
	for _, c := range a.Next.Instead {
		a.Next.Otherwise += " " + a.Line(c)
	}
	return a
}

// Line returns a command as a shell reads it.
func (a *Advised) Line(c advice.Command) string {
	at, other := a.here, a.source
	if c.OnSource {
		at, other = other, at
	}
	flags := slices.Concat(c.Flags, at.flags("-b", "--profile", "-F"))
	if c.From {
		flags = append(flags, other.flags("--from", "--from-profile", "--from-config")...)
	} else if c.To {
		flags = append(flags, other.flags("--to-bootstrap-server", "--to-profile", "")...)
	}
	if slices.ContainsFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return display.ShellLine(slices.Concat(strings.Fields(c.Name), flags, []string{"--"}, c.Args))
	}
	return display.ShellLine(slices.Concat(strings.Fields(c.Name), c.Args, flags))
}

// Line returns a command for this site as a shell reads it.
func (a Address) Line(command string) string {
	return display.ShellLine(append([]string{command}, a.flags("-b", "--profile", "-F")...))
}

func (a Address) flags(servers, profile, file string) []string {
	flags := []string{servers, strings.Join(a.Servers, ",")}
	if a.Profile != "" {
		flags = append(flags, profile, a.Profile)
	}
	if a.File != "" && file != "" {
		flags = append(flags, file, a.File)
	}
	return flags
}

// SavedLines describes the saved topics of both sites.
func (a *Advised) SavedLines() (lines []string) {
	texts := map[string]string{}
	for _, s := range a.Summary.Saved {
		where := " here"
		if s.OnSource {
			where = " in the source"
		}
		text := client.CountOf(s.Records, "record")
		if s.Twice {
			text += ". The other site's topic of this name begins with the same records, so process them only once"
		}
		texts[s.Topic+where] = text + ". When you no longer need them: " + a.Line(s.Delete())
	}
	return link.Lines("topic", texts)
}

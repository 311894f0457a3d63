package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	mirror "ottla/internal/mirror/link"
)

func (a *App) mirrorSchemas(l *link) *cobra.Command {
	var execute bool
	cmd := &cobra.Command{
		Use:   "schemas --from-registry URL",
		Short: "Copy the schemas of another registry with their ids",
		Long: "Copy the schemas of another registry with their ids and versions, for a source that shows no topic _schemas.\n" +
			"Nothing is copied if an id or a version has another schema here. Repeat the command for schemas that are new there.\n" +
			"This cluster's registry stays in the mode IMPORT, so that it gives out no id that the source may give out too.",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla mirror schemas --from-registry https://registry.example.com --from-config hosted.properties --execute"),
	}
	f, from := cmd.Flags(), &registryLink{link: a.newLink()}
	from.second = true
	f.StringVar(&from.urls, "from-registry", "", "`URL`,… of the source's registry (default: "+client.RegistryURL+" of its settings)")
	from.sourceSettingsFlags(f)
	f.BoolVar(&execute, "execute", false, "copy; without it, only show what would happen")
	cmd.RunE = l.registryFlag(f).run(func(ctx context.Context, to *sr.Client, _ []string) error {
		from.timeout = l.timeout
		defer from.close()
		source, err := from.openSource(ctx)
		if err != nil {
			return err
		}
		c, err := sites.CopySchemas(ctx, source, to, !execute)
		if err != nil {
			return err
		}
		r := &mirror.Result{Done: c.Done, Obstacles: c.Obstacles, Notices: schemaCopyNotices(c)}
		what := fmt.Sprintf("%d of the source's %s, %s and %s", c.Missing, client.CountOf(c.Versions, "version"), client.CountOf(c.Deleted, "soft deletion"), client.CountOf(len(c.Levels), "compatibility level"))
		return a.printResult(c, r, func(w io.Writer) { fmt.Fprintln(w, outcome(r, "Copied "+what+".", "It would copy "+what+".")) })
	})
	return cmd
}

// openSource never takes the registry of the environment or of a cluster: that is the target.
func (l *registryLink) openSource(ctx context.Context) (*sr.Client, error) {
	p, err := l.settings()
	switch urls := cmp.Or(l.urls, p[client.RegistryURL]); {
	case err != nil:
		return nil, err
	case urls == "":
		return nil, usagef("--from-registry must name the source's registry")
	case strings.Contains(urls, "@"):
		return nil, usagef("the URL of the source's registry has a login: give that as %s in the file of --from-config", client.RegistryUser)
	}
	return l.open(ctx)
}

func schemaCopyNotices(c *sites.SchemaCopy) (notices []string) {
	if len(c.Obstacles) > 0 {
		notices = append(notices, "to free an id or a version that this cluster uses, run 'ottla schema delete', and then again with --permanent. "+
			"Records with that schema can then no longer be decoded")
	}
	for _, version := range c.Unparsed {
		notices = append(notices, "Ottla cannot parse "+version+". The registry will serve its text, but cannot compare it or decode its records")
	}
	for _, subject := range slices.Sorted(maps.Keys(c.Levels))[:min(len(c.Levels), mirror.MaxLines)] {
		notices = append(notices, fmt.Sprintf("%s gets the compatibility level %s", cmp.Or(subject, "the registry"), c.Levels[subject]))
	}
	for _, scope := range c.Contexts {
		notices = append(notices, fmt.Sprintf("after the copy, %s takes no new schemas from clients. When they have left the source, run 'ottla schema mode %s'",
			cmp.Or(scope, "the registry"), strings.TrimSpace(scope+" --set readwrite")))
	}
	return append(notices, "subjects that the login may not read, and settings other than the compatibility level, are not copied")
}

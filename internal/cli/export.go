package cli

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"go.yaml.in/yaml/v3"

	"ottla/internal/client"
	"ottla/internal/manifest"
)

func (a *App) export() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print topics, configs, users, ACLs, quotas, schemas and mirrors as a file for apply",
		Long: "Print the state of the cluster as YAML for 'ottla apply'. It has no records, offsets, passwords or schema ids.\n" +
			"A section that cannot be read is left out, and the exit code is 1.",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla export > cluster.yaml"),
	}
	l := a.linkFlags(cmd.Flags()).registryFlag(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cl, err := l.connect(cmd.Context(), kgo.RetryTimeout(l.timeout))
		if err != nil {
			return err
		}
		defer cl.Close()
		defer l.close()
		registry := func() (*sr.Client, error) { return l.openForExport(cmd.Context()) }
		m, failures := manifest.Export(cmd.Context(), manifest.Options{
			Client: cl, Registry: registry, Timeout: l.timeout, Self: l.userName(), Progress: newProgressBar(a.Err).ofManifest,
		})
		for _, note := range m.Notes() {
			a.Notef("ottla: %s", note)
		}
		for _, s := range m.Schemas {
			if s.LacksRules() {
				a.Notef("ottla: the metadata and rule sets of subject %q are left out", s.Subject)
			}
		}
		return cmp.Or(a.printManifest(m), a.reportFailures(failures))
	}
	return cmd
}

// openForExport tells a registry that refuses the caller from one that is not there.
func (l *registryLink) openForExport(ctx context.Context) (*sr.Client, error) {
	registry, err := l.open(ctx)
	if refused, ok := errors.AsType[refusedRegistry](err); ok {
		return nil, refused.cause
	} else if errors.Is(err, client.ErrNoRegistry) {
		l.app.Notef("ottla: the schemas are left out: %s", client.Explain(err))
	}
	return registry, err
}

func (a *App) printManifest(m *manifest.Manifest) error {
	var object map[string]any
	text, err := m.YAML()
	if err = cmp.Or(err, yaml.Unmarshal(text, &object)); err != nil {
		return err
	}
	return a.Print(object, func(w io.Writer) { _, _ = w.Write(text) }) // Print reports a failed write
}

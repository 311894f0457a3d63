package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
)

func (a *App) schemaConfig(l *registryLink) *cobra.Command {
	var level string
	var set []string
	var reset bool
	cmd := &cobra.Command{
		Use:   "config [SUBJECT]",
		Short: "Show or change the compatibility level of a subject or of the registry",
		Args:  usageArgs(cobra.MaximumNArgs(1)),
		Example: example(`
ottla schema config --compatibility full_transitive
ottla schema config orders-value --set normalize=true --set compatibilityPolicy=LENIENT
ottla schema config orders-value --reset`),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			texts, err := assignments("set", set)
			if err != nil {
				return err
			}
			if level != "" {
				texts["compatibility"] = strings.ToUpper(level)
			}
			config, err := client.SchemaConfig(ctx, registry, client.SettingChange{Set: texts, Reset: reset}, args...)
			if err != nil {
				return err
			}
			table := newTable("NAME", "VALUE")
			for _, name := range slices.Sorted(maps.Keys(config)) {
				table.row(name, strings.Trim(string(config[name]), `"`))
			}
			return a.Print(config, table.write)
		}),
	}
	cmd.Flags().StringVar(&level, "compatibility", "", "none, backward, forward or full; the last three also with _transitive")
	cmd.Flags().StringArrayVar(&set, "set", nil, "another setting as `name=value`, with its name in the API (repeatable)")
	cmd.Flags().BoolVar(&reset, "reset", false, "delete the own config, so that the inherited one applies")
	a.mustComplete(cmd, "compatibility", completeWords("none", "backward", "forward", "full", "backward_transitive", "forward_transitive", "full_transitive"))
	return cmd
}

func (a *App) schemaMode(l *registryLink) *cobra.Command {
	var mode string
	var reset, force bool
	cmd := &cobra.Command{
		Use:     "mode [SUBJECT]",
		Short:   "Show or change the mode of a subject or of the registry",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		Example: example("ottla schema mode orders-value --set readonly"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			texts := map[string]string{}
			if mode != "" {
				texts["mode"] = strings.ToUpper(mode)
			}
			result, err := client.SchemaMode(ctx, registry, client.SettingChange{Set: texts, Reset: reset, Force: force}, args...)
			if err != nil {
				return err
			}
			return a.Print(result, func(w io.Writer) { fmt.Fprintln(w, strings.Trim(string(result["mode"]), `"`)) })
		}),
	}
	cmd.Flags().StringVar(&mode, "set", "", "readwrite, readonly, readonly_override or import")
	cmd.Flags().BoolVar(&force, "force", false, "switch to import although there are schemas")
	cmd.Flags().BoolVar(&reset, "reset", false, "delete the own mode, so that the inherited one applies")
	a.mustComplete(cmd, "set", completeWords("readwrite", "readonly", "readonly_override", "import"))
	return cmd
}

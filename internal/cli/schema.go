package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// schema is the parent of the commands about the schema registry.
func (a *App) schema() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "List, register, check, compare and delete schemas",
		Long: "Manage the schemas of a schema registry: the cluster's own, or any with Confluent's API.\n" +
			"A subject is a list of versions. The values of topic T use the subject T-value, its keys T-key.",
		Args: usageArgs(cobra.NoArgs),
		RunE: needCommand,
		Example: example(`
ottla schema create orders-value order.avsc
echo '{"id": 7}' | ottla produce orders --schema latest
ottla consume orders`),
	}
	l := a.linkFlags(cmd.PersistentFlags()).registryFlag(cmd.PersistentFlags())
	cmd.AddCommand(a.schemaList(l), a.schemaGet(l), a.schemaCreate(l), a.schemaCheck(l), a.schemaDiff(l), a.schemaDelete(l), a.schemaConfig(l), a.schemaMode(l))
	for _, sub := range cmd.Commands() {
		sub.ValidArgsFunction = l.completeSubjects
	}
	return cmd
}

func (a *App) schemaList(l *registryLink) *cobra.Command {
	var deleted bool
	cmd := &cobra.Command{
		Use:     "list [SUBJECT]",
		Aliases: []string{"ls"},
		Short:   "List the latest version of each subject, or all versions of one",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		Example: example("ottla schema list\nottla schema list orders-value"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) (err error) {
			var all []client.Schema
			if len(args) == 1 {
				all, err = client.ListVersions(ctx, registry, args[0], deleted)
			} else {
				all, err = client.ListSubjects(ctx, registry, deleted)
			}
			if err != nil {
				return err
			}
			table := newTable("SUBJECT", "#VERSION", "#ID", "TYPE")
			for _, s := range all {
				table.row(s.Subject, s.Version, s.ID, s.Type)
			}
			return a.Print(map[string]any{"schemas": all}, table.write)
		}),
	}
	cmd.Flags().BoolVar(&deleted, "deleted", false, "include soft-deleted versions")
	return cmd
}

func (a *App) schemaGet(l *registryLink) *cobra.Command {
	var version client.SchemaVersion
	var id int
	cmd := &cobra.Command{
		Use:   "get SUBJECT | --id ID",
		Short: "Print a schema",
		Args:  usageArgs(cobra.MaximumNArgs(1)),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if id == 0 && len(args) != 1 || id != 0 && (len(args) > 0 || version != 0) {
				return usagef("give either one subject or --id")
			}
			return nil
		},
		Example: example("ottla schema get orders-value --version 2\nottla schema get --id 7"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) (err error) {
			var s client.Schema
			if id != 0 {
				s, err = client.SchemaByID(ctx, registry, id)
			} else {
				s, err = client.GetSchema(ctx, registry, args[0], version)
			}
			if err != nil {
				return err
			}
			return a.Print(s, func(w io.Writer) { fmt.Fprintln(w, s.Pretty()) })
		}),
	}
	cmd.Flags().Var(&version, "version", "version of the subject (default: latest)")
	cmd.Flags().IntVar(&id, "id", 0, "id of the schema, as it is in records")
	return cmd
}

func (a *App) schemaDiff(l *registryLink) *cobra.Command {
	return &cobra.Command{
		Use:     "diff SUBJECT [FROM [TO]]",
		Short:   "Compare two versions of a subject (default: the last two)",
		Args:    usageArgs(cobra.RangeArgs(1, 3)),
		Example: example("ottla schema diff orders-value\nottla schema diff orders-value 1 3"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			var versions [2]client.SchemaVersion
			for i, text := range args[1:] {
				if err := versions[i].Set(text); err != nil {
					return err
				}
			}
			d, err := client.DiffSchemas(ctx, registry, args[0], versions[0], versions[1])
			if err != nil {
				return err
			}
			return a.Print(map[string]any{"subject": d.Subject, "from": d.From, "to": d.To, "lines": d.Lines}, func(w io.Writer) {
				fmt.Fprintln(w, d)
			})
		}),
	}
}

func (a *App) schemaDelete(l *registryLink) *cobra.Command {
	var version client.SchemaVersion
	var permanent, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete SUBJECT",
		Aliases: []string{"rm"},
		Short:   "Delete a subject or one version",
		Long: "Delete a subject or one version. The first deletion is soft: records with the schema's id\n" +
			"can still be decoded. A second one with --permanent removes the schema.",
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla schema delete orders-value --version 1\nottla schema delete orders-value --version 1 --permanent"),
		RunE: l.run(func(ctx context.Context, registry *sr.Client, args []string) error {
			if permanent {
				a.Warn(client.SchemaWarnings(ctx, registry, args[0], version))
			}
			if dryRun {
				return a.printDryRun()
			}
			versions, err := client.DeleteSchemas(ctx, registry, args[0], version, permanent)
			if err != nil {
				return err
			}
			return a.Print(map[string]any{"subject": args[0], "versions": versions, "permanent": permanent}, func(w io.Writer) {
				fmt.Fprintf(w, "deleted %s version %s\n", args[0], display.IDs(versions))
			})
		}),
	}
	cmd.Flags().Var(&version, "version", "delete only this version")
	cmd.Flags().BoolVar(&permanent, "permanent", false, "remove what is soft-deleted; this cannot be undone")
	dryRunFlag(cmd, &dryRun)
	return cmd
}

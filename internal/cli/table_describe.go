package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/export/iceberg"
	tables "ottla/internal/export/table"
)

func (a *App) tableDescribe(l *link, c *catalogLink) *cobra.Command {
	return &cobra.Command{
		Use:   "describe NAMESPACE.TABLE --catalog URL",
		Short: "Show the lag, bad records, gaps and columns of a table",
		Long: "Show the lag, bad records, gaps and columns of a table that 'ottla table write' fills.\n" +
			"The exit code is 1 if a writer could not go on.\n\n" + catalogGrammar,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla table describe kafka.orders --catalog http://localhost:8181"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := iceberg.ParseName(args[0])
			if err != nil {
				return usage(err)
			}
			defer c.close()
			catalog, err := c.open(cmd.Context())
			if err != nil {
				return err
			}
			cl, _, err := l.newClient()
			if err != nil {
				return err
			}
			defer cl.Close()
			dest := tables.Destination{
				Cluster: tables.Cluster{Client: cl, Timeout: l.timeout}, Catalog: catalog, Table: name, Storage: c.storage(catalog, name),
			}
			d, err := tables.Describe(cmd.Context(), dest, time.Now())
			if err != nil {
				return err
			}
			if err := a.Print(d, func(w io.Writer) { printTable(w, d) }); err != nil || len(d.Problems) == 0 {
				return err
			}
			return errItems
		},
	}
}

func printTable(w io.Writer, d *tables.Description) {
	line := func(name, format string, args ...any) {
		fmt.Fprintf(w, "%-13s%s\n", name, display.Printable(fmt.Sprintf(format, args...)))
	}
	line("table", "%s at %s", d.Table, d.Location)
	line("topic", "%s, with group %s", d.Topic, d.Group)
	if min(d.Rows, d.Files, d.Bytes) >= 0 {
		line("rows", "%d in %s of %s", d.Rows, client.CountOf(d.Files, "file"), display.Size(d.Bytes))
	}
	line("bad records", "%d", d.Bad)
	line("snapshots", "%d", d.Snapshots)
	line("metadata", "%s", display.Size(int64(d.MetadataBytes)))
	line("expiry", "%s", map[bool]string{true: "by the writer", false: "left to the owner or the catalog"}[d.Expires])
	line("last commit", "%s", cmp.Or(display.Time(d.LastCommit), "expired"))
	line("missing", "%s", client.CountOf(d.Missing, "offset"))
	for _, g := range d.Gaps {
		line("gap", "%s", g)
	}
	for _, text := range d.Problems {
		line("PROBLEM", "%s", text)
	}
	for _, text := range d.Notes {
		line("note", "%s", text)
	}
	partitions, columns := newTable("#PARTITION", "#NEXT", "#END", "#LAG"), newTable("COLUMN", "TYPE")
	for _, p := range d.Partitions {
		partitions.row(p.Partition, p.Next, display.Optional(p.End), display.Optional(p.Lag))
	}
	for _, c := range d.Columns {
		columns.row(display.Printable(c.Name), display.Printable(c.Type))
	}
	for _, t := range []*table{partitions, columns} {
		fmt.Fprintln(w)
		t.write(w)
	}
}

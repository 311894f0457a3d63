package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/export/iceberg"
	tables "ottla/internal/export/table"
)

// icebergTable is the parent of the commands about Iceberg tables.
func (a *App) icebergTable() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Write a topic to an Apache Iceberg table, and describe such a table",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla table write orders --catalog http://localhost:8181 --table kafka.orders
ottla table describe kafka.orders --catalog http://localhost:8181`),
	}
	l, catalog := a.linkFlags(cmd.PersistentFlags()), a.catalogFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.tableWrite(l, catalog), a.tableDescribe(l, catalog))
	return cmd
}

// jobRetryTimeout ends a scheduled job that keeps failing.
const jobRetryTimeout = 5 * time.Minute

// tableWriteFlags are the flags of table write.
type tableWriteFlags struct {
	*rowFlags
	catalog  *catalogLink
	table    string
	subjects []string
	expire   bool
	write    tables.Options
}

func (a *App) tableWrite(l *link, catalog *catalogLink) *cobra.Command {
	f := &tableWriteFlags{catalog: catalog}
	cmd := &cobra.Command{
		Use:   "write TOPIC --catalog URL --table NAMESPACE.TABLE",
		Short: "Append each committed record of a topic to an Iceberg table, exactly once",
		Long: "Append each committed record of a topic to an Iceberg table, exactly once, until interrupted. The table is\n" +
			"created if need be, and gets the columns of new schemas. It also stores the offsets, so the command may be\n" +
			"killed and started again anywhere. Several processes share the partitions.\n\n" + catalogGrammar,
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example: example(`
ottla table write orders --catalog http://localhost:8181 --table kafka.orders
ottla table write orders --catalog https://catalog.example --table kafka.orders -c bucket.properties --until-end`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("expire-snapshots") {
				f.write.ExpireSnapshots = &f.expire
			}
			return f.run(cmd.Context(), args[0])
		},
	}
	flags := cmd.Flags()
	f.rowFlags = l.rowFlags(flags)
	flags.StringVar(&f.table, "table", "", "`NAMESPACE.TABLE` to write")
	flags.StringVar(&f.write.Location, "location", "", "`URL` of a new table's files, such as s3://lake/orders (default: the catalog chooses)")
	flags.BoolVar(&f.expire, "expire-snapshots", false, "expire old snapshots, or with =false do not; the table remembers it (default: on in a table that this command creates)")
	flags.StringArrayVar(&f.subjects, "subject", nil, "also take the schemas of this `subject`, beside the topic's own schemas (repeatable)")
	flags.StringVar(&f.write.GroupPrefix, "group-prefix", "ottla-table-", "start of the name of the writers' consumer group, which the table's name and id follow")
	flags.Var(Duration(&f.write.Interval, time.Minute), "commit", "time between commits")
	flags.BoolVar(&f.write.UntilEnd, "until-end", false, "write all partitions up to their current ends, and stop")
	flags.BoolVar(&f.write.AcceptGap, "accept-gap", false, "if records were deleted before the table had them, record the gap and continue")
	flags.BoolVar(&f.write.AcceptDeletions, "accept-deletions", false, "if the table has lost rows and its history has expired, take them as deleted on purpose")
	flags.BoolVar(&f.write.AcceptCopy, "accept-copy", false, "continue in a mirrored or restored topic, if it has the table's last records at their offsets")
	flags.BoolVar(&f.write.AcceptUnverified, "accept-unverified", false, "if a checkpoint or row to compare is gone, trust that the cluster was not restored")
	flags.BoolVar(&f.write.AcceptRollback, "accept-rollback", false, "if the table was rolled back, write its missing rows again")
	return cmd
}

func (f *tableWriteFlags) writeOptions(ctx context.Context, topic string) (o tables.Options, err error) {
	o = f.write
	if o.Table, err = iceberg.ParseName(f.table); err != nil {
		return o, usagef("--table: %w", err)
	}
	if o.Interval <= 0 || o.Interval > tables.MaxInterval {
		return o, usagef("--commit must be above 0 and at most %s, because older files could be removed as orphans", config.FormatDuration(tables.MaxInterval))
	}
	settings, err := f.settings()
	if err != nil {
		return o, err
	}
	if id := settings["group.id"]; id != "" {
		f.app.Notef("ottla: group.id=%s is not used, since the writers need a group of their own: see --group-prefix", id)
	}
	o.Topic, o.Timeout, o.Now, o.Notef = topic, f.timeout, time.Now, f.app.Notef
	if o.UntilEnd {
		o.RetryTimeout = jobRetryTimeout
	}
	if o.Rows, err = f.options(ctx); err != nil {
		return o, err
	}
	o.Rows.OwnSubjects, o.Rows.Subjects = true, f.subjects
	o.Catalog, err = f.catalog.open(ctx)
	o.Storage = f.catalog.storage(o.Catalog, o.Table)
	return o, err
}

func (f *tableWriteFlags) run(ctx context.Context, topic string) error {
	defer f.close()
	defer f.catalog.close()
	o, err := f.writeOptions(ctx, topic)
	if err != nil {
		return err
	}
	if o.Client, err = f.connect(ctx); err != nil {
		return err
	}
	defer o.Client.Close()
	r, err := tables.Write(ctx, o)
	if iceberg.HasStatus(err, http.StatusUnauthorized, iceberg.StatusTokenExpired) {
		return fmt.Errorf("%w: the login is no longer valid; the writer can renew a token only with $%s", err, catalogCredentialEnv)
	}
	if err != nil {
		return err
	}
	return f.app.Print(r, func(w io.Writer) {
		fmt.Fprintf(w, "wrote %s of %s to %s\n", client.CountOf(r.Rows, "row"), r.Topic, r.Table)
	})
}

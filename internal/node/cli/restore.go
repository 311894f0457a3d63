package cli

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/timetext"
)

// restoreFlags are the flags of restore.
type restoreFlags struct {
	serveFlags
	env     func(*slog.Logger) broker.Env
	url, at string
	atMs    int64
	dryRun  bool
	erased  bool
	// For a node:
	cluster, plan            string
	brokers                  []int32
	racks                    []string
	only                     []string
	allowLoss, withoutPoints bool
	source                   cli.NodeFlags
	time                     *timetext.Time // how at was read
	// For a topic:
	topic, as, aside string
	configs          []string
}

const restoreHelp = `Restore a deleted topic or a whole cluster from the backup in a bucket.

With --topic, the running cluster restores one deleted topic, and clients wait until that
topic is complete. You need the right to alter the cluster. In the same way, --set-aside
restores records that an unclean election has replaced.

Otherwise the command fills the empty folders of a new cluster from a restore point. It
restores records at their offsets, configs, ACLs, users, quotas, schemas, committed offsets
and whole transactions. It copies tiered topics to the new cluster's place in the bucket,
and changes no object of the old cluster.

Run this on each node, with the configuration that 'ottla serve' will get. Begin on the
controller with the lowest id, which prints the --plan for the others. The number of nodes
may differ from the old cluster's. After an interruption, the same command continues.

If the old cluster made no restore points, you get only what its tiered topics had uploaded.

`

func restoreCommand(app *cli.App, env func(*slog.Logger) broker.Env) *cobra.Command {
	f := &restoreFlags{env: env}
	cmd := &cobra.Command{
		Use:   "restore [URL]",
		Short: "Restore a cluster, or a deleted topic, from its bucket",
		Long:  restoreHelp + bucketURLHelp,
		Args:  cli.UsageArgs(cobra.MaximumNArgs(1)),
		Example: "  ottla restore file:///mnt/ottla --data /var/lib/ottla\n" +
			"  ottla restore -c server.properties --at -2h --dry-run\n" +
			"  ottla restore -c server.properties --source-config old.properties --only orders,payments\n" +
			"  ottla restore file:///mnt/ottla --topic orders -b localhost:9092",
	}
	connect := app.ClientFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.url = strings.Join(args, "")
		if err := f.check(cmd); err != nil {
			return err
		}
		app.NoteTime(f.time)
		bucket, closeBucket, err := f.openSource(app)
		if err != nil {
			return err
		}
		defer closeBucket()
		if !f.intoRunning() {
			return f.restoreNode(cmd.Context(), app, bucket)
		}
		cl, err := connect()
		if err != nil {
			return err
		}
		defer cl.Close()
		return f.restoreTopic(cmd.Context(), app, bucket, cl)
	}
	f.addFlags(cmd)
	return cmd
}

func (f *restoreFlags) addFlags(cmd *cobra.Command) {
	f.add(cmd)
	clusterFlag(cmd, &f.cluster)
	flags := cmd.Flags()
	flags.StringVar(&f.at, "at", "", "take the last point at or before this `time`: 2025-06-01T12:00:00Z (UTC without a zone), -2h, or ms since 1970")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would be restored, check that its objects exist, and change nothing")
	flags.BoolVar(&f.erased, "with-erased-keys", false, "also bring back the keys that 'ottla topic erase-key' has erased since the point")
	flags.Int32SliceVar(&f.brokers, "broker-ids", nil, "the `ids` of the new brokers (default: the nodes in controller.quorum.voters, or this node)")
	flags.StringSliceVar(&f.racks, "broker-racks", nil, "the rack of each new broker, as `ID=RACK`,…, so that the replicas of a partition get different racks")
	flags.StringVar(&f.plan, "plan", "", "the `plan` that the first node has printed")
	flags.StringSliceVar(&f.only, "only", nil, "give the new cluster only these `topics`, besides the internal ones")
	flags.BoolVar(&f.allowLoss, "allow-loss", false, "go past damaged and missing objects, and list the lost offsets")
	flags.BoolVar(&f.withoutPoints, "without-points", false, "ignore the points, and restore all that was uploaded as tiered topics")
	flags.StringVar(&f.source.File, "source-config", "", "`file` with the keys ottla.bucket.* of the old cluster's bucket, which then takes none from the node")
	flags.StringArrayVar(&f.source.Set, "source-set", nil, "such a key as `name=value` (repeatable)")
	flags.StringVar(&f.aside, "set-aside", "", "restore what was set aside under this `name` into the running cluster; needs --as")
	flags.StringVarP(&f.topic, "topic", "t", "", "restore only this `topic`, into the running cluster")
	flags.StringVar(&f.as, "as", "", "give the restored topic another `name`")
	flags.StringArrayVar(&f.configs, "topic-config", nil, "give the restored topic the config `name=value` (repeatable)")
}

// intoRunning tells whether a topic is restored, and not a node.
func (f *restoreFlags) intoRunning() bool { return f.topic != "" || f.aside != "" }

// check refuses flags that would have no effect, and reads --at.
func (f *restoreFlags) check(cmd *cobra.Command) error {
	for _, rule := range []struct {
		applies    bool
		flags, why string
	}{
		{!f.intoRunning(), "topic as topic-config bootstrap-server property command-config profile", "needs --topic with a name; --broker-ids names the brokers of a new cluster"},
		{f.aside == "", "set-aside", "needs a name that 'ottla bucket points' lists"},
		{f.intoRunning(), "data listen cluster broker-ids broker-racks plan only allow-loss without-points source-config source-set", "is for a new cluster, not for --topic or --set-aside"},
		{f.aside != "", "topic at", "does not go with --set-aside"},
		{f.as == "", "set-aside", "needs --as with the name of a new topic"},
		{f.plan != "", "at broker-ids broker-racks only allow-loss without-points with-erased-keys", "is part of --plan"},
		{f.withoutPoints, "at", "chooses a point, so it does not go with --without-points"},
		{len(f.only) == 0 || slices.Contains(f.only, ""), "only", "needs the names of topics, separated by commas"},
		{f.source.File == "", "source-config", "needs a file"},
	} {
		for name := range strings.FieldsSeq(rule.flags) {
			if rule.applies && cmd.Flags().Changed(name) {
				return cli.Usagef("--%s %s", name, rule.why)
			}
		}
	}
	if f.atMs = math.MaxInt64; !cmd.Flags().Changed("at") {
		return nil
	}
	at, err := timetext.Parse(strings.TrimPrefix(f.at, "@"), time.Now())
	if err != nil {
		return cli.Usagef("--at: %w", err)
	}
	f.atMs, f.time = at.UnixMilli(), &at
	return nil
}

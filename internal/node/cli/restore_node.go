package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/internal/backup/restore"
	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// restoredNode is the result of restoreNode.
type restoredNode struct {
	*restore.Report
	Source string `json:"source"`
	DryRun bool   `json:"dry_run"`
	// Plan is for the other nodes, and Next starts this one. Both are empty after a dry run.
	Plan string `json:"plan"`
	Next string `json:"next"`
}

func (f *restoreFlags) restoreNode(ctx context.Context, app *cli.App, bucket objstore.Store) error {
	cfg, err := f.load(app.Streams)
	if err != nil {
		return err
	}
	boundMemory(cfg, os.DirFS("/"))
	if err := boundDescriptors(cfg, descriptorLimit()); err != nil {
		return err
	}
	env := f.env(slog.New(slog.NewTextHandler(app.Err, &slog.HandlerOptions{Level: slog.LevelError})))
	o := restore.Options{Config: cfg, DryRun: f.dryRun, WithErased: f.erased, FS: env.FS, Now: env.Now, Log: env.Log}
	source, err := f.choosePlan(ctx, app, bucket, &o)
	if err != nil {
		return err
	}
	if !f.hasOwnSource() { // settings of its own must not become those of the node
		o.Target = bucket
	}
	if cfg.Bucket.URL != "" && !f.dryRun {
		own, closeOwn, err := openBucket(app, f.env, &f.serveFlags, "")
		if err != nil {
			return err
		}
		defer closeOwn()
		if o.Target, err = own, own.Create(ctx); err != nil {
			return err
		}
	}
	o.Source = source.root
	r := restoredNode{Source: source.Name, DryRun: f.dryRun}
	if r.Report, err = runRestore(ctx, app, o); err != nil {
		return err
	}
	if o.Plan = r.Report.Plan; !f.dryRun {
		r.Plan, r.Next = o.Plan.String(), f.serveCommand(app.Program, cfg.Bucket.URL == "" && len(r.Tiered) > 0)
	}
	return app.Print(r, func(w io.Writer) { r.write(w, app.Program, &o) })
}

func runRestore(ctx context.Context, app *cli.App, o restore.Options) (*restore.Report, error) {
	var stop func()
	o.Begin = func(r *restore.Report, done *atomic.Int64) {
		app.Warn(nodeRestoreWarnings(r, o.WithErased))
		total := r.DiskBytes + r.BucketBytes
		app.Notef("Restoring %s, about %s.", origin(r), display.Size(total))
		if hasOthers(&o) {
			app.Notef("The other nodes can begin now, with --plan %s", r.Plan)
		}
		stop = showProgress(app, func() string {
			done := min(done.Load(), total)
			return fmt.Sprintf("%s of %s (%d%%)", display.Size(done), display.Size(total), 100*done/max(total, 1))
		})
	}
	if o.Draft && o.Plan.AllowLoss {
		app.Notef("Reading all objects, to find what is lost.")
	}
	r, err := restore.Node(ctx, o)
	if stop != nil {
		stop()
	}
	switch {
	case err == nil && o.DryRun:
		app.Warn(nodeRestoreWarnings(r, o.WithErased))
	case extent.IsDamage(err):
		err = fmt.Errorf("%w. Put it back and repeat the command. Otherwise, empty the folders of all nodes and begin again in one of three ways: "+
			"with --only and the other topics, with --allow-loss to accept the loss, or with --at and a point that 'ottla bucket verify' finds whole", err)
	case err != nil && stop != nil:
		app.Notef("The restore is unfinished. The same command continues it.")
	}
	return r, err
}

func origin(r *restore.Report) string {
	if r.Point == "" {
		return "the tiered topics without a point"
	}
	return "the point of " + display.Time(&r.Time)
}

// hasOthers tells whether this is the first of several nodes.
func hasOthers(o *restore.Options) bool {
	self := o.Config.NodeID
	return o.Plan.First == self && (!o.Config.Standalone() || !slices.Equal(o.Plan.Brokers, []int32{self}))
}

// serveCommand returns the command that starts the node, without secrets.
func (f *restoreFlags) serveCommand(program string, needsBucket bool) string {
	command := program + " serve"
	add := func(flag, value string) {
		if regexp.MustCompile(`[^\w@%+=:,./-]`).MatchString(value) {
			value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		}
		if value != "" {
			command += " " + flag + " " + value
		}
	}
	add("--defaults", f.Defaults)
	add("-c", f.File)
	add("--data", f.data)
	add("--listen", f.listen)
	for _, setting := range f.Set {
		name, _, _ := strings.Cut(setting, "=")
		if key, known := config.Lookup(config.ScopeBroker, name); !known || key.Type == config.Password {
			setting = name + "=..."
		}
		add("--set", setting)
	}
	if needsBucket {
		add("--set", "ottla.bucket.url="+f.url)
	}
	return command
}

func (r restoredNode) write(w io.Writer, program string, o *restore.Options) {
	if r.Point == "" {
		fmt.Fprintf(w, "point       none; the tiered topics of %s\n", r.Source)
	} else {
		fmt.Fprintf(w, "point       %s of %s\n", display.Time(&r.Time), r.Source)
	}
	fmt.Fprintf(w, "topics      %d, with %s on the brokers %s\n", r.Topics, client.CountOf(r.Partitions, "partition"), display.IDs(r.Brokers))
	fmt.Fprintf(w, "node %-6d %s, %s in %s\n", r.NodeID, client.CountOf(r.Replicas, "replica"), display.Size(r.DiskBytes), strings.Join(o.Config.LogDirs, ", "))
	if len(r.Tiered) > 0 {
		fmt.Fprintf(w, "tiered      %s; this node copies %s in the bucket\n", someOf(r.Tiered), display.Size(r.BucketBytes))
	}
	if o.Config.Rack != nil && len(o.Plan.Racks) == 0 && len(o.Plan.Brokers) > 3 {
		fmt.Fprintln(w, "racks       not known, so a partition may have several replicas in one rack; see --broker-racks")
	}
	if len(r.Fewer) > 0 {
		fmt.Fprintf(w, "replicas    fewer than before for %s\n", someOf(r.Fewer))
	}
	if r.ErasedKeys > 0 {
		fmt.Fprintf(w, "left out    %s that 'ottla topic erase-key' has erased since; see --with-erased-keys\n", client.CountOf(r.ErasedKeys, "key"))
	}
	for _, l := range r.Lost {
		fmt.Fprintf(w, "lost        %s-%d: offsets %d to %d\n", l.Topic, l.Partition, l.First, l.Last)
	}
	writeWeakened(w, "", r.Stale, r.Warnings)
	if r.DryRun {
		fmt.Fprintln(w, "\nNothing was changed. Leave out --dry-run to restore.")
		return
	}
	fmt.Fprintf(w, "\nRestored as cluster %s.\n", r.ClusterID)
	if hasOthers(o) {
		fmt.Fprintf(w, "Before each other node starts, restore it with its configuration and\n  --plan %s\n", r.Plan)
	}
	fmt.Fprintf(w, "Start this node, and restart the clients:\n  %s\n", r.Next)
	if !o.Config.Backup.Enable && o.Config.BrokerRole {
		fmt.Fprintln(w, "It makes no backup of its own without ottla.bucket.url and ottla.backup.enable=true.")
	}
	fmt.Fprintf(w, "Retention and the expiry of offsets are paused. When the consumers have caught up:\n  %s config broker --delete %s\n", program, config.RetentionPaused)
}

// writeWeakened names the partitions that were offline, and the guarantees that do not hold.
func writeWeakened(w io.Writer, indent string, stale []restore.Stale, warnings []string) {
	for _, s := range stale {
		fmt.Fprintf(w, "%sstale       %s\n", indent, s)
	}
	for _, warning := range warnings {
		fmt.Fprintf(w, "%swarning     %s\n", indent, warning)
	}
}

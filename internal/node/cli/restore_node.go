package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/broker"
	"ottla/internal/cli"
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
	env := broker.OS(slog.New(slog.NewTextHandler(app.Err, &slog.HandlerOptions{Level: slog.LevelError})))
	o := restore.Options{Target: bucket, Config: cfg, DryRun: f.dryRun, FS: env.FS, Now: env.Now, Log: env.Log}
	source, err := f.choosePlan(ctx, bucket, &o)
	if err != nil {
		return err
	}
	if cfg.Bucket.URL != "" && !f.dryRun {
		own, closeOwn, err := openBucket(app, &f.serveFlags, "")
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
	if !f.dryRun {
		r.Plan, r.Next = o.Plan.String(), f.serveCommand(app.Program, cfg.Bucket.URL == "" && len(r.Tiered) > 0)
	}
	return app.Print(r, func(w io.Writer) { r.write(w, app.Program, &o) })
}

// choosePlan sets o.Plan: that of the flag, that of an unfinished restore, or a new one.
func (f *restoreFlags) choosePlan(ctx context.Context, bucket objstore.Store, o *restore.Options) (source storedCluster, _ error) {
	plan, known, err := restore.Unfinished(o.FS, o.Config)
	if f.plan != "" {
		plan, err = restore.ParsePlan(f.plan)
		known = true
	}
	if err != nil {
		return source, cli.Usagef("%w", err)
	}
	clusters, err := findClusters(ctx, bucket, f.cluster)
	if err != nil {
		return source, err
	}
	if known {
		clusters = slices.DeleteFunc(clusters, func(c storedCluster) bool { return !slices.Contains(c.names, plan.Point) })
		if len(clusters) == 0 {
			return source, fmt.Errorf("this restore began with the point of %s, but %w: begin again on empty folders", pointTime(plan.Point.Time), point.ErrNoPoint)
		}
	}
	if source, err = onlyOne(clusters); err != nil {
		return source, err
	}
	names, err := source.until(f.atMs)
	if err != nil {
		return source, err
	}
	name := names[len(names)-1]
	// A time like -2h means another point by now. Other differences are refused by restore.Node.
	samePoint := f.at == "" || f.at == "now" || f.at[0] == '-' || name == plan.Point
	if o.Plan = plan; known && samePoint && (f.brokers == nil || slices.Equal(slices.Sorted(slices.Values(f.brokers)), plan.Brokers)) {
		return source, nil
	}
	_, _ = rand.Read(plan.Seed[:]) // it never fails
	if o.Plan, err = restore.NewPlan(o.Config, name, f.brokers, plan.Seed); err != nil {
		return source, cli.Usagef("%w", err)
	}
	return source, nil
}

// onlyOne does not guess between clusters that have points.
func onlyOne(clusters []storedCluster) (storedCluster, error) {
	if len(clusters) == 0 {
		return storedCluster{}, errors.New(noCluster)
	}
	chosen, choices := clusters[0], []string{}
	for _, c := range clusters {
		if len(c.names) > 0 {
			chosen, choices = c, append(choices, "--cluster "+c.String())
		}
	}
	if len(choices) > 1 {
		return chosen, cli.Usagef("the bucket has several clusters; choose one: %s", strings.Join(choices, "; "))
	}
	return chosen, nil
}

func runRestore(ctx context.Context, app *cli.App, o restore.Options) (*restore.Report, error) {
	var stop func()
	o.Begin = func(r *restore.Report, done *atomic.Int64) {
		total := r.DiskBytes + r.BucketBytes
		app.Notef("Restoring the point of %s, about %s.", display.Time(&r.Time), display.Size(total))
		if hasOthers(&o) {
			app.Notef("The other nodes can begin now, with --plan %s", o.Plan)
		}
		stop = showProgress(app, func() string {
			done := min(done.Load(), total)
			return fmt.Sprintf("%s of %s (%d%%)", display.Size(done), display.Size(total), 100*done/max(total, 1))
		})
	}
	r, err := restore.Node(ctx, o)
	if stop != nil {
		stop()
	}
	switch {
	case extent.IsDamage(err):
		err = fmt.Errorf("%w; put it back and repeat the command, or empty the folders and take a point that 'ottla bucket verify' finds whole", err)
	case err != nil && stop != nil:
		app.Notef("The restore is unfinished. The same command continues it.")
	}
	return r, err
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
	fmt.Fprintf(w, "point       %s of %s\n", display.Time(&r.Time), r.Source)
	fmt.Fprintf(w, "topics      %d, with %d partitions on the brokers %s\n", r.Topics, r.Partitions, display.IDs(r.Brokers))
	fmt.Fprintf(w, "node %-6d %d replicas, %s in %s\n", r.NodeID, r.Replicas, display.Size(r.DiskBytes), strings.Join(o.Config.LogDirs, ", "))
	if len(r.Tiered) > 0 {
		fmt.Fprintf(w, "tiered      %s; this node copies %s in the bucket\n", someOf(r.Tiered), display.Size(r.BucketBytes))
	}
	if len(r.Fewer) > 0 {
		fmt.Fprintf(w, "replicas    fewer than before for %s\n", someOf(r.Fewer))
	}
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

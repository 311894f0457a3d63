package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/config"
	nodeconsole "ottla/internal/node/console"
	"ottla/internal/node/container"
	"ottla/internal/vfs"
)

// serveFlags are the flags of serve.
type serveFlags struct {
	cli.NodeFlags
	data   string
	listen string
	users  []string
	apply  startManifest
	bucket string // an argument of the commands that open a bucket

	container, check bool
}

func serve(app *cli.App) *cobra.Command {
	f := &serveFlags{}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node: broker and controller",
		Long: `Run a node, which is a broker and a controller in one process. The node stores its data
in ./ottla-data by default. You need not format that folder: the node starts a new cluster
in an empty folder, and opens a folder that already contains data.

To run a cluster, give each node its own node.id and the same controller.quorum.voters.
The first start waits for all voters. Later starts wait only for a majority.

The node takes each setting from the first of these places that contains it:
  1. --set
  2. --listen and --data
  3. the environment variables OTTLA_… and KAFKA_… (as in the apache/kafka image)
  4. the file that -c names
  5. the defaults, which 'ottla config list' shows

--check starts no node and changes nothing. It lists what a start would refuse or ignore,
tries to log in at the other nodes, and exits with 1 if it finds a problem. You can run
the check while Apache Kafka or Ottla still uses the node's folders.

Ctrl-C, SIGTERM or SIGHUP stops the node cleanly, and a second signal ends it at once.
On SIGQUIT, the node writes the stacks of all goroutines to standard error and continues.`,
		Args: cobra.NoArgs,
		Example: "  ottla serve\n" +
			"  ottla serve --listen 0.0.0.0:9092 --data /var/lib/ottla\n" +
			"  ottla serve -c server.properties --set num.partitions=3\n" +
			"  ottla serve -c server.properties --check\n" +
			"  ottla serve --listen a:9092 --set node.id=1 --set controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.check {
				return f.checkStart(cmd.Context(), app)
			}
			cfg, err := f.load(app.Streams)
			if err != nil {
				return err
			}
			if err := f.apply.read(app.Streams, cfg); err != nil {
				return err
			}
			if f.container {
				if err := container.DropRoot(cfg); err != nil {
					app.Notef("ottla: %v", err)
				}
			}
			if err := syncDirs(vfs.OS{}, cfg); err != nil {
				app.Notef("ottla: cannot flush the data folders: %v. Check their disks. If the data was just copied, run sync", err)
			}
			return f.run(cmd.Context(), app, cfg)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&f.check, "check", false, "only list what a start would refuse or ignore")
	cmd.Flags().BoolVar(&f.container, "container", false, "run as the node of the container image")
	cmd.Flag("container").Hidden = true
	cmd.Flags().StringArrayVar(&f.users, "add-scram", nil, "first `user` of a new cluster: SCRAM-SHA-256=[name=N,password=P]; $OTTLA_BOOTSTRAP_SCRAM keeps it off the command line")
	f.apply.addFlag(cmd.Flags())
	cmd.Flags().BoolVar(&f.apply.follows, "apply-watch", false, "apply the file again whenever it changes, or a file that it names; its last line must be '...'")
	cmd.Flags().IntVar(&f.apply.brokers, "apply-brokers", 0, "a new node waits up to five minutes for this `number` of brokers before it creates the file's topics")
	return cmd
}

// add defines the flags that say which node is meant.
func (f *serveFlags) add(cmd *cobra.Command) {
	f.Add(cmd.Flags())
	cmd.Flags().StringVar(&f.data, "data", "", "`folder` of the data (default ./ottla-data)")
	cmd.Flags().StringVar(&f.listen, "listen", "", "`host:port` to listen on (default 127.0.0.1:9092)")
}

// load builds the node's configuration from all sources.
func (f *serveFlags) load(s cli.Streams) (*config.Broker, error) {
	sources, err := f.Sources(s)
	if err != nil {
		return nil, err
	}
	if f.container {
		sources.Defaults = container.Defaults(os.DirFS("/"), sources.Defaults)
	}
	sources.Machine = config.Machine{Cores: runtime.GOMAXPROCS(0), Memory: machineMemory(os.DirFS("/"))}
	sources.Flags = map[string]string{}
	if len(f.users) > 0 {
		sources.Flags["ottla.bootstrap.scram"] = strings.Join(f.users, ",")
	}
	if f.data != "" {
		sources.Flags["log.dirs"] = f.data
	}
	if f.bucket != "" {
		sources.Flags["ottla.bucket.url"] = f.bucket
	}
	if f.listen != "" {
		sources.Flags["listeners"] = listener(f.listen)
	}
	return config.Load(sources)
}

// listener converts host:port to a value of the key listeners. An address that
// already has a listener name is not changed. For all interfaces the host is
// left empty, as Kafka requires; clients then get the machine's name.
func listener(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	for _, all := range []string{"0.0.0.0:", "[::]:"} {
		if rest, ok := strings.CutPrefix(address, all); ok {
			address = ":" + rest
		}
	}
	return "PLAINTEXT://" + address
}

// run starts the node and prints the banner. It returns when the context is
// done or the node has ended.
func (f *serveFlags) run(ctx context.Context, app *cli.App, cfg *config.Broker) error {
	defer takeSignals(app.Err)()
	level := new(slog.LevelVar)
	level.Set(cfg.LogLevel)
	env := broker.OS(slog.New(slog.NewTextHandler(app.Err, &slog.HandlerOptions{Level: level})))
	env.LogLevel, env.Version = level, cli.Version()
	boundMemory(cfg, os.DirFS("/"))
	if err := boundDescriptors(cfg, descriptorLimit()); err != nil {
		return err
	}
	cfg.HeldTopics = f.apply.topics()
	node, err := nodeconsole.Start(ctx, cfg, env)
	if err != nil {
		if interrupted(ctx) {
			return nil
		}
		return err
	}
	_ = f.apply.apply(ctx, node, env.Log) // health names a failure, and other brokers may yet start
	defer f.apply.watch(ctx, node, env.Log)()
	b := bannerOf(node.Node)
	if err := app.Print(b, func(w io.Writer) { b.write(w, app.Program) }); err != nil {
		env.Log.Warn("nobody reads standard output", "error", err)
	}
	if f.container {
		app.Notef(container.ReadyLine)
	}
	systemd := newSystemd(app.Env)
	if err := systemd.tell("READY=1"); err != nil {
		env.Log.Warn("systemd was not told that the node is ready", "error", err)
	}
	go paceCollector(ctx)
	ended := make(chan error, 1)
	go func() { ended <- node.Wait() }()
	select {
	case err := <-ended:
		return errors.Join(err, node.Close())
	case <-ctx.Done():
		env.Log.Info("shutting down", "reason", context.Cause(ctx))
		_ = systemd.tell("STOPPING=1") // this is only shown to the operator
		err := node.Close()
		if why := <-ended; err == nil {
			err = why
		}
		return err
	}
}

// interrupted reports whether the user has stopped the node.
func interrupted(ctx context.Context) bool { return ctx.Err() != nil }

// banner is the information that is printed when a node has started.
type banner struct {
	Version   string   `json:"version"`
	NodeID    int32    `json:"node_id"`
	Nodes     int      `json:"nodes,omitempty"` // in this process, by dev
	Roles     []string `json:"roles"`
	ClusterID string   `json:"cluster_id"`
	Data      []string `json:"data"`
	Bootstrap string   `json:"bootstrap"`
	Durable   bool     `json:"durable"`
	Temporary bool     `json:"temporary,omitempty"` // Data is removed at exit, by dev
	nodeconsole.URLs

	protocol string // of Bootstrap; empty for PLAINTEXT
}

func bannerOf(node *broker.Node) banner {
	cfg := node.Config()
	b := newBanner(cfg, node.Addr(), node.ClusterID())
	b.URLs = nodeconsole.URLsOf(node)
	return b
}

func newBanner(cfg *config.Broker, address, clusterID string) banner {
	b := banner{
		Version: cli.Version(), NodeID: cfg.NodeID, Roles: []string{}, ClusterID: clusterID,
		Data: cfg.LogDirs, Bootstrap: address, Durable: cfg.Ottla.Durability == config.Fsync,
	}
	if len(cfg.Advertised) > 0 && cfg.Advertised[0].Protocol != "PLAINTEXT" {
		b.protocol = cfg.Advertised[0].Protocol
	}
	if cfg.BrokerRole {
		b.Roles = append(b.Roles, "broker")
	}
	if cfg.ControllerRole {
		b.Roles = append(b.Roles, "controller")
	}
	return b
}

func (b banner) write(w io.Writer, program string) {
	kept := "with acks=all, a record is on disk before it is acknowledged"
	if !b.Durable {
		kept = "in the page cache first, so a power loss may lose acknowledged records"
	}
	if b.Temporary {
		kept = "removed at exit; --data FOLDER keeps it"
	}
	var dirs []string
	for _, dir := range b.Data {
		if abs, err := filepath.Abs(dir); err == nil {
			dir = abs
		}
		dirs = append(dirs, dir)
	}
	fmt.Fprintf(w, "Ottla %s, serving the protocol of Apache Kafka %s\n", b.Version, cli.KafkaVersion)
	if b.Nodes > 1 {
		fmt.Fprintf(w, "  nodes      1 to %d of cluster %s\n", b.Nodes, b.ClusterID)
	} else {
		fmt.Fprintf(w, "  node       %d (%s) of cluster %s\n", b.NodeID, strings.Join(b.Roles, ", "), b.ClusterID)
	}
	fmt.Fprintf(w, "  data       %s (%s)\n", strings.Join(dirs, ", "), kept)
	fmt.Fprintf(w, "  bootstrap  %s\n", b.Bootstrap)
	for _, service := range [][2]string{{"console", b.Console}, {"registry", b.Registry}, {"rest", b.REST}, {"metrics", b.Metrics}} {
		if service[1] != "" {
			fmt.Fprintf(w, "  %-10s %s\n", service[0], service[1])
		}
	}
	if !slices.Contains(b.Roles, "broker") {
		return
	}
	if b.protocol != "" {
		fmt.Fprintf(w, "Clients need security.protocol=%s. Check their settings with:\n", b.protocol)
		fmt.Fprintf(w, "  %s doctor -F client.properties%s\n", program, b.flag())
		return
	}
	fmt.Fprintf(w, "Try, in another terminal:\n")
	fmt.Fprintf(w, "  echo hello | kcat -b %s -P -t greetings\n", b.Bootstrap)
	fmt.Fprintf(w, "  echo hello | %s produce greetings%s\n", program, b.flag())
	fmt.Fprintf(w, "  %s consume greetings%s\n", program, b.flag())
}

// flag is the flag with which client commands find the node; empty if they find
// it by default.
func (b banner) flag() string {
	switch first, _, _ := strings.Cut(b.Bootstrap, ","); first {
	case "localhost:9092", "127.0.0.1:9092":
		return ""
	}
	return " -b " + b.Bootstrap
}

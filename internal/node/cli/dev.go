package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/node"
	nodeconsole "ottla/internal/node/console"
)

// devCluster is the flags and the nodes of dev.
type devCluster struct {
	cli.NodeFlags
	size, port int
	data       string
	manifest   startManifest
	temporary  bool // data is removed at exit

	// controllers are bound before the nodes start, because each node must know all.
	controllers []net.Listener
	voters      []string
	nodes       []node.Node
}

const maxDevNodes = 9

func dev(app *cli.App) *cobra.Command {
	d := &devCluster{}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster in one process, for trying things out",
		Long: `Run several nodes in one process on 127.0.0.1. Each node is a broker and a controller, and
node 1 also serves the console. New topics get up to three replicas.

Ctrl-C stops all nodes and deletes their data. To keep the data, name a folder with --data.`,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla dev\n  ottla dev -n 5 --data ./cluster --set num.partitions=6",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if d.size < 1 || d.size > maxDevNodes {
				return cli.Usagef("--nodes must be from 1 to %d", maxDevNodes)
			}
			if d.temporary = d.data == ""; d.temporary {
				if d.data, err = os.MkdirTemp("", "ottla-dev-"); err != nil {
					return err
				}
				defer func() { err = errors.Join(err, os.RemoveAll(d.data)) }()
			}
			return errors.Join(d.run(cmd.Context(), app), d.close())
		},
	}
	d.Add(cmd.Flags())
	d.manifest.addFlag(cmd.Flags())
	cmd.Flags().IntVarP(&d.size, "nodes", "n", 3, "`number` of nodes")
	cmd.Flags().IntVar(&d.port, "port", 9092, "`port` of node 1; the others follow it (0: free ports)")
	cmd.Flags().StringVar(&d.data, "data", "", "`folder` that keeps the data, with a subfolder for each node")
	return cmd
}

// run returns when the user stops the cluster or a node fails.
func (d *devCluster) run(user context.Context, app *cli.App) error {
	defer takeSignals(app.Err)()
	configs, err := d.configure(app.Streams)
	if err != nil {
		return err
	}
	if err := d.manifest.read(app.Streams, configs[0]); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(user)
	defer fail(nil)
	log := slog.New(slog.NewTextHandler(app.Err, &slog.HandlerOptions{Level: configs[0].LogLevel}))
	d.nodes = make([]node.Node, d.size)
	var starting sync.WaitGroup
	for i, cfg := range configs {
		starting.Go(func() {
			if err := d.start(ctx, i, cfg, log); err != nil {
				fail(fmt.Errorf("node %d: %w", cfg.NodeID, err))
				return
			}
			go func() { fail(d.nodes[i].Wait()) }()
		})
	}
	starting.Wait()
	if ctx.Err() == nil {
		if err := d.manifest.apply(ctx, d.nodes[0], log); err != nil && !d.manifest.hasData {
			return err
		}
		defer d.manifest.watch(ctx, d.nodes[0], log)()
		if err := d.print(app); err != nil {
			return err
		}
		go paceCollector(ctx)
	}
	<-ctx.Done()
	if interrupted(user) {
		return nil
	}
	return context.Cause(ctx)
}

// configure returns the configurations.
func (d *devCluster) configure(s cli.Streams) (configs []*config.Broker, err error) {
	for i := range d.size {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		d.controllers, d.voters = append(d.controllers, l), append(d.voters, fmt.Sprintf("%d@%s", i+1, l.Addr()))
	}
	sources, err := d.Sources(s)
	if err != nil {
		return nil, err
	}
	for i := range d.size {
		id, port := strconv.Itoa(i+1), d.port
		if port > 0 {
			port += i
		}
		sources.Flags = map[string]string{
			"node.id": id, "log.dirs": filepath.Join(d.data, id), "controller.quorum.voters": strings.Join(d.voters, ","),
			"listeners":                  fmt.Sprintf("PLAINTEXT://127.0.0.1:%d,CONTROLLER://%s", port, d.controllers[i].Addr()),
			"default.replication.factor": strconv.Itoa(min(d.size, 3)),
		}
		cfg, err := loadShared(sources, d.size)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			cfg.Ottla.HTTPListener = "none"
		}
		configs = append(configs, cfg)
	}
	return configs, nil
}

// loadShared returns the configuration of one of some nodes, which share the memory and the descriptors of this process.
func loadShared(sources config.Sources, nodes int) (*config.Broker, error) {
	cfg, err := config.Load(sources)
	if err != nil {
		return nil, err
	}
	boundMemory(cfg, os.DirFS("/"))
	cfg.Ottla.MemoryMax /= int64(nodes)
	return cfg, boundDescriptors(cfg, descriptorLimit()/int64(nodes))
}

func (d *devCluster) start(ctx context.Context, i int, cfg *config.Broker, log *slog.Logger) (err error) {
	env := broker.OS(log.With("node", cfg.NodeID))
	env.Version = cli.Version()
	env.Listen = func(network, addr string) (net.Listener, error) {
		if addr == d.controllers[i].Addr().String() {
			return d.controllers[i], nil
		}
		return net.Listen(network, addr)
	}
	if d.nodes[i], err = nodeconsole.Start(ctx, cfg, env); err != nil {
		return err
	}
	return d.nodes[i].AwaitBrokers(ctx, d.size)
}

func (d *devCluster) print(app *cli.App) error {
	b := bannerOf(d.nodes[0].Node)
	b.Nodes, b.Data, b.Temporary = d.size, []string{d.data}, d.temporary
	for _, n := range d.nodes[1:] {
		b.Bootstrap += "," + n.Addr()
	}
	return app.Print(b, func(w io.Writer) { b.write(w, app.Program) })
}

// close stops all nodes at once: none is left to take partitions over.
func (d *devCluster) close() error {
	errs := make([]error, len(d.nodes))
	var closing sync.WaitGroup
	for i, n := range d.nodes {
		if n.Node != nil {
			closing.Go(func() { errs[i] = n.Abort() })
		}
	}
	closing.Wait()
	for _, l := range d.controllers {
		_ = l.Close() // its node has closed it, unless that never started
	}
	return errors.Join(errs...)
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/node"
	nodeconsole "ottla/internal/node/console"
)

// fixtureCluster has the nodes of a fixture, all in this process.
type fixtureCluster struct {
	data  string
	log   *slog.Logger
	nodes []*fixtureNode
	ports []net.PacketConn
}

type fixtureNode struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	URL     string `json:"url"`
	Running bool   `json:"running"`

	config *config.Broker
	node   node.Node
}

// fixtureState is a line of the output. URL is that of a node that runs.
type fixtureState struct {
	Bootstrap string         `json:"bootstrap"`
	URL       string         `json:"url"`
	Data      string         `json:"data"`
	Nodes     []*fixtureNode `json:"nodes"`
	Error     string         `json:"error,omitempty"`
}

// fixtureDefaults leave out what only costs a test time.
func fixtureDefaults(size int) map[string]string {
	count := strconv.Itoa(min(size, 3))
	return map[string]string{
		"default.replication.factor":                   count,
		"offsets.topic.num.partitions":                 count,
		"transaction.state.log.num.partitions":         count,
		"share.coordinator.state.topic.num.partitions": count,
		"group.initial.rebalance.delay.ms":             "0",
		"ottla.durability":                             "page-cache",
		"ottla.journal.bytes":                          "0",
		"ottla.disk.reserve.bytes":                     "0",
	}
}

func (c *fixtureCluster) configure(size int, set []string, s cli.Streams) (err error) {
	if c.data, err = os.MkdirTemp("", "ottla-fixture-"); err != nil {
		return err
	}
	addrs, err := c.reserve(3 * size)
	if err != nil {
		return err
	}
	clients, controllers, web := addrs[:size], addrs[size:2*size], addrs[2*size:]
	var voters []string
	for i, addr := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addr))
	}
	for i := range size {
		flags, id := fixtureDefaults(size), strconv.Itoa(i+1)
		flags["node.id"], flags["log.dirs"] = id, filepath.Join(c.data, id)
		flags["listeners"], flags["ottla.http.listener"] = "PLAINTEXT://"+clients[i], web[i]
		if size > 1 {
			flags["listeners"] += ",CONTROLLER://" + controllers[i]
			flags["controller.quorum.voters"] = strings.Join(voters, ",")
		}
		cfg, err := loadShared(config.Sources{Flags: flags, Set: set, ReadFile: s.ReadFile}, size)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, &fixtureNode{ID: cfg.NodeID, config: cfg})
	}
	return nil
}

// reserve returns addresses that stay free while their node is down. The system gives such low
// ports to nobody by itself, and other fixtures pass over one whose UDP port is taken.
func (c *fixtureCluster) reserve(n int) (addrs []string, err error) {
	const first, count, attempts = 12_000, 8_000, 1000
	for range attempts {
		addr := fmt.Sprint("127.0.0.1:", first+rand.IntN(count))
		if err = c.reserveOne(addr); err == nil {
			addrs = append(addrs, addr)
		}
		if len(addrs) == n {
			return addrs, nil
		}
	}
	return nil, fmt.Errorf("too few ports from %d to %d are free: %w", first, first+count-1, err)
}

func (c *fixtureCluster) reserveOne(addr string) error {
	held, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	c.ports = append(c.ports, held)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}

// obey passes over a node that is in the wanted state already.
func (c *fixtureCluster) obey(ctx context.Context, verb string, ids []string) error {
	if verb != "kill" && verb != "start" || len(ids) == 0 {
		return errors.New("the commands are 'kill NODE…', 'start NODE…' and 'stop'")
	}
	var nodes []*fixtureNode
	for _, text := range ids {
		id, err := strconv.Atoi(text)
		if err != nil || id < 1 || id > len(c.nodes) {
			return fmt.Errorf("there is no node %.20s: the ids are 1 to %d", text, len(c.nodes))
		}
		if n := c.nodes[id-1]; n.Running == (verb == "kill") && !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	if verb == "kill" {
		return eachAtOnce(nodes, (*fixtureNode).kill)
	}
	return c.start(ctx, nodes)
}

const fixtureStartTimeout = time.Minute

func (c *fixtureCluster) start(ctx context.Context, nodes []*fixtureNode) error {
	count := len(c.running()) + len(nodes)
	if majority := len(c.nodes)/2 + 1; count < majority {
		return fmt.Errorf("a node becomes ready only if %d of the %d nodes run. Start them together", majority, len(c.nodes))
	}
	ctx, cancel := context.WithTimeout(ctx, fixtureStartTimeout)
	defer cancel()
	return eachAtOnce(nodes, func(n *fixtureNode) (err error) {
		env := broker.OS(c.log.With("node", n.ID))
		env.Version = cli.Version()
		if n.node, err = nodeconsole.Start(ctx, n.config, env); err != nil {
			cancel() // the others would wait for it
			return fmt.Errorf("node %d: %w", n.ID, err)
		}
		n.Running, n.Address, n.URL = true, n.node.Addr(), nodeconsole.URLsOf(n.node.Node).Registry
		return n.node.AwaitBrokers(ctx, count)
	})
}

func (n *fixtureNode) kill() error {
	n.Running = false
	return n.node.Abort()
}

func eachAtOnce(nodes []*fixtureNode, do func(*fixtureNode) error) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = do(n) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func (c *fixtureCluster) running() []*fixtureNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *fixtureNode) bool { return !n.Running })
}

func (c *fixtureCluster) state(failure error) fixtureState {
	var addrs []string
	for _, n := range c.nodes {
		addrs = append(addrs, n.Address)
	}
	s := fixtureState{Bootstrap: strings.Join(addrs, ","), URL: c.nodes[0].URL, Data: c.data, Nodes: c.nodes}
	if running := c.running(); len(running) > 0 {
		s.URL = running[0].URL
	}
	if failure != nil {
		s.Error = failure.Error()
	}
	return s
}

func (c *fixtureCluster) close() error {
	err := eachAtOnce(c.running(), (*fixtureNode).kill)
	for _, held := range c.ports {
		err = errors.Join(err, held.Close())
	}
	return errors.Join(err, os.RemoveAll(c.data))
}

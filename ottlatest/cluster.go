package ottlatest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla"
)

// Cluster is the nodes of a test, with the ids 1 to n. Kill, Restart, Pause and Resume
// need the option Nodes. Like Close, they must be called by the test's goroutine.
type Cluster struct {
	t       testing.TB
	members []*member
}

// member is one node over all its starts.
type member struct {
	config  ottla.Config
	addr    string
	machine *machine    // nil without Nodes
	node    *ottla.Node // of the last start
}

// startTimeout bounds a start, which waits for a majority of the nodes.
const startTimeout = time.Minute

// connect makes the members of a cluster on ports of 127.0.0.1.
func (c *Cluster) connect(nodes int, base ottla.Config) error {
	var network network
	var voters []string
	for i := range nodes {
		m, err := network.add()
		c.t.Cleanup(m.close)
		if err != nil {
			return err
		}
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, m.ports[1].Addr()))
	}
	for i, m := range network.machines {
		id, config := strconv.Itoa(i+1), base
		config.Dir, config.Listen, config.Dial = filepath.Join(base.Dir, id), m.listen, m.dial
		if base.Log != nil {
			config.Log = base.Log.With("node", i+1)
		}
		config.Properties = map[string]string{"default.replication.factor": strconv.Itoa(min(nodes, 3))}
		maps.Copy(config.Properties, base.Properties)
		config.Properties["node.id"], config.Properties["controller.quorum.voters"] = id, strings.Join(voters, ",")
		config.Properties["listeners"] = fmt.Sprintf("PLAINTEXT://%s,CONTROLLER://%s", m.ports[0].Addr(), m.ports[1].Addr())
		c.members = append(c.members, &member{config: config, machine: m})
	}
	return nil
}

// start starts nodes at the same time.
func (c *Cluster) start(members []*member) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	errs := make([]error, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			if m.node, errs[i] = ottla.Start(ctx, m.config); errs[i] == nil {
				errs[i] = m.node.AwaitBrokers(ctx, len(members))
			}
			if errs[i] != nil {
				cancel()
			} else if m.addr == "" {
				m.addr = m.node.Addr()
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatalf("starting a node: %v", err)
	}
}

// Addr is the bootstrap address of node 1, as host:port.
func (c *Cluster) Addr() string { return c.members[0].addr }

// Addrs are the bootstrap addresses of all nodes. A restart does not change them.
func (c *Cluster) Addrs() (addrs []string) {
	for _, m := range c.members {
		addrs = append(addrs, m.addr)
	}
	return addrs
}

// ClusterID is the id of the cluster, in Kafka's format.
func (c *Cluster) ClusterID() string { return c.members[0].node.ClusterID() }

// HTTPAddr is the host:port of the first node's schema registry and records over HTTP.
// It is empty unless With sets ottla.http.listener, for example to "127.0.0.1:0".
func (c *Cluster) HTTPAddr() string { return c.members[0].node.HTTPAddr() }

// HTTPAddrs is HTTPAddr for all nodes. A restart may change them.
func (c *Cluster) HTTPAddrs() (addrs []string) {
	for _, m := range c.members {
		addrs = append(addrs, m.node.HTTPAddr())
	}
	return addrs
}

func (c *Cluster) member(id int) *member {
	c.t.Helper()
	if id < 1 || id > len(c.members) || c.members[id-1].machine == nil {
		c.t.Fatalf("ottlatest: node %d was not started by the option Nodes", id)
	}
	return c.members[id-1]
}

// Kill ends a node without warning: its connections break, and it hands nothing
// over. Its files keep all that it has written.
func (c *Cluster) Kill(id int) {
	c.t.Helper()
	if err := c.member(id).kill(); err != nil {
		c.t.Errorf("node %d: %v", id, err)
	}
}

func (m *member) kill() error {
	m.machine.cut()
	return m.node.Abort()
}

// Restart starts nodes again on their addresses and folders. It kills those that
// still run first. It returns when they serve clients, which needs a majority: so
// name all nodes that the majority lacks in one call.
func (c *Cluster) Restart(ids ...int) {
	c.t.Helper()
	var members []*member
	for _, id := range ids {
		c.Kill(id)
		c.member(id).machine.boot()
		members = append(members, c.member(id))
	}
	c.start(members)
}

// Pause holds all traffic of a node until Resume. Its connections stay open, so
// clients and other nodes notice it only by their timeouts.
func (c *Cluster) Pause(id int) {
	c.t.Helper()
	c.member(id).machine.pause(true)
}

// Resume ends Pause.
func (c *Cluster) Resume(id int) {
	c.t.Helper()
	c.member(id).machine.pause(false)
}

// Wait returns when all nodes have ended: nil after Close, otherwise the reasons.
// It must not be called during Restart.
func (c *Cluster) Wait() (err error) {
	for _, m := range c.members {
		err = errors.Join(err, m.node.Wait())
	}
	return err
}

// Close stops all nodes before the test ends. Closing twice is allowed.
func (c *Cluster) Close() (err error) {
	for _, m := range c.members {
		switch {
		case m.node == nil:
		case m.machine == nil:
			err = errors.Join(err, m.node.Close())
		default:
			err = errors.Join(err, m.kill())
		}
	}
	return err
}

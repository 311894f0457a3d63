package target

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Cluster is the processes of a cluster. Node 1 has the index 0.
type Cluster []*Broker

// StartCluster starts combined nodes, each with opts.Set and a temporary folder. It
// returns when each node lists all brokers. New topics have up to three replicas. The
// program is Ottla unless opts.Kind names one.
func StartCluster(t Scope, nodes int, opts Options) Cluster {
	t.Helper()
	c, ports, voters := make(Cluster, nodes), make([]int, nodes), make([]string, nodes)
	for i := range c {
		port, err := FreePort()
		if err != nil {
			t.Fatal(err)
		}
		ports[i], voters[i] = port, fmt.Sprintf("%d@127.0.0.1:%d", i+1, port)
	}
	for i := range c {
		set := slices.Concat(opts.Set, []string{fmt.Sprint("node.id=", i+1), "controller.quorum.voters=" + strings.Join(voters, ",")})
		var err error
		node := Options{
			Kind: cmp.Or(opts.Kind, Ottla), Binary: opts.Binary, JVM: opts.JVM, HTTP: opts.HTTP, Format: []string{}, controllerPort: ports[i],
			Set: orDefault(set, "default.replication.factor=", strconv.Itoa(min(nodes, 3))),
		}
		if opts.Dirs != nil {
			node.Dir = opts.Dirs[i]
		}
		if opts.NodeListeners != nil {
			node.Listeners = opts.NodeListeners[i]
		}
		if opts.KafkasFiles {
			node.Kind = Kafka
		}
		if c[i], err = newBroker(t, node); err == nil && opts.KafkasFiles {
			c[i], err = TakeOver(t, c[i])
		}
		if err != nil {
			t.Fatal(err)
		}
		c[i].Controller = fmt.Sprint("127.0.0.1:", ports[i])
	}
	if err := c.Up(); err != nil {
		t.Fatalf("starting a cluster: %v", err)
	}
	return c
}

// Up starts all processes (again), and waits until each lists all brokers.
func (c Cluster) Up() error {
	for _, b := range c {
		if err := b.spawn(); err != nil {
			return err
		}
	}
	for _, b := range c {
		if err := b.awaitReady(len(c)); err != nil {
			return err
		}
	}
	return nil
}

// Addrs returns the bootstrap addresses.
func (c Cluster) Addrs() (addrs []string) {
	for _, b := range c {
		addrs = append(addrs, b.Addr)
	}
	return addrs
}

// Nodes is OTTLA_INTEROP_NODES, at least 1. With more, Start returns the first node of
// a cluster, unless the test chooses the program, the folder or the limit of files.
func Nodes() int {
	n, _ := strconv.Atoi(os.Getenv("OTTLA_INTEROP_NODES")) // 0 if it is not set
	return max(n, 1)
}

// orDefault adds a setting unless there is one with the prefix, which is "key=".
func orDefault(set []string, prefix, value string) []string {
	if slices.ContainsFunc(set, func(kv string) bool { return strings.HasPrefix(kv, prefix) }) {
		return set
	}
	return append([]string{prefix + value}, set...)
}

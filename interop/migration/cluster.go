// Package migration tests the replacement of Apache Kafka by Ottla, and the way back,
// with real processes. Each node of a Cluster has one folder and one server.properties,
// on which either program can run. Start here: New, then Cluster.Start.
package migration

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"ottla/interop/target"
)

// The two programs.
const (
	Kafka = target.Kafka
	Ottla = target.Ottla
)

// Options describe a cluster.
type Options struct {
	// Version is Kafka's; empty means Kafka44.
	Version Version
	// Dynamic keeps the voters in the metadata log (kraft.version 1). Otherwise they
	// are those of controller.quorum.voters.
	Dynamic bool
	// The numbers of nodes. Combined nodes and then brokers have the ids from 1,
	// dedicated controllers those from 101.
	Controllers, Brokers, Combined int
	// Empty leaves the folders unformatted.
	Empty bool
	// Secure gives all listeners SASL_SSL and turns on ACLs.
	Secure bool
	// LogDirs is the number of log dirs of a broker; 0 means 1.
	LogDirs int
	// HTTP gives Ottla an HTTP listener.
	HTTP bool
	// JMXExporter gives Kafka the same URL for its metrics. It needs HTTP.
	JMXExporter bool
	// Set holds "key=value" lines for all nodes.
	Set []string
	// JVM are the flags of Java brokers; nil: those for a cheap start.
	JVM []string
}

// Cluster is a set of nodes on 127.0.0.1. Only the test's goroutine may call its methods.
type Cluster struct {
	// ID is the cluster id that Format writes.
	ID string
	// A combined node is in all three lists.
	Nodes, Controllers, Brokers []*Node

	t       *testing.T
	options Options
	dir     string // of the key stores and the clients' properties
}

// New returns a cluster in which no process runs yet. It skips the test in the short form.
func New(t *testing.T, o Options) *Cluster {
	t.Helper()
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it starts a cluster of Apache Kafka")
	}
	o.Version = cmp.Or(o.Version, Kafka44)
	c := &Cluster{ID: target.KafkaClusterID, t: t, options: o, dir: t.TempDir()}
	if o.Secure {
		c.writeKeyStores()
	}
	for i := range o.Controllers {
		c.add(101+i, false, true)
	}
	for i := range o.Combined + o.Brokers {
		c.add(1+i, true, i < o.Combined)
	}
	for _, n := range c.Nodes {
		c.configure(n)
	}
	if !o.Empty {
		c.Format(c.Nodes...)
	}
	return c
}

// AddBroker adds a broker with an empty folder. It does not start it.
func (c *Cluster) AddBroker() *Node {
	n := c.add(len(c.Brokers)+1, true, false)
	c.configure(n)
	return n
}

// Node returns the node with an id, or nil.
func (c *Cluster) Node(id int32) *Node {
	if i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.ID == id }); i >= 0 {
		return c.Nodes[i]
	}
	return nil
}

// Start runs a program on nodes and waits until all have started.
func (c *Cluster) Start(kind target.Kind, nodes ...*Node) {
	c.t.Helper()
	for _, n := range nodes {
		n.Spawn(kind)
	}
	for _, n := range nodes {
		c.check(n.AwaitStart())
	}
}

// Stop sends nodes SIGTERM at the same time. Each must end without an error.
func (c *Cluster) Stop(nodes ...*Node) {
	c.t.Helper()
	var stopping sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		stopping.Go(func() { errs[i] = n.Stop() })
	}
	stopping.Wait()
	for i, err := range errs {
		if err != nil {
			c.t.Fatalf("stopping %v: %v", nodes[i], err)
		}
	}
}

// Kill sends nodes SIGKILL at the same time and waits for their end.
func (c *Cluster) Kill(nodes ...*Node) {
	var killing sync.WaitGroup
	for _, n := range nodes {
		killing.Go(n.Kill)
	}
	killing.Wait()
}

func (c *Cluster) configure(n *Node) {
	var roles, listeners []string
	if n.Addr != "" {
		roles, listeners = append(roles, "broker"), append(listeners, c.protocol()+"://"+n.Addr)
		n.Set("inter.broker.listener.name=" + c.protocol())
	}
	if n.Controller != "" {
		roles, listeners = append(roles, "controller"), append(listeners, "CONTROLLER://"+n.Controller)
	}
	n.Set(fmt.Sprint("node.id=", n.ID), "process.roles="+strings.Join(roles, ","), "log.dirs="+strings.Join(n.LogDirs, ","),
		"listeners="+strings.Join(listeners, ","), "controller.listener.names=CONTROLLER", c.quorum(),
		fmt.Sprintf("listener.security.protocol.map=CONTROLLER:%s,%[1]s:%[1]s", c.protocol()))
	replicas := min(max(c.options.Brokers+c.options.Combined, 1), 3)
	for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		n.Set(topic+".num.partitions=2", fmt.Sprint(topic, ".replication.factor=", replicas))
	}
	n.Set(fmt.Sprint("transaction.state.log.min.isr=", (replicas+1)/2), fmt.Sprint("share.coordinator.state.topic.min.isr=", (replicas+1)/2),
		fmt.Sprint("default.replication.factor=", replicas), "group.initial.rebalance.delay.ms=0")
	if c.options.JVM == nil {
		n.Set("log.cleaner.dedupe.buffer.size=8388608") // Kafka allocates it at its start
	}
	if c.options.Secure {
		c.secure(n)
	}
	n.Set(c.options.Set...)
}

// quorum returns the setting by which nodes find the controllers.
func (c *Cluster) quorum() string {
	var addrs, voters []string
	for _, n := range c.Controllers {
		addrs, voters = append(addrs, n.Controller), append(voters, fmt.Sprint(n.ID, "@", n.Controller))
	}
	if c.options.Dynamic {
		return "controller.quorum.bootstrap.servers=" + strings.Join(addrs, ",")
	}
	return "controller.quorum.voters=" + strings.Join(voters, ",")
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

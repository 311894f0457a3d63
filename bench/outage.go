package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// outages are the cases in which nodes start and end. Ottla flushes.
func outages(d time.Duration) []*testCase {
	within := func(name string, limit float64) metric {
		return metric{name: name, goal: fmt.Sprintf("≤ %g", limit), met: atMost(limit)}
	}
	gap := func(name, about string, factor int, o outage, limit float64) *testCase {
		return &testCase{
			name: "cluster-" + name, about: about, own: onCluster(factor, o.measure),
			metrics: []metric{{name: "outages"}, {name: "median write gap ms"}, within("p99 write gap ms", limit)},
		}
	}
	return []*testCase{
		gap("kill", "kill -9 of a leader", 3, outage{notController, killNode, startNode}, 500),
		gap("kill-controller", "kill -9 of a leader that is the controller", 3, outage{theController, killNode, startNode}, 1000),
		gap("pause", "SIGSTOP of a leader", 3, outage{notController, signalNode("-STOP"), signalNode("-CONT")}, 3000),
		gap("roll", "SIGTERM and start of each node in turn", 3, outage{inTurn, stopNode, startNode}, 100),
		gap("drain", "ottla broker drain of each node in turn, 2 replicas", 2, outage{inTurn, moveNode("drain"), moveNode("add")}, 100),
		{name: "cluster-start", about: "start of all nodes after kill -9", own: onCluster(3, clusterStart), metrics: []metric{{name: "ms to the first ack"}}},
		catchUpCase(6, d),
		catchUpCase(5000, d),
		scaleCase(20_000, d),
		scaleCase(100_000, d),
		{
			name: "cluster-5000p", about: "5,000 idle partitions, then kill -9 of a node", own: onCluster(3, manyReplicas(d)),
			metrics: []metric{within("idle CPU % of a core per node", 2), within("ms until all have a new leader", 1000)},
		},
	}
}

// observed is a running cluster with an impatient client: a gap should be the
// cluster's. Its topic t has a leader on each node.
type observed struct {
	*side
	*ownCase
	client *kgo.Client
}

// onCluster measures a new cluster of each side, one after the other.
func onCluster(factor int, measure func(*observed) ([]float64, error), set ...string) func(*ownCase) ([]map[kind]float64, error) {
	set = slices.Concat(set, replicas(factor), []string{fmt.Sprint("num.partitions=", clusterNodes)})
	return func(c *ownCase) (values []map[kind]float64, _ error) {
		for _, k := range c.kinds {
			found, err := observe(*c, k, set, measure)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", k, err)
			}
			values = column(values, k, found...)
		}
		return values, nil
	}
}

func observe(c ownCase, k kind, set []string, measure func(*observed) ([]float64, error)) ([]float64, error) {
	x, err := startCluster(c.scope, k, set)
	if err != nil {
		return nil, err
	}
	defer x.killAll()
	client, err := kgo.NewClient(kgo.SeedBrokers(x.nodes.Addrs()...), kgo.AlwaysRetryEOF(), kgo.DefaultProduceTopic("t"), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }),
		kgo.ProduceRequestTimeout(100*time.Millisecond), kgo.RequestTimeoutOverhead(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var cancel context.CancelFunc
	c.ctx, cancel = context.WithTimeout(c.ctx, time.Duration(5+c.options.outagesOf(k))*time.Minute)
	defer cancel()
	if err := firstAck(c.ctx, x.addr, "t"); err != nil {
		return nil, err
	}
	return measure(&observed{x, &c, client})
}

func (x *side) killAll() {
	for _, b := range x.nodes {
		b.Kill()
	}
}

func msSince(t time.Time) float64 { return time.Since(t).Seconds() * 1000 }

// until polls a condition.
func (x *observed) until(holds func() bool) error {
	for !holds() && x.ctx.Err() == nil {
		<-time.After(20 * time.Millisecond)
	}
	return x.ctx.Err()
}

type partitionState = kmsg.MetadataResponseTopicPartition

// all tells whether a condition holds for all partitions, as one node knows them.
func (x *observed) all(node int, holds func(partitionState) bool) bool {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(x.ctx, x.client.SeedBrokers()[node])
	return err == nil && !slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p partitionState) bool { return !holds(p) })
	})
}

func inSync(p partitionState) bool { return len(p.ISR) == len(p.Replicas) }

// heal waits until every node knows that all replicas are in sync and the preferred
// ones lead. It returns the index of the controller.
func (x *observed) heal() (controller int, err error) {
	err = x.until(func() bool {
		for node := range x.nodes {
			if !x.all(node, func(p partitionState) bool { return inSync(p) && p.Leader == p.Replicas[0] }) {
				_, _ = kmsg.NewPtrElectLeadersRequest().RequestWith(x.ctx, x.client) // the next poll shows the result
				return false
			}
		}
		controller = x.controller()
		return controller >= 0
	})
	return controller, err
}

// controller returns the index of the active controller, which is negative if none is known.
func (x *observed) controller() int {
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := quorum.RequestWith(x.ctx, x.client)
	if err != nil || len(resp.Topics) == 0 {
		return -1
	}
	return int(resp.Topics[0].Partitions[0].LeaderID) - 1
}

// outage takes a node away and brings it back. Nodes are named by their index.
type outage struct {
	victim     func(turn, controller int) int
	begin, end action
}

type action func(x *observed, node int) error

func theController(_, controller int) int    { return controller }
func notController(turn, controller int) int { return (controller + 1 + turn%2) % clusterNodes }
func inTurn(turn, _ int) int                 { return turn % clusterNodes }

func killNode(x *observed, node int) error  { x.nodes[node].Kill(); return nil }
func stopNode(x *observed, node int) error  { return x.nodes[node].Stop() }
func startNode(x *observed, node int) error { return x.nodes[node].Up() }

func signalNode(signal string) action {
	return func(x *observed, node int) error {
		return exec.Command("kill", signal, strconv.Itoa(x.nodes[node].PID())).Run()
	}
}

func moveNode(verb string) action {
	return func(x *observed, node int) error {
		out, err := exec.CommandContext(x.ctx, x.binary, "broker", verb, strconv.Itoa(node+1), "--execute", "-b", x.addr).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
}

// measure repeats the outage on one cluster. An error that the client does not retry
// fails the case.
func (o outage) measure(x *observed) ([]float64, error) {
	gaps, node := make([]float64, x.options.outagesOf(x.kind)), 0
	for turn := range gaps {
		if turn > 0 {
			if _, err := x.writeDuring(0, func() error { return o.end(x, node) }); err != nil {
				return nil, err
			}
		}
		controller, err := x.heal()
		if err != nil {
			return nil, err
		}
		node = o.victim(turn, controller)
		if gaps[turn], err = x.writeDuring(100, func() error { return o.begin(x, node) }); err != nil {
			return nil, err
		}
	}
	slices.Sort(gaps)
	return []float64{float64(len(gaps)), median(gaps), gaps[len(gaps)*99/100]}, nil
}

// writeDuring writes to each partition, again and again, and starts do after some
// writes. It returns the longest write from then on, in ms.
func (x *observed) writeDuring(warmUp int, do func() error) (longest float64, _ error) {
	done := make(chan error, 1)
	for i, last := 0, false; !last; i++ {
		if i == warmUp {
			longest = 0
			go func() { done <- do() }()
		}
		last = len(done) > 0
		began := time.Now()
		if err := x.client.ProduceSync(x.ctx, &kgo.Record{Partition: 0}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 2}).FirstErr(); err != nil {
			return 0, err
		}
		longest = max(longest, msSince(began))
	}
	return longest, <-done
}

func clusterStart(x *observed) ([]float64, error) {
	x.killAll()
	began := time.Now()
	if err := x.nodes.Up(); err != nil {
		return nil, err
	}
	err := firstAck(x.ctx, x.addr, "t")
	return []float64{msSince(began)}, err
}

func manyReplicas(d time.Duration) func(*observed) ([]float64, error) {
	return func(x *observed) ([]float64, error) {
		if _, err := x.load(x.ctx, produceArgs(5000, 3, 10, 1, 100, "all", "--records", "5000", "--duration", "0")); err != nil {
			return nil, err
		}
		controller, err := x.heal()
		<-time.After(d) // until it is idle
		before, _, err1 := x.usage()
		<-time.After(d)
		after, _, err2 := x.usage()
		if err := errors.Join(err, err1, err2); err != nil {
			return nil, err
		}
		node, began := notController(0, controller), time.Now()
		x.nodes[node].Kill()
		err = x.until(func() bool {
			return x.all(notController(1, controller), func(p partitionState) bool { return p.Leader >= 0 && int(p.Leader) != node+1 })
		})
		return []float64{(after - before) / d.Seconds() / clusterNodes * 100, msSince(began)}, err
	}
}

package broker

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"ottla/internal/health"
	"ottla/internal/vfs"
)

func (c *cluster) awaitMayStop(ids ...int32) {
	c.Helper()
	for _, id := range ids {
		c.await(fmt.Sprintf("node %d may stop", id), func() bool { return c.nodes[id].MayStop(c.Context()) == nil })
	}
}

func (c *cluster) wantNoStop(id int32, reason string) {
	c.Helper()
	if err := c.nodes[id].MayStop(c.Context()); err == nil || !strings.Contains(err.Error(), reason) {
		c.Errorf("MayStop of node %d = %v, want %q", id, err, reason)
	}
}

func TestMayStopSteersAReplacementOfAllDisks(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).mustProduce("t", 0, "x")
		for _, id := range c.running() {
			c.awaitMayStop(id)
			c.powerOff(id)
			for _, other := range c.running() {
				c.wantNoStop(other, "quorum")
			}
			c.setDisk(id, vfs.NewMem())
			c.start(id)
		}
		c.awaitMayStop(1, 2, 3)
		if got, code := c.connect(c.image().TopicByName("t").Partition(0).Leader).fetch("t", 0); fmt.Sprint(got) != "[x]" {
			t.Errorf("the topic has %v, %v", got, code)
		}
	}, "min.insync.replicas=2")
}

func TestMayStopDoesNotCountOnABrokerThatIsNotFencedYet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "broker.session.timeout.ms=60000")
		c.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092", "controller.listener.names=CONTROLLER"}
		c.start(1, 2, 3, 4)
		c.place("t", 1, 4)
		c.awaitMayStop(1, 4)
		c.powerOff(4)
		c.wantNoStop(1, "waiting for broker 4 (t)")
		c.awaitMayStop(2)
	})
}

func TestMayStopOnASingleNode(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		w.connect(n).mustCreate("t", 1)
		if r := n.stopReport(t.Context()); r.Err() != nil || len(r.Warnings) != 2 {
			t.Errorf("report: %v", r)
		}
		w.close(n)
		if n.Ready() == nil || n.MayStop(t.Context()) == nil {
			t.Error("a stopped node says yes")
		}
	})
}

func TestMayStopLetsAnOrderedFirstStartGoOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "ottla.http.listener=:9644")
		web := &http.Client{Transport: &http.Transport{DialContext: c.outside.Dial, DisableKeepAlives: true}}
		var nodes [4]*Node
		var starts sync.WaitGroup
		for _, id := range []int32{1, 2, 3} {
			w := c.world(id)
			starts.Go(func() { nodes[id] = w.start(append([]string{fmt.Sprint("node.id=", id)}, c.set...)...) })
			c.await("200 of "+hostOf(id), func() bool {
				resp, err := web.Get("http://" + hostOf(id) + ":9644/readyz?safe")
				return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
			})
		}
		starts.Wait()
		c.nodes = map[int32]*Node{1: nodes[1], 2: nodes[2], 3: nodes[3]}

		var callers sync.WaitGroup
		before := nodes[1].stopChecks.begun.Load()
		for range 100 {
			callers.Go(func() { nodes[1].stopReport(t.Context()) })
		}
		callers.Wait()
		if checks := nodes[1].stopChecks.begun.Load() - before; checks < 1 || checks > 2 {
			t.Errorf("100 callers caused %d checks", checks)
		}
	})
}

func TestSyncedWaitsOnlyForOwnReplicas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "min.insync.replicas=1")
		for _, id := range []int32{4, 5} {
			c.own[id] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092", "controller.listener.names=CONTROLLER"}
		}
		c.start(1, 2, 3, 4, 5)
		c.place("t", 4, 5, 3)
		c.stop(3)
		c.stop(5)
		c.connect(4).mustProduce("t", 0, "x")
		c.net.Cut(hostOf(5), hostOf(4))
		c.start(5)
		if ready, synced := c.nodes[5].Ready(), c.nodes[5].synced(); ready != nil || synced == nil {
			t.Errorf("a broker that cannot fetch: ready %v, synced %v", ready, synced)
		}
		c.net.HealAll()
		c.await("broker 5 in sync while 3 is down", func() bool { return c.nodes[5].synced() == nil })
	})
}

// warnings returns what ottla_node_warnings counts.
func (n *Node) warnings() []health.Finding { return health.OfNode.Select(n.findings()) }

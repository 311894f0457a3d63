package broker

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/txn"
)

const unverified = "transaction.partition.verification.enable=false"

// stray writes to topic a without adding it, and calls more. The producer's next incarnation
// begins a slow transaction in topic b.
func (x *transactor) stray(more ...func()) {
	x.old, x.timeout = true, 10*time.Minute
	x.initialize()
	x.ok(x.produce("a", "hangs"))
	for _, f := range more {
		f()
	}
	x.initialize()
	x.add("b")
	x.ok(x.produce("b", "slow"))
}

func (x *transactor) wantRead(topic string, want ...string) {
	x.Helper()
	if got := x.read(topic, 0); !slices.Equal(got, want) {
		x.Errorf("%s has %v, want %v", topic, got, want)
	}
}

// Hanging records and offsets are aborted within 10 seconds. A slow transaction is left alone.
func TestHangingTransactionIsAborted(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		x := c.transactor()
		x.stray(func() { x.ok(x.commitOffset(7, "", -1)) })
		time.Sleep(10 * time.Second)
		synctest.Wait()
		for id, want := range map[int32]int64{1: 0, 2: 1, 3: 1} {
			if f := c.nodes[id].transactions.Metrics(); f.HangingEnded != want || f.Hanging != 0 {
				t.Errorf("node %d: %+v", id, f)
			}
		}
		if offset, code := x.stableOffset(); offset != -1 || code != 0 {
			t.Errorf("offset %d, error %d", offset, code)
		}
		x.add("a")
		x.ok(x.produce("a", "added"))
		x.ok(x.end(true))
		x.wantRead("a", "added")
		x.wantRead("b", "slow")
	}, unverified)
}

// Records are not aborted while their transaction can commit, or if it may have committed.
func TestHangingRecordsMayBeCommitted(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n, _, x := w.transacting(unverified)
		x.old, x.timeout = true, 20*time.Second
		x.initialize()
		x.add("b")
		x.ok(x.produce("a", "not added"))
		time.Sleep(15 * time.Second)
		x.ok(x.end(true))
		time.Sleep(15 * time.Second)
		synctest.Wait()
		if f := n.transactions.Metrics(); f.HangingEnded != 0 || f.Hanging != 1 {
			t.Errorf("figures: %+v", f)
		}
		x.add("a")
		x.ok(x.end(true))
		x.wantRead("a", "not added")
		w.close(n)
	})
}

func TestHangingTransactionIsOnlyReported(t *testing.T) {
	t.Parallel()
	const late = "kafka_server_replicamanager_partitionswithlatetransactionscount"
	bubble(t, func(t *testing.T, w *world) {
		n, _, x := w.transacting(unverified, "ottla.transaction.hanging=report")
		x.stray()
		time.Sleep(90 * time.Second)
		synctest.Wait()
		before := w.gauge(n, late)
		if told := problems(n); !strings.Contains(told, "hanging transactions block") {
			t.Errorf("problems: %s", told)
		}
		x.ok(x.abortIn("a", 0))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if lines, after := strings.Count(w.log.String(), "a hanging transaction"), w.gauge(n, late); lines != 1 || before != 1 || after != 0 {
			t.Errorf("logged %d times; %v partitions hang, %v after the abort", lines, before, after)
		}
		w.close(n)
	})
}

// A partition that has missed the marker of a commit gets a commit, not an abort.
func TestHangingTransactionIsCommitted(t *testing.T) {
	t.Parallel()
	bubble(t, func(_ *testing.T, w *world) {
		n, _, x := w.transacting()
		x.ok(x.abortIn("a", 99)) // from now on it refuses the markers of the coordinator
		x.work(1)
		x.ok(x.end(true))
		x.wantDone("1")
		w.close(n)
	})
}

// Nothing is aborted while a coordinator is down, or cannot prove that it is in office.
func TestHangingNeedsEveryCoordinator(t *testing.T) {
	t.Parallel()
	for name, coordinators := range map[string][]int32{"down": {1}, "cannot commit": {2, 1}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				x := c.transactorOn(coordinators...)
				x.ok(c.connect(2).alter(kmsg.ConfigResourceTypeTopic, txn.Topic, "min.insync.replicas", "2"))
				c.settle()
				x.stray()
				c.kill(1)
				time.Sleep(25 * time.Second)
				synctest.Wait()
				if f := c.nodes[3].transactions.Metrics(); f.HangingEnded != 0 {
					t.Errorf("figures: %+v", f)
				}
				c.start(1)
				x.wantRead("a")
				x.ok(x.end(true))
				x.wantRead("b", "slow")
			}, unverified)
		})
	}
}

// A deposed leader has missed the marker. It must not take its open transaction for a hanging one.
func TestDeposedLeaderReportsNoHangingTransaction(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		controller := c.active()
		deposed, heir := c.others(controller)[0], c.others(controller)[1]
		x := c.transactorOn(heir, controller)
		c.place("c", deposed, heir, controller)
		x.old = true
		x.initialize()
		x.add("c")
		x.ok(x.produce("c", "committed"))
		c.net.Cut(hostOf(controller), hostOf(deposed))
		c.net.Cut(hostOf(deposed), hostOf(controller))
		c.await("a new leader", func() bool { return c.image().TopicByName("c").Partition(0).Leader == heir })
		x.ok(x.end(true))
		x.wantRead("c", "committed")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if f := c.nodes[deposed].transactions.Metrics(); f.Hanging != 0 || strings.Contains(c.worlds[deposed].log.String(), "hanging") {
			t.Errorf("the deposed leader has found a hanging transaction: %+v", f)
		}
		c.net.HealAll()
	})
}

package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// patientLeaders keeps the lag of a follower from doing the work of a demotion.
const patientLeaders = "replica.lag.time.max.ms=600000"

var slowFlushes = vfs.Rule{Op: vfs.OpSyncFS, Delay: 700 * time.Millisecond}

func withSickNodes(t *testing.T, test func(t *testing.T, r *replicaSet), set ...string) {
	t.Helper()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("first")
		test(t, r)
	}, append([]string{patientLeaders, delayableFlushes, "ottla.journal.bytes=0"}, set...)...)
}

func (c *cluster) sickness(id int32) metadata.Sickness { return c.image().Broker(id).Sickness() }

// offer sends a record to the leader with acks=1. It may or may not be stored.
func (r *replicaSet) offer() {
	offered := produceOf("t", 0, 1, batch(nil, "offered"))
	offered.Version = 9
	if leader := r.state().Leader; r.nodes[leader] != nil {
		_, _ = r.connect(leader).try(offered) // a stale broker closes the connection
	}
	time.Sleep(100 * time.Millisecond)
	synctest.Wait()
}

// offerUntil returns how long it took under load until a broker had a sickness.
func (r *replicaSet) offerUntil(id int32, want metadata.Sickness) time.Duration {
	r.Helper()
	begin := time.Now()
	r.await(fmt.Sprintf("broker %d to be %+v", id, want), func() bool {
		r.offer()
		return r.sickness(id) == want
	})
	return time.Since(begin)
}

// wantAllHealthy offers records for some time.
func (r *replicaSet) wantAllHealthy(d time.Duration) {
	r.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); r.offer() {
		for b, s := range r.image().SickBrokers() {
			r.Fatalf("broker %d is %+v", b.ID, s)
		}
	}
}

func (c *cluster) wantHealthNames(asked int32, part string) {
	c.Helper()
	c.settle(asked)
	for _, w := range c.nodes[asked].describeHealth(nil).Warnings {
		if strings.Contains(w.Message, part) && w.RefusesWrites && w.Remedy != "" {
			return
		}
	}
	c.Errorf("health lacks %q: %v", part, c.nodes[asked].describeHealth(nil).Warnings)
}

func demotedFor(cause metadata.Cause) metadata.Sickness {
	return metadata.Sickness{Cause: cause, Demoted: true}
}

func TestSlowDiskIsLeftBehindAndWaitsLongerEachTime(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]int32{"leader": 1, "follower": 3} {
		t.Run(name, func(t *testing.T) {
			withSickNodes(t, func(t *testing.T, r *replicaSet) {
				for _, hold := range []time.Duration{30 * time.Second, time.Minute} {
					r.world(slow).faults.Add(slowFlushes)
					if took := r.offerUntil(slow, demotedFor(metadata.SlowDisk)); took > 4*time.Second {
						t.Errorf("the demotion took %v of the bubble's time", took)
					}
					r.awaitISR(slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == slow })...)
					if took := r.write("beside"); took >= slowFlushes.Delay {
						t.Errorf("a write took %v", took)
					}
					r.wantHealthNames(2, fmt.Sprintf("the disk of broker %d is far slower", slow))
					r.world(slow).faults.Clear()
					if took := r.offerUntil(slow, metadata.Sickness{}); took < hold-2*time.Second || took > hold+2*time.Second {
						t.Errorf("it returned after %v, want %v", took, hold)
					}
					r.awaitISR(1, 2, 3)
				}
			})
		})
	}
}

func TestDemotionLastsAsLongAsTheSicknessAndEndsWithARestart(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.stop(9)
		r.start(9)
		for end := time.Now().Add(80 * time.Second); time.Now().Before(end); r.offer() {
			if slices.Contains(r.state().ISR, 3) {
				t.Fatalf("it is back in %+v", r.state())
			}
		}
		r.world(3).faults.Clear()
		r.stop(3)
		r.start(3)
		if r.sickness(3) != (metadata.Sickness{}) {
			t.Errorf("after its restart it is %+v", r.sickness(3))
		}
		r.awaitISR(1, 2, 3)
	})
}

func TestDemotedBrokerThatWasKilledStartsHealthy(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.kill(3)
		for range 50 { // its leader waits for it
			r.offer()
		}
		r.start(3)
		r.wantAllHealthy(5 * time.Second)
	})
}

func TestNobodyIsDemotedIfAllAreSlow(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{300 * time.Millisecond, 3 * time.Second} {
		withSickNodes(t, func(_ *testing.T, r *replicaSet) {
			for _, id := range allThree {
				r.world(id).faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: delay * time.Duration(1+id) / 2})
			}
			r.wantAllHealthy(30 * time.Second)
		})
	}
}

// diskWork is that of a disk that completes 500 operations a second from workingSince on.
func (w *world) diskWork() (operations, bytes int64) {
	if since := w.workingSince.Load(); since != nil {
		operations = int64(time.Since(*since) / (2 * time.Millisecond))
	}
	return operations, 0
}

func TestDiskThatWorksOffAQueueIsNotSick(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]vfs.Rule{
		"long flushes":      {Op: vfs.OpSyncFS, Delay: 3 * time.Second},
		"a very long flush": {Op: vfs.OpSyncFS, Delay: 15 * time.Second, Count: 1},
		"a long write":      {Op: vfs.OpWrite, Path: "/t-0/", Delay: 15 * time.Second, Count: 1},
		"the metadata log":  {Op: vfs.OpSync, Path: "__cluster_metadata", Delay: 15 * time.Second, Count: 1},
	} {
		t.Run(name, func(t *testing.T) {
			withSickNodes(t, func(t *testing.T, r *replicaSet) {
				r.world(3).workingSince.Store(new(time.Now()))
				r.world(3).faults.Add(wait)
				if wait.Op == vfs.OpSync {
					r.world(3).faults.Add(slowFlushes) // the same queue
					wantCode(t, "a change", int16(r.connect(2).create("other", 3)), protocol.None)
				}
				r.wantAllHealthy(20 * time.Second)
				r.awaitISR(1, 2, 3)
			})
		})
	}
}

func TestWorkOfADiskExcusesNoHang(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		hangs  vfs.Rule
		cause  metadata.Cause
		within time.Duration
	}{
		"a flush":                           {vfs.Rule{Op: vfs.OpSyncFS}, metadata.SlowDisk, 34 * time.Second},
		"the metadata beside quick flushes": {vfs.Rule{Op: vfs.OpSync, Path: "__cluster_metadata"}, metadata.StaleMetadata, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withSickNodes(t, func(t *testing.T, r *replicaSet) {
				thaw := make(chan struct{})
				defer close(thaw)
				tc.hangs.Hook = func(vfs.Event) { <-thaw }
				r.world(3).workingSince.Store(new(time.Now()))
				r.world(3).faults.Add(tc.hangs)
				r.connect(2).create("other", 1)
				if took := r.offerUntil(3, demotedFor(tc.cause)); took > tc.within {
					t.Errorf("the demotion took %v of the bubble's time", took)
				}
			})
		})
	}
}

func TestSlowDiskIsNamedWithoutAComparison(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		named := func() bool {
			r.offer()
			return strings.Contains(fmt.Sprint(r.nodes[1].warnings()), "the disk of broker 1 is slow")
		}
		for _, id := range allThree {
			r.world(id).faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: 2 * time.Second, Count: 1})
		}
		for range 200 {
			if named() {
				t.Fatal("one slow flush is named")
			}
		}
		for _, id := range allThree {
			r.world(id).faults.Add(slowFlushes)
		}
		r.await("the warning", named)
		for _, id := range allThree {
			r.world(id).faults.Clear()
		}
		r.await("its end", func() bool { return !named() })
	})
}

// Only the partition of broker 3 gets records, so nothing but a probe shows that the other disks hang, too.
func TestIdleDisksAreProbedBeforeABusyOneIsBlamed(t *testing.T) {
	t.Parallel()
	for _, shared := range []bool{true, false} {
		withSickNodes(t, func(t *testing.T, r *replicaSet) {
			r.place("alone", 3)
			r.world(3).faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: 8 * time.Second, Count: 1})
			for _, id := range []int32{1, 2} {
				if shared {
					r.world(id).faults.Add(vfs.Rule{Op: vfs.OpSync, Path: probeFile, Delay: 8 * time.Second, Count: 1})
				}
			}
			ask[*kmsg.ProduceResponse](r.connect(3), 9, produceOf("alone", 0, 1, batch(nil, "a")))
			time.Sleep(7 * time.Second)
			if got := r.sickness(3); got.Demoted == shared {
				t.Errorf("with shared storage %t it is %+v", shared, got)
			}
			time.Sleep(10 * time.Second)
			if r.hasFile(1, probeFile) {
				t.Error("the file of a probe is left")
			}
		})
	}
}

func TestHealthNamesEachOfSeveralStalledDisks(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		thaw := make(chan struct{})
		for _, id := range []int32{1, 2} {
			r.world(id).faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Hook: func(vfs.Event) { <-thaw }})
		}
		r.offer()
		r.await("two verdicts", func() bool {
			return r.sickness(1).Cause == metadata.StalledDisk && r.sickness(2).Cause == metadata.StalledDisk
		})
		r.wantHealthNames(3, "the disk of broker 1 does not respond; it is fenced")
		r.wantHealthNames(3, "the disk of broker 2 does not respond; it is fenced")
		close(thaw)
		r.awaitISR(1, 2, 3)
		r.await("the end of both", func() bool { return r.sickness(1).Cause+r.sickness(2).Cause == metadata.Healthy })
	})
}

func TestDemotedBrokerServesThePartitionsThatNeedIt(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.place("alone", 3)
		r.place("pair", 3, 1)
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.awaitISR(1, 2)
		r.connect(3).mustProduce("alone", 0, "a")
		r.connect(1).mustProduce("pair", 0, "a")
		r.stop(2)
		r.awaitISR(1, 3)
		r.start(2)
		r.awaitISR(1, 2)

		r.connect(1).mustCreate("new", 6)
		for p := range r.image().TopicByName("new").Partitions() {
			if p.Leader == 3 {
				t.Errorf("it leads the new partition %+v", p)
			}
		}
	})
}

func TestDemotionLeavesASecondCopy(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.place("pair", 2, 3)
		pair := func() *metadata.Partition { return r.image().TopicByName("pair").Partition(0) }
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.awaitISR(1, 2)
		if len(pair().ISR) != 2 {
			t.Fatalf("the pair is %+v", pair())
		}
		r.kill(2)
		r.await("the demoted broker to lead", func() bool { return pair().Leader == 3 })
		r.await("its return to an ISR of one", func() bool {
			r.offer()
			return slices.Contains(r.state().ISR, 3)
		})
		if !r.sickness(3).Demoted {
			t.Error("it has returned only after its demotion")
		}
	}, "min.insync.replicas=1")
}

func TestBrokerThatIsSickNowTakesThePlaceOfOneThatHasRecovered(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.awaitISR(1, 2)
		r.world(3).faults.Clear()
		r.world(1).faults.Add(slowFlushes)
		r.offerUntil(1, demotedFor(metadata.SlowDisk))
		if got := r.sickness(3); got != (metadata.Sickness{Cause: metadata.SlowDisk}) {
			t.Errorf("broker 3 is %+v; want it within its hold, and not demoted", got)
		}
		r.awaitISR(2, 3)
	})
}

func TestDemotedLeaderHandsOverAlsoIfTheISRNeedsIt(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		r.stop(3)
		r.awaitISR(1, 2)
		r.world(1).faults.Add(slowFlushes)
		r.offerUntil(1, demotedFor(metadata.SlowDisk))
		r.await("another leader", func() bool { return r.state().Leader == 2 })
		r.awaitISR(1, 2)
	})
}

func TestWithoutDemotionsHealthStillNamesTheBroker(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		r.world(3).faults.Add(slowFlushes)
		r.offerUntil(3, demotedFor(metadata.SlowDisk))
		r.configure(kmsg.ConfigResourceTypeBroker, "", "ottla.demotion.enable", "false")
		r.offerUntil(3, metadata.Sickness{Cause: metadata.SlowDisk})
		r.awaitISR(1, 2, 3)
		r.wantHealthNames(1, "broker 3 is far slower than the other brokers' disks, or does not respond; it is not demoted")
	})
}

func TestBrokenLinksCostOnlyTheBrokerThatHasThem(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		cuts   [][2]string
		blamed int32
		isr    []int32
	}{
		"the leader reaches no follower": {[][2]string{{"n1", "n2"}, {"n1", "n3"}}, 1, []int32{2, 3}},
		"the leader hears no follower":   {[][2]string{{"n2", "n1"}, {"n3", "n1"}}, 1, []int32{2, 3}},
		"one follower is not heard":      {[][2]string{{"n2", "n1"}}, 2, []int32{1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			withSickNodes(t, func(t *testing.T, r *replicaSet) {
				for _, cut := range tc.cuts {
					r.net.Cut(cut[0], cut[1])
				}
				if took := r.offerUntil(tc.blamed, demotedFor(metadata.Unreachable)); took > 4*time.Second {
					t.Errorf("the demotion took %v of the bubble's time", took)
				}
				r.awaitISR(tc.isr...)
				r.write("beside")
				r.wantHealthNames(3, fmt.Sprintf("records do not pass between broker %d and", tc.blamed))
				r.net.HealAll()
				r.offerUntil(tc.blamed, metadata.Sickness{})
				r.awaitISR(1, 2, 3)
			})
		})
	}
}

func TestLeaderDoesNotHandOverToDeadFollowers(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.powerOff(2, 3)
		r.wantAllHealthy(25 * time.Second)
		if r.state().Leader != 1 {
			t.Errorf("the partition is %+v", r.state())
		}
	}, "broker.session.timeout.ms=18000")
}

func TestBrokerThatLosesItsSessionTwiceIsKeptOut(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		for _, want := range []metadata.Sickness{{}, demotedFor(metadata.Flapping)} {
			r.net.Isolate("n3")
			r.await("its fencing", func() bool { return r.image().Broker(3).Fenced })
			r.net.HealAll()
			r.await("its return", func() bool { return !r.image().Broker(3).Fenced })
			time.Sleep(5 * time.Second)
			if r.sickness(3) != want || slices.Contains(r.state().ISR, 3) == want.Demoted {
				t.Fatalf("it is %+v, want %+v; the ISR is %v", r.sickness(3), want, r.state().ISR)
			}
		}
		r.wantHealthNames(1, "broker 3 stands still or loses its session")
		r.agree(1, 2, 3)
	})
}

// wantSendsAway checks a broker that still believes that it leads t.
func (r *replicaSet) wantSendsAway(id int32, waiting *client) {
	r.Helper()
	r.await("a node that is not ready", func() bool {
		err := r.nodes[id].Ready()
		return err != nil && strings.Contains(err.Error(), "behind the metadata") && r.nodes[id].staleness() >= api.Stale
	})
	if _, err := waiting.try(&kmsg.ApiVersionsRequest{}); err == nil {
		r.Error("an old connection is open")
	}
	if resp, err := r.connect(id).try(&kmsg.MetadataRequest{Version: 9}); err == nil {
		r.Errorf("it tells %+v", resp)
	}
	brokers := ask[*kmsg.MetadataResponse](r.connect(id), 9, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).Brokers
	if len(brokers) != 2 || brokers[0].NodeID == id || brokers[1].NodeID == id {
		r.Errorf("it lists %+v", brokers)
	}
	got := ask[*kmsg.ProduceResponse](r.connect(id), 10, produceOf("t", 0, 1, batch(nil, "lost"))).Topics[0].Partitions[0]
	wantCode(r, "a write", got.ErrorCode, protocol.NotLeaderOrFollower)
	if got.CurrentLeader.LeaderID >= 0 {
		r.Errorf("it names the leader %d", got.CurrentLeader.LeaderID)
	}
}

func TestBrokerBehindTheMetadataIsNotElectedAndSendsClientsAway(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		waiting, thaw := r.connect(1), make(chan struct{})
		r.world(1).faults.Add(vfs.Rule{Op: vfs.OpSync, Path: "__cluster_metadata", Hook: func(vfs.Event) { <-thaw }})
		wantCode(r, "a change", int16(r.connect(2).create("other", 1)), protocol.None)
		r.await("the demotion", func() bool { return r.sickness(1) == demotedFor(metadata.StaleMetadata) })
		r.awaitISR(2, 3)
		r.wantSendsAway(1, waiting)
		r.write("beside")
		r.wantHealthNames(2, "broker 1 does not apply the metadata")
		close(thaw)
		r.agree(1, 2, 3)
		r.world(1).must(r.nodes[1].Ready())
	})
}

func TestBrokerWithoutControllerAsksItsPeersWhetherThereIsAQuorum(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		r.powerOff(9)
		time.Sleep(20 * time.Second)
		r.world(1).must(r.nodes[1].Ready())
		r.connect(1).mustProduce("t", 0, "without a quorum")

		r.start(9)
		r.settle()
		r.awaitISR(1, 2, 3)
		leader := r.state().Leader
		waiting := r.connect(leader)
		r.net.Cut(hostOf(leader), "n9")
		r.wantSendsAway(leader, waiting)
		r.net.HealAll()
		r.await("a ready node", func() bool { return r.nodes[leader].Ready() == nil })
	})
}

func TestIsolatedLeaderLetsNoProducerWait(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(t *testing.T, r *replicaSet) {
		r.place("alone", 1)
		waiting, begin := r.connect(1), time.Now()
		for _, other := range []string{"n2", "n3", "n9"} {
			r.net.Cut("n1", other)
		}
		req := produceOf("t", 0, -1, batch(nil, "unacknowledged"))
		req.Version, req.TimeoutMillis = 9, 30_000
		if _, err := waiting.try(req); err == nil || time.Since(begin) > 5*time.Second {
			t.Errorf("a write ended with %v after %v of the bubble's time", err, time.Since(begin))
		}
		c := r.connect(1)
		_, code := c.produce("t", 0, "refused")
		wantCode(t, "the next write", int16(code), protocol.NotLeaderOrFollower)
		c.mustProduce("alone", 0, "a")
		if got, code := c.fetch("t", 0); !slices.Equal(got, r.written) {
			t.Errorf("it serves %q, %v", got, code)
		}
		r.net.HealAll()
		r.await("the end of the isolation", func() bool { return r.nodes[1].staleness() == api.Current })
		r.agree(1, 2, 3)
	})
}

// With acks=1 it would take records that the new leader never gets.
func TestReplacedLeaderRefusesAlsoAtTheMinimumISR(t *testing.T) {
	t.Parallel()
	withSickNodes(t, func(_ *testing.T, r *replicaSet) {
		r.reassign(1, 2)
		r.awaitISR(1, 2)
		waiting := r.connect(1)
		r.net.Cut("n1", "n9")
		r.wantSendsAway(1, waiting)
	})
}

func TestControllerWithASlowDiskHandsOver(t *testing.T) {
	t.Parallel()
	for _, enabled := range []bool{true, false} {
		inCluster(t, func(t *testing.T, c *cluster) {
			slow := c.active()
			c.world(slow).faults.Add(vfs.Rule{Op: vfs.OpSync, Path: "__cluster_metadata", Delay: 600 * time.Millisecond})
			for i := range 5 {
				c.connect(c.others(slow)[0]).create(fmt.Sprint("t", i), 1)
			}
			if handedOver := c.active() != slow; handedOver != enabled {
				t.Errorf("with demotions %t the controller is %d after %d", enabled, c.active(), slow)
			}
		}, fmt.Sprint("ottla.demotion.enable=", enabled))
	}
}

package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/storage"
)

// hastyProducer writes to broker 1 with acks=1, until that broker refuses or goes away.
type hastyProducer struct {
	stopped atomic.Bool
	running sync.WaitGroup
	acked   []string
	// longest is the longest wait for an answer.
	longest time.Duration
}

// slowFollowers makes the brokers 10 ms apart, while clients and the controller are close to each. So the
// leader always has acknowledged records that no follower has.
func (r *replicaSet) slowFollowers() *hastyProducer {
	isBroker := func(host string) bool { return host == "n1" || host == "n2" || host == "n3" }
	r.net.SetLatency(func(from, to string) time.Duration {
		if isBroker(from) && isBroker(to) {
			return 10 * time.Millisecond
		}
		return 100 * time.Microsecond
	})
	p, c := new(hastyProducer), r.connect(1)
	p.running.Go(func() {
		for !p.stopped.Load() {
			value, began := fmt.Sprint(len(p.acked)), time.Now()
			resp, err := c.try(produceOf("t", 0, 1, batch(nil, value)))
			p.longest = max(p.longest, time.Since(began))
			if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
				return
			}
			p.acked = append(p.acked, value)
			time.Sleep(2 * time.Millisecond)
		}
	})
	time.Sleep(105 * time.Millisecond)
	synctest.Wait()
	return p
}

// wantKept waits for a leader, and compares its records with the acknowledged ones.
func (r *replicaSet) wantKept(p *hastyProducer, leader int32) {
	r.Helper()
	r.await(fmt.Sprint("the leader ", leader), func() bool { return r.state().Leader == leader })
	p.stopped.Store(true)
	p.running.Wait()
	r.net.HealAll()
	r.await("a high watermark at the end", func() bool { return r.on(leader).HighWatermark() == r.on(leader).Log().EndOffset() })
	r.letPass(time.Second)
	if got, _ := r.connect(leader).fetch("t", 0); len(p.acked) < 10 || !slices.Equal(got[:min(len(got), len(p.acked))], p.acked) {
		r.Errorf("%d records were acknowledged, and broker %d has %d", len(p.acked), leader, len(got))
	}
}

func (r *replicaSet) electPreferred() protocol.Code {
	req := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 30_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	return protocol.Code(r.nodes[9].controller.ElectLeaders(r.Context(), req).Topics[0].Partitions[0].ErrorCode)
}

func (r *replicaSet) truncations(id int32) []facts.Event {
	return slices.DeleteFunc(r.nodes[id].activity.Events(activity.Topic("t")), func(e facts.Event) bool { return e.Kind != facts.RecordsTruncated })
}

// The times in these tests are the bubble's.
func TestPlannedChangeOfLeaderKeepsAcks1(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replicas []int32
		change   func(*replicaSet)
		set      []string
	}{
		"stop":                  {allThree, func(r *replicaSet) { r.stop(1); r.start(1) }, nil},
		"election":              {allThree, func(r *replicaSet) { r.reassign(2, 1, 3); r.electPreferred() }, nil},
		"periodic election":     {allThree, func(r *replicaSet) { r.reassign(2, 1, 3) }, []string{"leader.imbalance.check.interval.seconds=1"}},
		"removal of the leader": {allThree, func(r *replicaSet) { r.reassign(2, 3) }, nil},
		"move":                  {[]int32{1, 2}, func(r *replicaSet) { r.reassign(2, 3) }, nil},
		"move of a sole one":    {[]int32{1}, func(r *replicaSet) { r.reassign(2) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			onReplicas(t, c.replicas, func(t *testing.T, r *replicaSet) {
				p := r.slowFollowers()
				c.change(r)
				r.wantKept(p, 2)
				if p.longest >= 100*time.Millisecond {
					t.Errorf("a producer has waited for %v", p.longest)
				}
				if events := r.truncations(1); len(events) > 0 {
					t.Errorf("a false alarm: %+v", events)
				}
			}, c.set...)
		})
	}
}

func TestFollowerThatHangsIsNotElected(t *testing.T) {
	t.Parallel()
	hang := func(r *replicaSet) *hastyProducer {
		r.reassign(2, 1, 3)
		p := r.slowFollowers()
		r.net.Stall("n1", "n2")
		r.letPass(20 * time.Millisecond)
		return p
	}
	patient := []string{"replica.lag.time.max.ms=30000", "ottla.demotion.enable=false"}
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		p, began := hang(r), time.Now()
		if code := r.electPreferred(); code != protocol.PreferredLeaderNotAvailable || time.Since(began) > 4*time.Second {
			t.Errorf("%v after %v", code, time.Since(began))
		}
		r.letPass(15 * time.Second)
		if !r.on(1).Promise(storage.Appended{LeaderEpoch: r.state().LeaderEpoch}) {
			t.Error("the leader still yields, although no election has come")
		}
		r.wantKept(p, 1)
	}, patient...)
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		p, began := hang(r), time.Now()
		r.stop(1)
		if time.Since(began) > 7*time.Second {
			t.Errorf("the stop took %v", time.Since(began))
		}
		r.wantKept(p, 3)
	}, patient...)
}

func (r *replicaSet) writeHastily(values ...string) protocol.Code {
	return protocol.Code(ask[*kmsg.ProduceResponse](r.connect(1), 9, produceOf("t", 0, 1, batch(nil, values...))).Topics[0].Partitions[0].ErrorCode)
}

func TestPartitionWaitsForAStoppedLeaderThatIsAheadOfTheELR(t *testing.T) {
	t.Parallel()
	for _, ahead := range []bool{false, true} {
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.write("a")
			r.stop(3)
			r.stop(2)
			if ahead {
				wantCode(t, "acks=1", int16(r.writeHastily("b")), protocol.None)
				r.written = append(r.written, "b")
			}
			r.stop(1)
			r.start(2, 3)
			r.letPass(10 * time.Second)
			if r.state().Leader == metadata.NoLeader != ahead {
				t.Errorf("ahead: %t; %+v", ahead, r.state())
			}
			r.start(1)
			r.agree(1, 2, 3)
		})
	}
}

// The last node of a cluster cannot tell a controller that it is ahead.
func TestStopOfAllNodesOneByOne(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{nil, {"min.insync.replicas=2"}} {
		inCluster(t, func(t *testing.T, c *cluster) {
			r := &replicaSet{cluster: c}
			r.place("t", 1, 2, 3)
			r.write("a")
			r.stop(3)
			r.stop(2)
			r.letPass(time.Second)
			chosen := set != nil
			wantCode(t, "acks=1", int16(r.writeHastily("b")), map[bool]protocol.Code{false: protocol.NotEnoughReplicas}[chosen])
			r.stop(1)
			r.start(2, 3)
			r.write("c")
			r.start(1)
			r.agree(1, 2, 3)
			if events := r.truncations(1); len(events) == 1 != chosen {
				t.Errorf("%v: events %+v", set, events)
			}
		}, set...)
	}
}

// The leader stops last, and is missing when the others start again. They elect a follower that has stopped earlier.
func TestStopOfAllNodesUnderAProducer(t *testing.T) {
	t.Parallel()
	t.Run("the follower's stop ends the quorum", func(t *testing.T) {
		inCluster(t, func(t *testing.T, c *cluster) {
			r := &replicaSet{cluster: c}
			r.place("t", 1, 2, 3)
			r.stop(3)
			p := r.slowFollowers()
			r.stop(2)
			r.letPass(time.Second)
			r.stop(1)
			r.start(2, 3)
			r.wantKept(p, 2)
		})
	})
	t.Run("the quorum has ended before", func(t *testing.T) {
		inCluster(t, func(t *testing.T, c *cluster) {
			r := &replicaSet{cluster: c}
			c.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092", "controller.listener.names=CONTROLLER"}
			r.start(4)
			r.place("t", 1, 4, 2)
			r.stop(2)
			r.stop(3)
			r.letPass(time.Second)
			p := r.slowFollowers()
			r.stop(4)
			r.letPass(time.Minute) // the producer's request times out
			r.stop(1)
			r.start(2, 3, 4)
			r.wantKept(p, 4)
		})
	})
}

func TestLossOfAcks1InACrashIsAnEvent(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*replicaSet){
		"killed":   func(r *replicaSet) { r.kill(1); r.awaitISR(2, 3); r.net.HealAll(); r.start(1) },
		"isolated": func(r *replicaSet) { r.awaitISR(2, 3); r.net.HealAll() },
	} {
		t.Run(name, func(t *testing.T) {
			onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
				r.write("a")
				for _, other := range []string{"n2", "n3", "n9"} {
					r.net.Cut("n1", other)
				}
				wantCode(t, "acks=1", int16(r.writeHastily("b", "c")), protocol.None)
				r.letPass(100 * time.Millisecond)
				fault(r)
				r.write("d")
				r.agree(1, 2, 3)
				if events := r.truncations(1); len(events) != 1 || events[0].Records != 2 || events[0].Offsets.To != 1 {
					t.Errorf("events: %+v", events)
				}
			})
		})
	}
}

// The controller may be gone when the leader stops, so it must know before the follower stops.
func TestFollowerThatStopsWithoutAPromisedRecordIsNotEligible(t *testing.T) {
	t.Parallel()
	for latency, eligible := range map[time.Duration]bool{50 * time.Millisecond: true, time.Minute: false} {
		onDefaultReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.write("a")
			r.stop(3)
			r.net.SetLatency(func(from, to string) time.Duration {
				return map[[2]string]time.Duration{{"n1", "n2"}: latency}[[2]string{from, to}]
			})
			wantCode(t, "acks=1", int16(r.writeHastily("b")), protocol.None)
			follower := r.on(2).Log()
			r.stop(2)
			if elr := r.state().ELR; slices.Contains(elr, 2) != eligible || follower.EndOffset() == 2 != eligible {
				t.Errorf("with a latency of %v, the follower has %d records, and the ELR is %v", latency, follower.EndOffset(), elr)
			}
		})
	}
}

// The requests of the whole pause wait in its sockets, and it may read them before it learns of its successor.
func TestLeaderMakesNoPromiseRightAfterAPause(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		promises := func() bool { return r.on(1).Promise(storage.Appended{LeaderEpoch: r.state().LeaderEpoch}) }
		r.write("a")
		r.world(1).paused.Add(int64(time.Minute))
		if promises() {
			t.Error("the leader has not heard from the controller since its pause")
		}
		r.letPass(5 * time.Second)
		if !promises() {
			t.Error("the leader has heard from the controller")
		}
	})
}

package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/record"
	"ottla/internal/txn"
)

// onCompacted runs a test on a compacted t that has the key "erased". Its tombstones stay for a second.
func onCompacted(t *testing.T, replicas []int32, test func(r *replicaSet)) {
	t.Parallel()
	onReplicas(t, replicas, func(_ *testing.T, r *replicaSet) {
		for _, set := range []string{"cleanup.policy=compact", "max.compaction.lag.ms=1000", "delete.retention.ms=1000", "min.insync.replicas=1"} {
			key, value, _ := strings.Cut(set, "=")
			r.configure(kmsg.ConfigResourceTypeTopic, "t", key, value)
		}
		r.put("erased", []byte("secret"))
		r.put("kept", []byte("kept"))
		test(r)
	}, "log.cleaner.backoff.ms=500", "replica.fetch.max.bytes=1000")
}

func (r *replicaSet) put(key string, value []byte) {
	r.Helper()
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), []byte(key), value)
	built, _ := b.Build()
	r.await("an acknowledged write", func() bool {
		leader := r.state().Leader
		return r.nodes[leader] != nil && ask[*kmsg.ProduceResponse](r.connect(leader), 9, produceOf("t", 0, -1, built)).Topics[0].Partitions[0].ErrorCode == 0
	})
}

// letPass advances the time of the bubble.
func (*replicaSet) letPass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// leave stops a broker, and waits for the end of its last fetch. That would keep tombstones in the log.
func (r *replicaSet) leave(id int32) {
	r.stop(id)
	r.letPass(time.Second)
}

// compactOften causes enough passes to remove each tombstone and marker that may go.
func (r *replicaSet) compactOften() {
	for range 6 {
		r.put("filler", []byte("filler"))
		r.letPass(3 * time.Second)
	}
}

// erase lets the running replicas compact the key "erased" and its tombstone away.
func (r *replicaSet) erase() {
	r.Helper()
	r.put("erased", nil)
	r.compactOften()
	r.wantValues(r.state().Leader, "kept", "filler")
}

// wantValues waits until a replica is in sync, and compares its values. A tombstone is "".
func (r *replicaSet) wantValues(id int32, want ...string) {
	r.Helper()
	r.await(fmt.Sprint(id, " in sync"), func() bool { return slices.Contains(r.state().ISR, id) })
	r.letPass(time.Second)
	if got, code := r.connect(id).fetch("t", 0); !slices.Equal(slices.Compact(got), want) {
		r.Fatalf("broker %d has %.20q, %v; want %q", id, got, code, want)
	}
}

func (r *replicaSet) wantRecopies(leader int32, want int) {
	r.Helper()
	if got := strings.Count(r.world(leader).log.String(), "copies the log anew"); got != want {
		r.Fatalf("broker %d had a follower begin again %d times, want %d", leader, got, want)
	}
}

// beginSlowCopy erases the key while broker 2 is away, and returns when that has a part of its new copy.
func (r *replicaSet) beginSlowCopy() (want []string) {
	r.leave(2)
	want = []string{"kept"}
	for i := range 60 {
		want = append(want, fmt.Sprintf("%900d", i))
		r.put(fmt.Sprint(i), []byte(want[i+1]))
	}
	r.put("erased", nil)
	r.compactOften()
	r.configure(kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", "*")
	r.configure(kmsg.ConfigResourceTypeBroker, "1", "leader.replication.throttled.rate", "1000")
	r.start(2)
	r.await("a part of the copy", func() bool { return r.on(2).Log().EndOffset() > 5 })
	return want
}

func TestMissedTombstone(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.leave(2)
		r.erase()
		r.powerOff(1)
		r.start(1, 2)
		r.wantValues(2, "kept", "filler")
	})
}

// No other follower can end the leader's recovery by joining the ISR.
func TestMissedTombstoneAfterAnUncleanElection(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "ottla.durability", "page-cache")
		r.leave(2)
		r.erase()
		r.kill(1)
		r.start(1, 2)
		r.wantValues(2, "kept", "filler")
	})
}

// The damaged replica has the value and its tombstone, and the other one neither.
func TestMissedTombstoneInARepair(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.own[2] = append(r.own[2], "log.cleaner.enable=false")
		r.stop(2)
		r.start(2)
		r.awaitISR(1, 2)
		r.erase()
		r.stop(2)
		r.rot(2, "t-0", "kept")
		r.start(2)
		r.await("the repair", func() bool {
			r.connect(2).fetch("t", 0)
			return r.nodes[2].metrics.Replication.Repairs.Load() == 1
		})
		r.wantValues(2, "kept", "filler")
	})
}

func TestMissedTombstoneInAnOldCopy(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.leave(2)
		r.reassign(1, 3)
		r.erase()
		r.stop(1)
		r.start(2)
		r.reassign(3, 2)
		r.wantValues(2, "kept", "filler")
	})
}

// Broker 3 has never seen the tombstone.
func TestMissedTombstoneUnderALaterCopy(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.leave(2)
		r.erase()
		r.reassign(1, 2, 3)
		r.awaitISR(1, 3)
		r.stop(1)
		r.kill(3)
		r.start(3, 2)
		r.wantValues(2, "kept", "filler")
	})
}

func TestMissedMarker(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.place(txn.Topic, 3)
		r.place(group.Topic, 3)
		r.configure(kmsg.ConfigResourceTypeTopic, txn.Topic, "min.insync.replicas", "1")
		x := r.connectedTransactor()
		x.key = []byte("a")
		x.ok(x.produce("t", "aborted"))
		r.leave(2)
		x.ok(x.end(false))
		x.key = []byte("b")
		x.ok(x.produce("t", "good"))
		x.ok(x.end(true))
		r.compactOften()
		r.start(2)
		r.awaitISR(1, 2)
		r.stop(1)
		r.wantValues(2, "secret", "kept", "good", "filler")
		if p := r.on(2); p.LastStableOffset() != p.HighWatermark() {
			r.Errorf("a transaction is open at %d", p.LastStableOffset())
		}
	})
}

func TestMissedNothingThatWasRemoved(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.erase()
		r.leave(2)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "delete.retention.ms", "86400000")
		r.put("kept", nil)
		r.compactOften()
		r.stop(1)
		r.start(1, 2)
		r.awaitISR(1, 2)
		r.compactOften()
		r.wantValues(2, "", "filler")
		r.wantRecopies(1, 0)
	})
}

// The copy takes far longer than delete.retention.ms, and its broker restarts.
func TestMissedNothingDuringASlowCopy(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		want := r.beginSlowCopy()[1:]
		r.put("kept", nil)
		r.leave(2)
		r.compactOften()
		r.start(2)
		r.awaitISR(1, 2)
		r.compactOften()
		for id := range int32(2) {
			r.wantValues(id+1, append(want, "filler")...)
		}
		r.wantRecopies(1, 1)
	})
}

// Broker 3 has kept no tombstone for the copy.
func TestMissedTombstoneWhenTheLeaderOfACopyDies(t *testing.T) {
	onCompacted(t, allThree, func(r *replicaSet) {
		want := r.beginSlowCopy()[1:]
		r.put("kept", nil)
		r.compactOften()
		r.kill(1)
		r.wantValues(2, append(want, "filler")...)
	})
}

func TestMissedTombstoneOfADamagedLeader(t *testing.T) {
	onCompacted(t, []int32{1, 2}, func(r *replicaSet) {
		r.leave(2)
		r.erase()
		r.stop(1)
		r.rot(1, "t-0", "kept")
		r.start(1)
		r.await("the damage", func() bool {
			r.connect(1).fetch("t", 0)
			_, damaged := r.on(1).Log().FirstDamage()
			return damaged
		})
		r.start(2)
		r.letPass(time.Minute)
		if end, isr := r.on(2).Log().EndOffset(), r.state().ISR; end != 2 || len(isr) != 1 {
			r.Fatalf("the last copy of a record ends at %d, and the ISR is %v", end, isr)
		}
	})
}

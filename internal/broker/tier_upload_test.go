package broker

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
	"ottla/internal/vfs"
)

func TestLeadersThatRollDifferentlyLeaveNoGap(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.create()
		unaligned := 0
		for round := range 4 {
			old := r.leader()
			r.send(15)
			r.awaitEvicted()
			r.kill(old)
			r.send(4)
			r.configure("internal.segment.bytes", fmt.Sprint(1300+400*round)) // old copies them with this size
			r.start(old)
			r.awaitISR(1, 2, 3)
			r.wantAll(0)
			if r.logOn(old).SegmentBase(math.MaxInt64) != r.logOn(r.leader()).SegmentBase(math.MaxInt64) {
				unaligned++
			}
		}
		next := int64(0)
		for _, e := range r.extents() {
			if e.Base != next {
				t.Errorf("an extent begins at %d after %d", e.Base, next)
			}
			next = e.End
		}
		r.awaitSwept()
		if unaligned == 0 {
			t.Error("the replicas always rolled alike")
		}
	})
}

func TestEvictionRestartAndElectionKeepTheLogStart(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(40)
		r.deleteRecords(7)
		r.awaitEvicted()
		r.powerOff(1, 2, 3)
		r.start(1, 2, 3)
		r.awaitISR(1, 2, 3)
		r.wantAll(7)
		r.stop(r.leader())
		r.wantAll(7)
	})
}

func TestNewReplicaCopiesOnlyTheLocalPart(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.configure(evictAll...)
		first := produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: 1}, "once"))
		ask[*kmsg.ProduceResponse](r.to(1), 9, first)
		r.sent = []string{"once"}
		r.send(40)
		r.awaitEvicted()
		r.configure("local.retention.bytes", "-2")
		local := r.logOn(1).LocalStartOffset()
		(&replicaSet{cluster: r.cluster}).reassign(2)
		r.awaitISR(2)
		if got := r.logOn(2).LocalStartOffset(); got != local {
			t.Errorf("the new replica copied from offset %d, want %d", got, local)
		}
		if got := ask[*kmsg.ProduceResponse](r.to(r.leader()), 9, first).Topics[0].Partitions[0]; got.BaseOffset != 0 {
			t.Errorf("the retry of an evicted batch got offset %d", got.BaseOffset)
		}
		r.wantAll(0)
	})
}

func TestStalledUploadIsRepeatedAndShowsAsLag(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.inject(objstore.OpPut, objstore.Fault{Delay: 24 * time.Hour})
		r.create()
		r.send(20)
		time.Sleep(10 * time.Second)
		before := r.nodes[1].tier.Status(r.replicaOn(1))
		r.send(20)
		time.Sleep(10 * time.Second)
		if now := r.nodes[1].tier.Status(r.replicaOn(1)); now.LagBytes <= before.LagBytes || now.LagSegments <= before.LagSegments || now.Lag <= before.Lag || r.logOn(1).HasEvicted() {
			t.Errorf("the lag went from %+v to %+v", before, now)
		}
		r.bucket.SetHook(nil)
		r.awaitEvicted()
		r.wantAll(0)
		if now := r.nodes[1].tier.Status(r.replicaOn(1)); now.LagBytes != 0 || now.Lag != 0 {
			t.Errorf("afterwards: %+v", now)
		}
	})
}

func TestStartAndLocalTrafficDuringAnOutage(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]objstore.Fault{"refused": {Err: errSlowDown}, "hanging": {Delay: 24 * time.Hour}} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 1, func(t *testing.T, r *tierRig) {
				r.create()
				r.send(20)
				r.awaitEvicted()
				r.bucket.SetHook(func(context.Context, objstore.Call) objstore.Fault { return fault })
				r.stop(1)
				begin := time.Now()
				r.start(1)
				r.send(20)
				if got := r.consume(20); len(got) != 20 || time.Since(begin) > time.Second {
					t.Errorf("%d local records after %v of the bubble's time", len(got), time.Since(begin))
				}
				r.await("a named problem", func() bool { return r.hasProblem(1, "uploads fail") })
				r.bucket.SetHook(nil)
				r.awaitEvicted()
				r.wantAll(0)
				r.await("no problem", func() bool { return len(r.nodes[1].tier.Warnings()) == 0 })
			})
		})
	}
}

func TestRecreatedTopicLosesOnlyItsOldObjects(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		old, late := r.head().Prefix(), make(chan func(), 100)
		r.inject(objstore.OpPut, objstore.Fault{Delay: time.Hour, Effect: func(apply func()) { late <- apply }})
		r.send(10)
		arrive := <-late
		r.to(1).delete("t")
		r.bucket.SetHook(nil)
		r.create()
		r.send(20)
		r.await("the end of the old objects", func() bool { return len(r.keys(old)) == 0 })
		arrive()
		r.await("the end of the late object", func() bool { return len(r.keys(old)) == 0 })
		r.awaitEvicted()
		r.awaitSwept()
		r.wantAll(0)
	})
}

// The model knows the size and the time of each batch. Retention may keep less than a segment more.
func TestTieredRetentionFollowsAModel(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		const batchBytes, slack = 168, 6
		r.create("retention.ms", fmt.Sprint(int64(math.MaxInt64)))
		r.configure("local.retention.bytes", "3000") // the tiers overlap
		random, begin, start := rand.New(rand.NewPCG(1, 2)), time.Now(), int64(0)
		for round := range 9 {
			for range 30 {
				r.put("k", strings.Repeat("v", 97), begin.Add(time.Duration(len(r.sent)-1000)*time.Hour).UnixMilli())
			}
			time.Sleep(2 * time.Second)
			keep, end := 20+random.Int64N(30), int64(len(r.sent))
			switch round % 3 {
			case 0:
				keep = end
			case 1:
				r.configure("retention.bytes", fmt.Sprint(keep*batchBytes))
			case 2:
				r.configure("retention.ms", fmt.Sprint((time.Duration(1000-end+keep)*time.Hour + 30*time.Minute).Milliseconds()))
			}
			time.Sleep(3 * time.Second)
			want := max(start, end-keep)
			if start = r.offsetAt(replica.Earliest).Offset; start > want || start <= want-slack {
				t.Fatalf("round %d: the log begins at %d, want %d", round, start, want)
			}
			r.wantAll(start)
			r.configure("retention.bytes", "-1", "retention.ms", fmt.Sprint(int64(math.MaxInt64)))
		}
		r.awaitSwept()
	})
}

func TestUploadsResumeAfterEverythingExpired(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create("retention.ms", "10000")
		r.send(20)
		r.awaitEvicted()
		r.await("an empty log and bucket", func() bool { return r.logOn(1).StartOffset() == 20 && len(r.keys("/data/")) == 0 })
		r.restart(1)
		r.send(20)
		r.awaitEvicted()
		r.wantAll(20)
	})
}

// A follower that has evicted records has no retention of its own.
func TestIdleFollowersLearnTheStartFromLocalRetention(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		time.Sleep(3 * time.Second)
		leader := r.leader()
		r.world(leader).must(r.logOn(leader).IncrementStartOffset(20)) // as the log's retention does
		r.await("the new start", func() bool { return r.logOn(leader%3+1).StartOffset() == 20 })
	})
}

func TestSwitchingTieringOffAndOn(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		end := r.head().End
		r.configure("remote.log.copy.disable", "true", "local.retention.bytes", "-2")
		r.send(20)
		time.Sleep(3 * time.Second)
		if r.head().End != end {
			t.Error("copying went on")
		}
		r.wantAll(0)
		r.configure("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		r.await("an empty bucket", func() bool { return len(r.keys("/data/")) == 0 })
		r.await("the new log start", func() bool { return r.logOn(1).StartOffset() > 0 }) // another task raises it
		r.wantAll(end)
		r.configure(append([]string{"remote.log.copy.disable", "false"}, evictAll...)...)
		r.awaitEvicted()
		r.wantAll(end)
	})
}

// diverge starts a stale replica, which takes a record at its log end before it can read the bucket.
func (r *tierRig) diverge(id int32, end int) {
	r.Helper()
	r.inject(objstore.OpGet, objstore.Fault{Err: errSlowDown})
	r.start(id)
	r.sent = r.sent[:end]
	r.send(1)
	r.bucket.SetHook(nil)
}

// The last extent that the new leader has evicted was uploaded when the log was already longer.
func TestUncleanLeaderKeepsTheBucketUpToItsDivergence(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(append([]string{"unclean.leader.election.enable", "true"}, evictAll...)...)
		r.send(21)
		r.await("an eviction on the follower", func() bool { return r.logOn(2).LocalStartOffset() > 15 })
		r.stop(2)
		r.send(30)
		r.awaitEvicted()
		r.stop(1)
		r.diverge(2, 21)
		r.send(9)
		r.wantAll(0)
		r.awaitEvicted()
		r.start(1)
		r.awaitISR(1, 2)
		r.stop(2)
		r.wantAll(0)
		r.deleteAside()
		r.awaitSwept()
	})
}

// wantState checks that a consumer from the log start gets exactly these keys. It returns the
// number of records.
func (r *tierRig) wantState(want map[string]string) int {
	r.Helper()
	got, records := map[string]string{}, r.consume(0)
	for _, rec := range records {
		if got[string(rec.Key)] = string(rec.Value); rec.Value == nil {
			delete(got, string(rec.Key))
		}
	}
	if !maps.Equal(got, want) {
		r.Fatalf("the topic has %.6v, want %.6v", got, want)
	}
	return len(records)
}

func TestCompactionInTheBucketThroughFailovers(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1, "cleanup.policy", "compact", "internal.segment.bytes", "1100", "delete.retention.ms", "0", "min.cleanable.dirty.ratio", "0.01")
		random, state := rand.New(rand.NewPCG(3, 4)), map[string]string{}
		change := func() {
			for range 30 {
				key := fmt.Sprint(random.IntN(20))
				if state[key] = fmt.Sprintf("%-60d", len(r.sent)); random.IntN(3) == 0 {
					delete(state, key)
				}
				r.put(key, state[key], time.Now().UnixMilli())
			}
		}
		change()
		r.await("a local compaction", func() bool { _, passes := r.logOn(r.leader()).Cleaning(); return passes > 0 })
		r.inject(objstore.OpPut, objstore.Fault{Delay: 200 * time.Millisecond})
		for round := range 5 { // the leader dies in its first copy, then among uploads and swaps
			change()
			old := r.leader()
			puts := func() int64 { return r.nodes[old].tier.Counters().All.Copy.Count }
			if before := puts(); round == 0 {
				r.configure("remote.storage.enable", "true")
				r.await("the first copy", func() bool { return puts() > 0 })
			} else {
				r.await("uploads", func() bool { return puts() > before+int64(2*round) })
			}
			r.kill(old)
			r.start(old)
			r.awaitISR(1, 2, 3)
			r.await("a compaction", func() bool {
				h := r.head()
				return h.Cleaned == h.End && h.End >= r.logOn(r.leader()).SegmentBase(math.MaxInt64)
			})
			r.await("the eviction of what it changed", func() bool { return r.logOn(r.leader()).LocalStartOffset() >= r.head().Floor })
			if n := r.wantState(state); n > 20+16 {
				t.Errorf("%d records for 20 keys and one segment", n)
			}
		}
		r.awaitSwept()
	})
}

// Compaction merges what the new leader has evicted with what it never had.
func TestUncleanLeaderKeepsTheBeginningOfAMergedExtent(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(append([]string{"unclean.leader.election.enable", "true", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01"}, evictAll...)...)
		r.put("early", "kept", time.Now().UnixMilli())
		r.send(9)
		r.await("an eviction on the follower", r.logOn(2).HasEvicted)
		r.send(1)
		r.stop(2)
		r.send(20)
		r.await("one extent", func() bool { h := r.head(); return len(h.Refs) == 1 && h.End > 20 })
		r.stop(1)
		r.diverge(2, 11)
		r.wantState(map[string]string{"early": "kept", "k": r.sent[11]})
	}, "ottla.bucket.extent.bytes=100000")
}

func TestTwoClustersWithOneIDAndPrefix(t *testing.T) {
	t.Parallel()
	const id = "ottla.cluster.id=MkU3OEVBNTcwNTJENDM2Qg"
	withTiering(t, 1, func(t *testing.T, a *tierRig) {
		b := newTierRig(t, a.mem, 1, id)
		b.start(1)
		for _, r := range []*tierRig{a, b} {
			r.create()
			r.send(20)
			r.awaitEvicted()
		}
		gone := b.head().Prefix()
		b.to(1).delete("t")
		b.await("the end of the deleted topic", func() bool { return len(b.keys(gone)) == 0 })
		time.Sleep(10 * time.Second)
		a.wantAll(0)
	}, id)
}

func TestCopyOfAClusterDeletesNothing(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, a *tierRig) {
		a.create()
		a.send(20)
		a.awaitEvicted()
		b := newTierRig(t, a.mem, 1)
		b.setDisk(1, a.world(1).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1}))
		b.start(1)
		b.to(1).delete("t")
		a.send(20)
		time.Sleep(20 * time.Second)
		a.wantAll(0)
		if !b.hasProblem(1, "another cluster") || !a.hasProblem(1, "another cluster") {
			t.Errorf("problems: %q and %q", a.nodes[1].tier.Warnings(), b.nodes[1].tier.Warnings())
		}
		b.kill(1)
		for _, key := range a.keys("/owners/") {
			a.mem.Remove(key)
		}
		a.deleteRecords(30)
		a.await("the new start", func() bool { return a.head().Start == 30 })
		a.awaitSwept()
	})
}

func TestFollowerWithAnotherStoreEvictsNothing(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(evictAll...)
		r.awaitCheck()
		r.world(2).bucket = objstore.NewMem()
		r.restart(2)
		r.send(20)
		r.awaitAdvice("Give all brokers the same ottla.bucket.url")
		elapse(10 * time.Second)
		if r.logOn(2).HasEvicted() {
			t.Error("it evicted records that it cannot read")
		}
	})
}

func TestTieringQuotas(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.alter(kmsg.ConfigResourceTypeBroker, "", "remote.log.manager.copy.max.bytes.per.second", "1000", "remote.log.manager.fetch.max.bytes.per.second", "1000")
		r.create()
		r.send(61)
		for _, tenKB := range []func(){r.awaitEvicted, func() { r.wantAll(0) }} {
			begin := time.Now()
			tenKB()
			if time.Since(begin) < 9*time.Second || time.Since(begin) > 13*time.Second {
				t.Errorf("10 KB took %v of the bubble's time", time.Since(begin))
			}
		}
	})
}

func TestBucketIsUnusedUntilATopicIsTiered(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		requests := func() (n int) {
			for _, op := range []objstore.Op{objstore.OpPut, objstore.OpGet, objstore.OpList, objstore.OpDelete} {
				n += r.bucket.Count(op)
			}
			return n
		}
		r.to(1).mustCreate("t", 1)
		r.send(20)
		time.Sleep(5 * time.Second)
		if requests() > 0 || r.image().TopicByName(metadata.TierTopic) != nil {
			t.Errorf("%d requests, or a catalog", requests())
		}
		r.configure(evictAll...)
		r.blockCheck()
		var atStart []int
		for _, batches := range []int{40, 540} {
			r.send(batches)
			r.awaitEvicted()
			elapse(10 * time.Second) // the last upload, and the look at the marker that follows it
			before := requests()
			elapse(10 * time.Second)
			if requests() != before {
				t.Errorf("%d requests while idle", requests()-before)
			}
			r.restart(1)
			time.Sleep(5 * time.Second)
			synctest.Wait()
			atStart = append(atStart, requests()-before)
		}
		if h := r.head(); atStart[1] > 2*atStart[0] || len(h.Refs) > 12 || !slices.ContainsFunc(h.Refs, func(ref extent.Ref) bool { return ref.Level > 3 }) {
			t.Errorf("with ten times the history: %v requests at the start, %d references in memory", atStart, len(h.Refs))
		}
	}, "ottla.bucket.sweep.interval.ms=86400000")
}

// Otherwise a follower whose disk fills up while it copies could never catch up.
func TestFollowerEvictsWhileItIsBehindTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure("internal.segment.bytes", "1100", "follower.replication.throttled.replicas", "*")
		r.send(20)
		r.stop(2)
		r.send(40)
		r.configure("remote.storage.enable", "true")
		r.await("the uploads", func() bool { return r.head().End > 50 })
		r.alter(kmsg.ConfigResourceTypeBroker, "", "follower.replication.throttled.rate", "1")
		r.own[2] = append(r.own[2], "log.local.retention.bytes=1", "replica.fetch.max.bytes=200")
		r.start(2)
		r.await("an eviction on the follower", r.logOn(2).HasEvicted)
		if end := r.logOn(2).EndOffset(); end > 30 {
			t.Errorf("it had copied up to offset %d by then", end)
		}
	})
}

// Each full leader hands over, and is in sync again at once. That must not go on for ever, or no
// upload would end.
func TestFullDisksDrainIntoASlowBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.inject(objstore.OpPut, objstore.Fault{Delay: 3 * time.Second})
		r.to(1).mustCreate("t", 1, "remote.storage.enable", "true", "min.insync.replicas", "2")
		r.head()
		const room, recordBytes = 1 << 20, 50_000
		for _, id := range allThree {
			u, _ := r.world(id).mem.Usage("/")
			r.world(id).mem.SetCapacity(int64(u.Total-u.Free) + room)
		}
		for n := range int32(3 * room / recordBytes) {
			r.sent = append(r.sent, fmt.Sprintf("%-*d", recordBytes, n))
			req := produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: 1, BaseSequence: n}, r.sent[n]))
			r.await("space", func() bool {
				time.Sleep(50 * time.Millisecond)
				return ask[*kmsg.ProduceResponse](r.to(r.leader()), 9, req).Topics[0].Partitions[0].ErrorCode == 0
			})
		}
		r.wantAll(0)
		if epoch := r.replicaOn(r.leader()).LeaderEpoch(); epoch == 0 || epoch > 15 {
			t.Errorf("%d changes of the leader", epoch)
		}
	}, "ottla.disk.reserve.bytes=100000", "ottla.bucket.extent.bytes=1000000")
}

func TestCompactionsOfManyPartitionsFollowEachOther(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		const partitions = 10
		r.inject(objstore.OpGet, objstore.Fault{Delay: 10 * time.Millisecond})
		r.to(1).mustCreate("t", partitions, append([]string{"cleanup.policy", "compact"}, evictAll...)...)
		for i := range int32(3 * partitions) {
			r.to(1).mustProduce("t", i%partitions, strings.Repeat("v", 600))
		}
		time.Sleep(time.Minute)
		for p := range r.nodes[1].replicas.All() {
			if h, ok := r.nodes[1].tier.Head(p); ok && h.Cleaned == 0 {
				t.Errorf("partition %d is not compacted after two intervals", h.Partition)
			}
		}
	}, "remote.log.manager.task.interval.ms=30000")
}

func TestFollowerOnASmallerDiskAsksForUploads(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure("remote.storage.enable", "true", "min.insync.replicas", "2")
		u, _ := r.world(2).mem.Usage("/")
		r.world(2).mem.SetCapacity(int64(u.Total-u.Free) + 1<<20)
		for range 40 {
			r.put("k", strings.Repeat("v", 50_000), time.Now().UnixMilli())
		}
		if r.logOn(1).HasEvicted() || !r.logOn(2).HasEvicted() {
			t.Error("only the follower should have evicted")
		}
	}, "ottla.disk.reserve.bytes=100000", "ottla.bucket.extent.bytes=1000000", "replica.lag.time.max.ms=30000")
}

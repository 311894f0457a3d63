package broker

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// Nothing is written after the last commit, so only the backup itself can cause the last point.
func TestRestoreOntoOtherNumbersOfNodes(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		x := r.transactor()
		r.create()
		r.send(40)
		r.awaitEvicted()
		r.deleteRecords(5)
		x.work(1)
		x.ok(x.end(true))
		x.work(2)
		for _, brokers := range []int32{2, 1} {
			old := r.nodes[1].ClusterID()
			r = r.rebuild(brokers, backupEachSecond...)
			if r.nodes[1].ClusterID() == old || r.logOn(1).LocalStartOffset() < 36 {
				t.Fatalf("cluster %s has the records from %d on its disk", r.nodes[1].ClusterID(), r.logOn(1).LocalStartOffset())
			}
			r.awaitISR([]int32{1, 2}[:brokers]...)
			r.send(10)
			r.wantAll(5)
			x.leader = r.leaderOf
			if code := x.end(true); code == protocol.None {
				t.Fatal("the producer of the old cluster has committed")
			}
			x.wantDone("1")
		}
		x.initialize()
		x.work(3)
		x.ok(x.end(true))
		x.wantDone("13")
	})
}

func TestRestoredVotersJoinAndAnEmptyNodeLeadsNothing(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 3)
		for p := range int32(3) {
			r.to(1).mustProduce("t", p, fmt.Sprint(p))
		}
		n := r.plan(r.awaitPoint(), 1)
		n.set = append(n.set, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093")
		n.own[1], n.own[2] = []string{"log.dirs=/a,/b", "metadata.log.dir=/m"}, []string{"log.dirs=/a,/b", "metadata.log.dir=/b"}
		n.world(2).bucket = n.bucket
		_, err := restore.NewPlan(n.configOf(2), n.plan.Point, nil, n.plan.Seed)
		wantErrorWith(t, err, "--plan")
		n.plan, err = restore.NewPlan(n.configOf(1), n.plan.Point, nil, n.plan.Seed)
		n.world(1).must(err)
		n.run()
		n.world(3).bucket = n.bucket
		n.start(3)
		n.await("three voters", func() bool { return n.nodes[1].quorum.NumVoters() == 3 })
		if p := n.image().TopicByName("t").Partition(2); p.Leader != metadata.NoLeader {
			t.Fatalf("an empty node leads: %+v", p)
		}
		n.stop(3)
		n.setDisk(3, vfs.NewMem())
		n.world(3).must(n.restore(3))
		n.start(3)
		for p := range int32(3) {
			if got, code := n.to(p+1).fetch("t", p); !slices.Equal(got, []string{fmt.Sprint(p)}) {
				t.Errorf("partition %d: %v, %v", p, got, code)
			}
		}
	})
}

// Transactions follow each other without a pause, so points meet them in every state (O5).
func TestEveryPointHasWholeTransactions(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		x := r.transactor()
		r.awaitPoint()
		before, committed := len(r.points()), ""
		r.net.SetLatency(func(string, string) time.Duration { return 3 * time.Millisecond })
		var next int64
		transact := func(commit bool) {
			x.work(next)
			x.ok(x.end(commit))
			if commit {
				committed += fmt.Sprint(next)
			}
			next++
			if next > 200 {
				t.Fatal("the transactions keep points from being made")
			}
		}
		// The second point after a commit has begun after it. So each round has a point of its own.
		rounds := race.Less(5, 2)
		for range rounds {
			transact(true)
			for want := len(r.points()) + 2; len(r.points()) < want; {
				transact(next%4 != 1)
			}
		}
		r.awaitPoint()
		r.powerOff(r.running()...)
		seen := map[string]bool{}
		for _, name := range r.points()[before:] {
			n := r.plan(name, 1).run()
			done := n.to(1).transactor().done()
			if seen[done] = true; !strings.HasPrefix(committed, done) {
				t.Errorf("point %s has the transactions %s of %s", name, done, committed)
			}
			n.kill(1)
		}
		if !seen[committed] || len(seen) < rounds {
			t.Errorf("the points have %v", seen)
		}
	}, "ottla.backup.interval.ms=170")
}

func TestRestoreKeepsOldRecordsAndOffsetsUntilResumed(t *testing.T) {
	t.Parallel()
	set := append([]string{"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000"}, smallShares...)
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create("retention.ms", "60000")
		r.send(10)
		r.awaitEvicted()
		r.to(1).findCoordinator("plain")
		r.to(1).commit("plain", "t", 7)
		r.alter(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest")
		m := r.world(1).joinShare(r.nodes[1])
		r.await("shared records", func() bool { return m.acquire(1) != "" })
		wantCode(t, "acknowledge", int16(m.acknowledge("0-0:accept")), protocol.None)
		name := r.awaitPoint()
		r.powerOff(1)
		elapse(time.Hour)

		r = r.plan(name, 1, set...).run()
		elapse(5 * time.Second)
		r.wantAll(0)
		m, acquired := r.world(1).joinShare(r.nodes[1]), ""
		r.await("shared records", func() bool { acquired = m.acquire(1); return acquired != "" })
		if got := r.to(1).committed("plain", "t"); got != 7 || !strings.HasPrefix(acquired, "1-") {
			t.Fatalf("the group is at %d, and the share group gets %s", got, acquired)
		}
		r.alter(kmsg.ConfigResourceTypeBroker, "", config.RetentionPaused, "false")
		r.await("the expiry", func() bool { return r.logOn(1).StartOffset() == 10 && r.to(1).committed("plain", "t") == -1 })
	}, set...)
}

func TestRestoreContinuesAfterACrashAtAnyIO(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(9)
		r.awaitEvicted()
		r.to(1).mustCreate("a", 1, "internal.segment.bytes", "200")
		r.to(1).mustCreate("b", 1)
		x := r.to(1).transactor()
		x.initialize()
		x.work(1)
		x.ok(x.end(true))
		x.work(2)
		first := r.plan(r.awaitPoint(), 1, "log.dirs=/a,/b")
		r.powerOff(1)
		var mu sync.Mutex
		var disks []crash
		var buckets []*objstore.Mem
		w := first.world(1)
		w.faults.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(e vfs.Event) {
			mu.Lock()
			defer mu.Unlock()
			i := len(disks)
			disks = append(disks, crash{point: i, op: e, mem: w.mem.CrashClone(vfs.CrashOptions{Seed: uint64(i), KeepProbability: float64(i%3) / 2})})
			buckets = append(buckets, first.mem.Clone())
		}})
		w.must(first.restore(1))
		wantErrorWith(t, first.restore(1), "is complete")
		for _, c := range sample(disks) {
			if c.point%5 != 0 && os.Getenv("OTTLA_TEST") == "" {
				continue
			}
			n := &restoration{newTierRig(t, buckets[c.point], 1, "log.dirs=/a,/b"), first.source, first.plan}
			n.sent = r.sent
			n.setDisk(1, c.mem)
			dirs := datadir.Survey(c.mem, []string{"/a", "/b"})
			if err := datadir.CheckDirs(dirs, 1, "", "/a"); err != nil || dirs[0].Meta == nil {
				if err := n.restore(1); err != nil {
					t.Fatalf("after a crash at %v: %v", c.op, err)
				}
			}
			n.start(1)
			n.wantAll(0)
			n.to(1).transactor().wantDone("1")
			n.kill(1)
			clear(n.worlds) // a failure shows only its own log
		}
	})
}

func TestRestoreNamesEachFaultyObject(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(32)
		r.awaitEvicted()
		r.to(1).mustCreate("u", 1, "internal.segment.bytes", "100")
		r.to(1).mustProduce("u", 0, "closed")
		r.awaitPoint()
		r.to(1).mustProduce("u", 0, "active")
		elapse(2 * time.Second)
		name := r.awaitPoint()
		r.powerOff(1)
		r.wantIntact()
		packs := r.keys("/packs/")
		for _, key := range slices.Concat(r.keys("/data/"), r.keys("/000000-"), packs[len(packs)-1:]) {
			good, _ := r.mem.Bytes(key)
			flipped, named := bytes.Clone(good), strings.SplitN(key, "/", 3)[2]
			flipped[5]++ // in the offset of a batch, which its own checksum omits
			foreign, _ := r.mem.Bytes(r.keys(name.Key())[0])
			for _, bad := range [][]byte{flipped, good[:len(good)/2], foreign, nil} {
				r.mem.Set(key, bad)
				if bad == nil {
					r.mem.Remove(key)
					named, _, _ = strings.Cut(named, "/000000-")
				}
				n := r.plan(name, 1)
				wantErrorWith(t, n.restore(1), named)
				if v := r.verify(); len(v.Problems) != 1 || !strings.Contains(v.Problems[0], named) || v.Newest == name.String() {
					t.Fatalf("with a faulty %s: %+v", key, v)
				}
				if files := n.world(1).files(); !strings.Contains(key, "/points/") { // it has begun to write
					wantErrorWith(t, n.tryStart(1), "only partly restored")
					if !maps.Equal(files, n.world(1).files()) {
						t.Fatal("the refused start has changed the folder")
					}
				}
				clear(n.worlds)
			}
			r.mem.Set(key, good)
		}
	})
}

func TestVerifyWithoutPoints(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(40)
		r.awaitEvicted()
		extents := r.extents()
		if v := r.verify(); len(v.Problems) > 0 || v.Objects != len(r.keys("/data/")) {
			t.Fatalf("%+v", v)
		}
		want := func(problem string) {
			t.Helper()
			if v := r.verify(); len(v.Problems) != 1 || !strings.Contains(v.Problems[0], problem) {
				t.Fatalf("%+v, want %q", v, problem)
			}
		}
		key := r.keys(extents[1].Name.String())[0]
		good, _ := r.mem.Bytes(key)
		r.mem.Set(key, append([]byte{1}, good[1:]...))
		want(extents[1].Name.String() + " is damaged")
		r.mem.Remove(key)
		want(fmt.Sprintf("offsets %d to %d of t-0", extents[1].Base, extents[1].End-1))
	})
}

func TestRestoreOutlastsBrokenTransfers(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create(untiered...)
		r.send(40)
		elapse(2 * time.Second)
		n := r.plan(r.awaitPoint(), 1)
		var reads atomic.Int64
		roots, _ := point.Roots(t.Context(), r.mem)
		n.source = objstore.Prefixed(objstore.NewFaulty(r.mem, func(_ context.Context, call objstore.Call) (f objstore.Fault) {
			if strings.Contains(call.Key, "/data/") && reads.Add(1)%8 == 0 {
				f.Body = func(b []byte) ([]byte, error) { return b[:1], errSlowDown }
			}
			return f
		}), roots[0])
		n.run().wantAll(0)
	})
}

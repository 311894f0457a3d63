package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/testkit/race"
)

const (
	shortBackup = "ottla.backup.retention.ms=6000"
	dailySweep  = "ottla.bucket.sweep.interval.ms=86400000"
)

// The node dies right after a commit, and nothing is written again.
func TestIdleClusterGetsItsLastPointAndThenMakesNoRequests(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.awaitPoint()
		r.send(20)
		r.restart(1)
		elapse(30 * time.Second)
		before, offset := r.requests(), r.image().Offset
		elapse(30 * time.Second)
		if s := r.nodes[1].backup.Status(); r.requests() != before || r.image().Offset != offset || s.Age > time.Second || s.Problem != "" {
			t.Errorf("idle: %d requests, %d records of metadata, %+v", r.requests()-before, r.image().Offset-offset, s)
		}
		r.rebuild(1).wantAll(0)
	}, shortBackup, dailySweep)
}

func TestPointOfManyPartitionsCostsFewRequests(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", int32(race.Less(600, 60)))
		elapse(4 * time.Second)
		for range 2 {
			puts := r.bucket.Count(objstore.OpPut)
			r.awaitPoint()
			for p := range r.image().TopicByName("t").Partitions() {
				r.to(p.Leader).mustProduce("t", p.ID, "v")
			}
			r.awaitPoint()
			if got := r.bucket.Count(objstore.OpPut) - puts; got != 3+1 {
				t.Errorf("%d PUTs, want a pack for each broker and the point", got)
			}
		}
		n, source := r.plan(r.awaitPoint(), 1), objstore.NewFaulty(r.mem, nil)
		roots, _ := point.Roots(t.Context(), r.mem)
		n.source = objstore.Prefixed(source, roots[0])
		if got, _ := n.run().to(1).fetch("t", 59); len(got) != 2 || source.Count(objstore.OpGet) > 30 {
			t.Errorf("restored %v with %d GETs", got, source.Count(objstore.OpGet))
		}
	}, "default.replication.factor=1", dailySweep)
}

// An extent has 64 KiB here, so a MiB stands for a GiB.
func TestBusyTopicNeedsFewPacksAndItsBacklogNone(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		write := func(kib int) {
			for range kib / 16 {
				r.put("k", strings.Repeat("v", 16<<10), time.Now().UnixMilli())
			}
		}
		r.awaitPoint()
		puts := r.faultOn("/p", objstore.Fault{})
		for range 4 {
			write(256)
			r.awaitPoint()
		}
		if puts.Load() > 20 {
			t.Errorf("%d packs and points", puts.Load())
		}
		puts = r.faultOn("/packs/", objstore.Fault{})
		write(2100)
		r.awaitPoint()
		if puts.Load() > 0 {
			t.Errorf("%d packs for a backlog", puts.Load())
		}
		r.rebuild(1).wantAll(0)
	}, "ottla.bucket.extent.bytes=65536")
}

func TestRequestsAtAStartDoNotGrowWithThePoints(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.to(1).mustCreate("t", 1)
		r.blockCheck()
		var costs []int
		for _, points := range []int{4, 80} {
			for range points {
				r.send(1)
				r.awaitPoint()
			}
			before := r.requests()
			r.restart(1)
			elapse(5 * time.Second)
			costs = append(costs, r.requests()-before)
		}
		if costs[1] > costs[0]+20 { // it reads the last series, which has a few points
			t.Errorf("requests: %v", costs)
		}
	}, dailySweep, "ottla.backup.retention.ms=12000")
}

func TestOutageShowsOnAllBrokersAndHoldsNoCleanerBack(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, r *tierRig) {
		r.create(append(untiered, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01")...)
		r.send(1)
		r.awaitPoint()
		r.faultOn("", objstore.Fault{Err: errSlowDown})
		r.send(30)
		r.await("a compaction", func() bool { _, passes := r.logOn(r.leader()).Cleaning(); return passes > 0 })
		for id := int32(1); id <= 3; id++ {
			if s := r.nodes[id].backup.Status(); s.Age < 6*time.Second || s.Problem == "" {
				t.Errorf("broker %d: %+v", id, s)
			}
		}
		r.bucket.SetHook(nil)
		r.rebuild(1).wantState(map[string]string{"k": r.sent[30]})
	}, "ottla.backup.interval.ms=300")
}

// A point may lose neither the value that a later record replaces, nor the tombstone of one that it has.
func TestPointsOfACompactedTopic(t *testing.T) {
	t.Parallel()
	for _, tiered := range []string{"false", "true"} {
		withBackup(t, 1, func(_ *testing.T, r *tierRig) {
			r.create("remote.storage.enable", tiered, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "delete.retention.ms", "1")
			state, want := map[string]string{}, map[point.Name]map[string]string{}
			churn := func() {
				r.send(7)
				state["k"] = r.sent[len(r.sent)-1]
			}
			for round := range 4 {
				if round == 2 { // the tombstone comes and goes unseen
					r.faultOn("", objstore.Fault{Err: errSlowDown})
				}
				r.put(fmt.Sprint(round), "v", time.Now().UnixMilli())
				r.put(fmt.Sprint(round-1), "", time.Now().UnixMilli())
				state[fmt.Sprint(round)] = "v"
				delete(state, fmt.Sprint(round-1))
				for i := 0; round == 2 && i < 5; i++ {
					churn()
					elapse(2 * time.Second)
				}
				churn()
				r.faultOn("/data/", objstore.Fault{Delay: 500 * time.Millisecond})
				want[r.awaitPoint()] = maps.Clone(state)
			}
			elapse(6 * time.Second)
			r.powerOff(1)
			for name, state := range want {
				n := r.plan(name, 1).run()
				n.wantState(state)
				n.kill(1)
			}
		}, "ottla.backup.interval.ms=100")
	}
}

func TestPointAfterAnUncleanElectionHasOnlyTheNewHistory(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(_ *testing.T, r *tierRig) {
		r.awaitPoint()
		others := r.others(r.image().TopicByName(metadata.TierTopic).Partition(0).Leader)
		r.place("t", others[0], others[1])
		r.configure("unclean.leader.election.enable", "true")
		r.send(2)
		r.stop(others[1])
		r.send(2)
		old := r.plan(r.awaitPoint(), 1)
		r.faultOn("", objstore.Fault{Err: errSlowDown})
		r.stop(others[0])
		r.start(others[1])
		r.sent = r.sent[:2]
		r.send(3)
		r.bucket.SetHook(nil)
		r.rebuild(1).wantAll(0)
		old.run().wantAll(0)
	})
}

func TestPointsExpireAndStayExpired(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		name, early := r.awaitPoint(), r.mem.Clone()
		r.to(1).delete("t")
		deleted := time.Now()
		r.await("the erasure of the topic", func() bool {
			elapse(500 * time.Millisecond)
			r.wantIntact()
			return len(r.keys("/data/"))+len(r.keys("/packs/")) == 0
		})
		if time.Since(deleted) < 6*time.Second {
			t.Errorf("erased after %v", time.Since(deleted))
		}
		for _, o := range early.Objects("") {
			if content, _ := early.Bytes(o.Key); strings.Contains(o.Key, name.Series.String()) {
				r.mem.Set(o.Key, content) // a delayed upload
			}
		}
		if slices.Contains(r.points(), name) {
			t.Error("an expired point is listed again")
		}
		r.await("the end of the delayed uploads", func() bool { return len(r.keys(name.Series.String())) == 0 })
	}, shortBackup)
}

func TestFirstPointThatArrivesAfterItsWriterDiedIsWhole(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		r.awaitEvicted()
		delayed := make(chan func(), 100)
		r.faultOn("/points/", objstore.Fault{Err: errSlowDown, Effect: func(apply func()) { delayed <- apply }})
		r.set = append(r.set, backupEachSecond...)
		r.restart(1)
		arrive := <-delayed
		r.deleteRecords(20)
		elapse(time.Second)
		r.restart(1)
		elapse(10 * time.Second)
		arrive()
		r.plan(r.points()[0], 1).run().wantAll(0)
	})
}

func TestSwitchingBackupOffKeepsTheLastPointUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(20)
		wantErrorWith(t, r.command(health.DeletePoints), "backup is on")
		r.restart(1)
		last, sent := r.awaitPoint(), slices.Clone(r.sent)
		r.set = append(r.set, "ottla.backup.enable=false")
		r.restart(1)
		r.awaitAdvice("'ottla bucket delete --points --execute'")
		r.send(30)
		r.awaitEvicted()
		later := r.head().Refs[len(r.head().Refs)-1].Name
		r.deleteRecords(50)
		r.await("the end of what only the live topic had", func() bool { return len(r.keys(later.String())) == 0 })
		elapse(time.Minute)
		r.wantIntact()
		if len(point.BySeries(r.points())) != 1 {
			t.Errorf("points: %v", r.points())
		}
		n := r.plan(last, 1)
		n.sent = sent
		n.run().wantAll(0)

		r.world(1).must(r.command(health.DeletePoints))
		r.await("an empty bucket", func() bool { return len(r.keys("/data/"))+len(r.keys("/packs/"))+len(r.points()) == 0 })
		r.awaitNoAdvice()
		r.set = append(r.set, backupEachSecond...)
		r.restart(1)
		r.send(3)
		r.rebuild(1).wantAll(50)
	}, shortBackup)
}

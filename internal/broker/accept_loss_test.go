package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const acceptLoss = "ottla.repair.accept.loss=true"

func (r *replicaSet) awaitValues(id int32, want ...string) {
	r.Helper()
	r.await(fmt.Sprint(want, " on broker ", id), func() bool {
		_, damaged := r.on(id).Log().FirstDamage()
		got, _ := r.connect(id).fetch("t", 0)
		return !damaged && slices.Equal(got, want)
	})
}

func TestOnlyReplicaGivesUpRecordsWhenItIsTold(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(t *testing.T, r *replicaSet) {
		for _, value := range []string{"first", "second", "third"} {
			r.write(value)
		}
		r.stop(1)
		r.rot(1, "t-0", "second")
		r.start(1)
		r.awaitISR(1)
		r.connect(1).fetchOnward("t", 0, 1)
		r.letPass(time.Minute)
		if !r.warns(1, "records_damaged") || r.warns(1, "accepting_loss") {
			t.Fatalf("without the setting: %v", r.nodes[1].findings())
		}
		r.stop(1)
		r.own[1] = append(r.own[1], acceptLoss)
		r.start(1)
		r.await("a repair that no read has asked for", func() bool { return r.nodes[1].metrics.Replication.Repairs.Load() == 1 })
		r.write("fourth")
		r.awaitValues(1, "first", "third", "fourth")
		if end := r.on(1).Log().EndOffset(); end != 4 {
			t.Errorf("the log ends at %d", end)
		}
		if found := fmt.Sprint(r.nodes[1].findings()); !strings.Contains(found, "(t): offsets given up since its start: 1,") || strings.Contains(found, "records_damaged") {
			t.Error(found)
		}
	}, "min.insync.replicas=1")
}

func TestLeaderGivesUpOnlyWhatNoReplicaHas(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		for _, value := range []string{"first", "second", "third", "fourth"} {
			r.write(value)
		}
		r.rot(1, "t-0", "second")
		r.rot(1, "t-0", "third")
		r.rot(2, "t-0", "second")
		for id := range int32(2) {
			r.on(id+1).Log().Recheck(0, 1<<20)
			r.on(id+1).Log().Recheck(1, 1<<20)
		}
		r.awaitValues(1, "first", "third", "fourth")
		r.awaitValues(2, "first", "third", "fourth")
	}, acceptLoss)
}

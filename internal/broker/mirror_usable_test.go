package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/config"
	mirrors "ottla/internal/mirror/link"
)

// loseOutput lets a group work at a, whose output b lacks, and fails over to b and straight back.
func loseOutput(a, b *site, work, workAgain func()) {
	b.command(mirrors.Command{Action: mirrors.Pause})
	a.write("out", "B", "C")
	work()
	b.promote(mirrors.Command{Action: mirrors.Failover})
	x := b.producer() // no position of b becomes usable
	x.initialize()
	x.ok(x.produce("out", "open"))
	b.write("out", "B", "C")
	workAgain()
	a.reverse(b)
	b.kill(b.ids...)
	a.promote(mirrors.Command{Action: mirrors.Failover})
}

func TestFailoverRightAfterAReversalSkipsNoOutput(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.place("out", a.ids...)
		a.write("t", "a", "b", "c")
		a.commit(1, 0)
		b.follow(a.addrs()...)
		b.awaitCommitted(1)
		loseOutput(a, b, func() { a.commit(3, 0) }, func() { b.commit(3, 0) })
		if got := a.committed().Offset; got != 1 {
			t.Errorf("the group is at %d, and its output is known up to 1", got)
		}
	})
}

func TestFailoverRightAfterAReversalSkipsNoJob(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.place("out", a.ids...)
		a.work("nothing")
		a.write("t", "a")
		a.work("0-0×1", "0-0:accept")
		a.write("t", "b", "c")
		b.follow(a.addrs()...)
		b.awaitShare("t-0 start 1 lag 2")
		loseOutput(a, b, func() { a.work("1-2×1", "1-2:accept") }, func() { b.work("1-2×1", "1-2:accept") })
		a.work("1-2×1")
	}, oneShareCoordinator)
}

func TestPromotionOfAnInputWaitsForItsOutput(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.place("out", a.ids...)
		a.write("t", "a", "b")
		a.commit(1, 0)
		b.follow(a.addrs()...)
		b.awaitCommitted(1)
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"out"}})
		a.write("out", "B")
		promote := mirrors.Command{Action: mirrors.Promote, Topics: []string{"t"}, DryRun: true}
		obstacles := func() string {
			r, err := b.try(promote)
			return fmt.Sprint(r.Obstacles, err)
		}
		b.await("no obstacle for a group that has not moved", func() bool { return obstacles() == "[] <nil>" })

		a.commit(2, 0)
		promote.DryRun = false
		if got := obstacles(); !strings.Contains(got, "It waits for topic out, partition 0: it is paused") {
			t.Fatalf("the obstacles are %s", got)
		}
		promote.LaggingOutputs = true
		if p := b.promote(promote); p.OutdatedGroups["g"] == "" || b.committed().Offset != 2 {
			t.Errorf("the group is at %d after %+v", b.committed().Offset, p.Result)
		}
	})
}

func TestReversalSetsBackAGroupThatTheOtherSideNeverSaw(t *testing.T) {
	withSites(t, 1, func(_ *testing.T, a, b *site) {
		a.place("out", a.ids...)
		a.write("t", "a", "b", "c")
		b.follow(a.addrs()...)
		b.awaitCurrent()
		loseOutput(a, b, func() { a.commit(3, 0) }, func() {})
		a.wantCommitted(0)
	})
}

// holdAfterFailover takes the first steps of a reversal. Only a has the last record of "t".
func holdAfterFailover(a, b *site) {
	a.write("t", "a")
	b.follow(a.addrs()...)
	b.fallBehind(a)
	a.write("t", "b")
	b.promote(mirrors.Command{Action: mirrors.Failover})
	a.command(mirrors.Command{Action: mirrors.Hold, Settings: &mirrors.Settings{From: b.addrs()}, Topics: []string{"t"}})
}

func TestReversalSetsBackAGroupThatCommitsWhileItsTopicIsHeld(t *testing.T) {
	withSites(t, 1, func(_ *testing.T, a, b *site) {
		holdAfterFailover(a, b)
		elapse(time.Second)
		a.commit(2, 0)
		a.reverse(b)
		a.wantCommitted(0)
	})
}

func TestReversalWaitsForTheCoordinatorOfAGroup(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		holdAfterFailover(a, b)
		a.commit(2, 0)
		coordinator, _ := a.lead(config.OffsetsTopic)
		host := hostOf(coordinator.static.NodeID)
		for _, id := range b.ids {
			b.world(id).hangsUp.Store(host + ":9092")
			b.net.Reset(hostOf(id), host)
		}
		if _, err := a.reversal(b).Run(t.Context()); !strings.Contains(fmt.Sprint(err), "not all groups are known") {
			t.Errorf("without the coordinator: %v", err)
		}
		for _, id := range b.ids {
			b.world(id).hangsUp.Store("")
		}
		a.reverse(b)
		a.wantCommitted(0)
	})
}

func TestCopiedOffsetsExpireOnlyAfterThoseOfTheSource(t *testing.T) {
	for _, sourceIsLost := range []bool{true, false} {
		t.Run(fmt.Sprint(sourceIsLost), func(t *testing.T) {
			withSites(t, 1, func(_ *testing.T, a, b *site) {
				a.write("t", "a", "b")
				a.commit(1, 0)
				b.follow(a.addrs()...)
				b.awaitCommitted(1)
				elapse(5 * time.Second)
				if !sourceIsLost {
					elapse(2 * time.Minute)
					b.awaitCommitted(-1)
					return
				}
				a.kill(a.ids...)
				elapse(2 * time.Minute)
				b.promote(mirrors.Command{Action: mirrors.Failover})
				elapse(5 * time.Second)
				b.wantCommitted(1)
			}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000")
		})
	}
}

func TestTakeoverNamesWhatWasDeletedOnOneSide(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.place("drill", a.ids...)
		a.place("out", a.ids...)
		a.write("t", "a")
		b.follow(a.addrs()...)
		b.awaitCurrent()
		if _, err := kadm.NewClient(a.admin).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}); err != nil {
			t.Fatal(err)
		}
		b.awaitPlan(mirrors.Promote, "begins at offset 0 here and at 1 in the source")

		a.commit(1, 0)
		b.awaitCommitted(1)
		if _, err := kadm.NewClient(a.admin).DeleteOffsets(t.Context(), "g", kadm.TopicsSet{"t": {0: {}}}); err != nil {
			t.Fatal(err)
		}
		b.awaitPlan(mirrors.Promote, "group g: it has offsets in t that the source lacks")

		b.promote(mirrors.Command{Action: mirrors.Failover, Topics: []string{"drill"}})
		b.at("").delete("drill")
		b.awaitProblem("promoted and then deleted here")

		a.kill(a.ids...)
		b.at("").delete("out")
		b.awaitPlan(mirrors.Failover, "topic out: it was deleted here")
	})
}

func TestPlanOfAFailoverNamesATopicThatIsNotCopied(t *testing.T) {
	withSites(t, 1, func(_ *testing.T, a, b *site) {
		b.follow(a.addrs()...)
		b.awaitCurrent()
		b.place("both", b.ids...)
		a.place("both", a.ids...)
		b.awaitPlan(mirrors.Failover, "topic both: this cluster has a topic of that name already")
	})
}

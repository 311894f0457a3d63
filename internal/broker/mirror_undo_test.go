package broker

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	commands "ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/mirror/advice"
	mirrors "ottla/internal/mirror/link"
)

func (s *site) undo(saveRecords bool) *sites.Reversed {
	s.Helper()
	u := &sites.Undo{Command: mirrors.Command{Name: "m", SaveRecords: saveRecords}, Client: s.admin, Connect: s.newClient, Wait: time.Minute, Timeout: 10 * time.Second}
	out, err := u.Run(s.Context(), func(commands.Warnings) {})
	if err != nil || !out.Done {
		s.Fatalf("undo: %v, %+v", err, out)
	}
	return out
}

func (s *site) copiedBytes() (sum int64) {
	for _, id := range s.ids {
		copied, _ := s.nodes[id].mirrors.Copied("m")
		sum += copied
	}
	return sum
}

func TestUndoTakesBackTheAbortOfAFailover(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		a.write("t", "before")
		x := a.producer()
		x.timeout = 10 * time.Minute
		x.initialize()
		x.ok(x.produce("t", "open"))
		b.followCuts(a, 0)
		b.awaitCut()
		b.openCut()
		b.commit(3, 0)
		x.ok(x.end(true))
		a.write("t", "after")
		a.commit(1, 0)
		if saved := b.undo(false).Saved; len(saved) > 0 {
			t.Errorf("saved: %+v", saved[0])
		}
		b.awaitCopy(a, "t")
		b.awaitCommitted(1)
		if copied, size := b.copiedBytes(), len(a.bytesOf("t")); copied != int64(size) {
			t.Errorf("%d bytes were copied for a log of %d", copied, size)
		}
		b.awaitCut()
		a.kill(a.ids...)
		b.restartAll()
		b.openCut()
		b.awaitValues("t", "before", "open", "after")
	})
}

func (s *site) awaitStep(code advice.Code, onSource bool) {
	s.Helper()
	s.await("the step "+string(code), func() bool {
		step := advice.Next(s.status())
		return step.Code == code && step.Commands[0].OnSource == onSource
	})
}

func TestBothSitesAgreeOnAnAbandonedReversal(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.write("t", "both")
		b.follow(a.addrs()...)
		b.awaitCopy(a, "t")
		b.promote(mirrors.Command{Action: mirrors.Failover})
		a.command(mirrors.Command{Action: mirrors.Hold, Topics: []string{"t"}, Settings: &mirrors.Settings{From: b.addrs()}, Home: true, Reversals: 1})
		a.awaitStep(advice.Reverse, false)
		b.awaitStep(advice.Reverse, true)
		if _, err := b.try(mirrors.Command{Action: mirrors.Undo}); err == nil {
			t.Error("an undo leaves no site writable")
		}
		a.promote(mirrors.Command{Action: mirrors.Failover})
		a.awaitStep(advice.DeleteMirror, false)
		b.awaitStep(advice.DeleteMirror, true)
		a.command(mirrors.Command{Action: mirrors.Delete})
		b.awaitStep(advice.Undo, false)
		b.undo(false)
		b.awaitCurrent()
	})
}

func TestNoCutComesFromAnotherCluster(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		b.followCuts(a, 0)
		b.awaitCut()
		a.kill(a.ids...)
		lost := time.Now()
		newSite(t, b, a.ids)
		b.await("the refusal", func() bool { return strings.Contains(b.status().Sync.CutHeldBy, "another cluster answers") })
		if at := b.status().Sync.CutAt; at.After(lost) {
			t.Errorf("the source was lost at %v, and the cut is from %v", lost, at)
		}
	})
}

func TestOldCutFailsHealth(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		fails := func(node int32) bool {
			r, _ := commands.CheckHealth(t.Context(), b.admin, node)
			return slices.ContainsFunc(r.Problems, func(f health.Finding) bool {
				return f.Code == health.MirrorCutOld && strings.Contains(f.Detail, "topic t")
			})
		}
		b.followCuts(a, 0)
		b.awaitCut()
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"t"}})
		a.write("t", "missing")
		b.await("a problem", func() bool { return fails(health.AnyNode) })
		if fails(b.ids[0]) {
			t.Error("the old cut forbids the restart of a node")
		}
		b.command(mirrors.Command{Action: mirrors.Resume})
		b.await("no problem", func() bool { return !fails(health.AnyNode) })
	})
}

func TestProducersOfADelayTargetAreSeenInTheOldSource(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.at("").mustCreate("later", 1, config.DelayTarget, "t")
		a.settle()
		b.follow(a.addrs()...)
		b.awaitCurrent()
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.write("t", "only a test")
		elapse(time.Second) // a record of the same millisecond would count as one from before the promotion
		a.delay("due", 70_000)
		producers := func() []string { return b.status().Sync.Sites.Source.Producers }
		b.await("the producer of the delay topic", func() bool { return slices.Equal(producers(), []string{"later"}) })

		elapse(time.Minute)
		a.awaitValues("t", "due")
		elapse(10 * time.Second)
		if len(producers()) > 0 {
			t.Errorf("a delivery counts as a producer of %v", producers())
		}
		a.write("t", "old site")
		b.await("the producer of the target", func() bool { return slices.Equal(producers(), []string{"t"}) })
		if step := advice.Next(b.status()); step.Code != advice.Undo {
			t.Errorf("the step is %+v", step)
		}
	})
}

func TestReversalWaitsWhileADelayTargetGrowsInASourceWithoutFacts(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.at("").mustCreate("later", 1, config.DelayTarget, "t")
		a.settle()
		synctest.Wait()
		a.nodes[11].handler.Activity = nil // as Apache Kafka
		b.follow(a.addrs()...)
		b.awaitCurrent()
		b.promote(mirrors.Command{Action: mirrors.Failover})
		b.write("t", "only a test")
		elapse(time.Minute) // the mirror has seen the ends before they grow
		a.delay("waiting", 600_000)
		a.write("t", "old site")
		b.await("an obstacle to the reversal", func() bool { return strings.Contains(advice.ReversalObstacle(b.status()), "producers of later, t") })
	})
}

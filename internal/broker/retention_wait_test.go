package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
)

func TestShorterRetentionWaits(t *testing.T) {
	t.Parallel()
	for _, shorter := range []string{"log.retention.hours=72", "log.retention.ms=720", "log.retention.bytes=0"} {
		withTiering(t, 1, func(_ *testing.T, r *tierRig) {
			restart := func(set ...string) {
				r.own[1] = append([]string{"log.retention.hours=-1"}, set...)
				r.restart(1)
			}
			restart()
			r.place("t", 1)
			r.put("k", "old", 1)
			r.alter(ofBroker, "", config.RetentionConfirm, "1")
			for range 2 {
				restart(shorter)
				r.wantStart(0)
				r.awaitWarning(1, "this one keeps less with "+shorter)
			}
			restart()
			r.awaitNoWarnings()
			restart(shorter)
			r.alter(ofBroker, "", config.RetentionConfirm, "2")
			r.wantStart(1)
			restart(shorter)
			r.awaitNoWarnings()
		})
	}
}

func TestShorterRetentionComesIntoForce(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("log.retention.hours=720")
		w.connect(n).mustCreate("t", 1)
		w.close(n)
		n = w.start("log.retention.hours=72")
		for _, want := range []int64{-1, (72 * time.Hour).Milliseconds()} {
			if got := n.storage.Log("t", 0).Config().RetentionMs; got != want || (len(n.warnings()) > 0) != (want < 0) {
				t.Errorf("retention.ms is %d, want %d; warnings: %v", got, want, n.warnings())
			}
			if want < 0 {
				time.Sleep(shorterRetentionWait)
				synctest.Wait()
			}
		}
	})
}

func TestBrokerKeepsAsMuchAsItsPeers(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		shorten := func(id int32) {
			c.stop(id)
			c.own[id] = append(c.own[id], "log.retention.hours=72")
			c.start(id)
		}
		c.place("t", 3, 1, 2)
		(&tierRig{cluster: c, conns: map[*Node]*client{}}).put("k", "old", time.Now().Add(-100*time.Hour).UnixMilli())
		shorten(3)
		c.connect(1).alter(ofBroker, "", config.RetentionConfirm, "1")
		c.wantStart(0)
		c.awaitWarning(3, "broker 1 has log.retention.hours=168, and this one log.retention.hours=72")
		shorten(1)
		c.wantStart(0)
		shorten(2)
		c.await("the end of the pause", func() bool { return c.nodes[3].storage.Log("t", 0).StartOffset() == 1 })
	}, oftenExpiring...)
}

func TestHeldTopicDeletesNothing(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.nodes[1].HoldTopics([]string{"t"})
		r.place("t", 1)
		r.place("other", 1)
		r.wantRetention(1, "other", (7 * 24 * time.Hour).Milliseconds())
		r.put("k", "old", 1)
		r.wantStart(0)
		r.configure("retention.bytes", "0")
		r.wantStart(0)
		r.nodes[1].HoldTopics(nil)
		r.wantStart(1)
	})
}

package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/health"
)

func (c *cluster) wantRetention(id int32, topic string, want int64) {
	c.Helper()
	if got := c.nodes[id].storage.Log(topic, 0).Config().RetentionMs; got != want {
		c.Errorf("retention.ms of %s is %d on broker %d, want %d", topic, got, id, want)
	}
}

func TestPauseCoversTheTopicsOfTheOtherBroker(t *testing.T) {
	t.Parallel()
	withTiering(t, 2, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		letExpire() // node 1 saves that its peer has agreed, before it loses power
		r.own[2] = append(r.own[2], "log.retention.ms=-1", "offsets.retention.minutes=99999")
		r.restart(2)
		r.stop(2)
		r.restart(1)
		r.put("k", "old", 1)
		r.wantStart(1)
		r.awaitNoWarnings()
		if !r.nodes[1].Config().OffsetsExpire() {
			t.Error("offsets do not expire")
		}

		r.start(2)
		r.place("shared", 1, 2)
		r.place("own", 1)
		(&replicaSet{cluster: r.cluster}).reassign(1, 2)
		r.awaitISR(1, 2)
		r.wantRetention(1, "t", -1)
		r.stop(2)
		r.restart(1)
		r.awaitWarning(1, "pauses retention by time (shared, t): broker 2 has log.retention.ms=-1")
		r.wantRetention(1, "own", 3000)
		r.wantRetention(1, "shared", -1)
		r.alter(ofBroker, "", "log.retention.ms", "3000")
		r.awaitNoWarnings()
		r.wantRetention(1, "shared", 3000)
	}, "log.retention.ms=3000")
}

func TestPauseWithoutAQuorum(t *testing.T) {
	t.Parallel()
	withTiering(t, 2, func(t *testing.T, r *tierRig) {
		r.place("aged", 1)
		r.place("t", 1)
		r.alter(ofTopic, "t", "retention.bytes", "0")
		r.powerOff(2, 9)
		r.awaitWarning(1, "may lack the newest configs")
		r.awaitLog(1, "may lack the newest configs")
		r.connect(1).mustProduce("t", 0, "a")
		r.connect(1).mustProduce("aged", 0, strings.Repeat("a", 900_000))
		r.wantStart(1)
		if start := r.nodes[1].storage.Log("aged", 0).StartOffset(); start != 0 {
			t.Errorf("retention by time has moved the start to %d", start)
		}

		mem := r.world(1).mem
		usage, _ := mem.Usage("/")
		mem.SetCapacity(int64(usage.Total-usage.Free) + 200_000)
		if !slices.ContainsFunc(r.nodes[1].findings(), func(f health.Finding) bool { return f.Code == health.PauseFillsDisk && f.RefusesWrites }) {
			t.Errorf("health does not fail: %v", r.nodes[1].findings())
		}
		elapse(pauseReportInterval)
		r.awaitLog(1, "deletion pauses")
		r.start(2, 9)
		r.await("retention by time", func() bool { return r.nodes[1].storage.Log("aged", 0).StartOffset() == 1 })
		r.awaitNoWarnings()
	}, "log.retention.ms=3000")
}

func TestQuietTopicIsCompacted(t *testing.T) {
	t.Parallel()
	for _, tiered := range []string{"false", "true"} {
		withTiering(t, 2, func(_ *testing.T, r *tierRig) {
			r.place("t", 1, 2)
			r.configure("cleanup.policy", "compact", "max.compaction.lag.ms", "2000", "min.cleanable.dirty.ratio", "1",
				"remote.storage.enable", tiered, "local.retention.ms", "1000")
			r.put("ann", "secret", time.Now().UnixMilli())
			r.put("ann", "", time.Now().UnixMilli())
			for _, id := range []int32{1, 2} {
				r.await("only the tombstone", func() bool { return r.leader() == id && len(r.consume(0)) == 1 })
				r.stop(id)
			}
		})
	}
}

func TestReplacedBrokerDeletesNothing(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.net.Cut("n9", "n3")
		r.await("the end of all deletions", func() bool { _, configsKnown := r.nodes[3].expiry(); return !configsKnown })
		r.net.HealAll()
		r.await("the end of the pause", func() bool { now, configsKnown := r.nodes[3].expiry(); return configsKnown && now > 0 })
	})
}

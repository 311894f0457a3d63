package group

import (
	"testing"
	"time"
)

// quietWorld has a group g whose offset in the topic t is older than the retention of an hour.
func quietWorld(t *testing.T, join func(*offsetWorld)) *offsetWorld {
	w := newOffsetWorld(t, "offsets.retention.minutes=60", "offsets.retention.check.interval.ms=60000")
	w.cfg.ConsumerGroups.Default.SessionTimeout, w.cfg.StreamsGroups.Default.SessionTimeout = 1000*time.Hour, 1000*time.Hour
	w.topic("t", 1)
	w.topic("u", 1)
	w.commit("g", "t", 1)
	join(w)
	w.advance(3 * time.Hour)
	w.want("while a member reads", w.offsets("g"), "t-0=1 ")
	return w
}

func (w *offsetWorld) streamsBeat(epoch int32) {
	(&application{harness: w.harness, input: "t", changelog: "log"}).send(&streamThread{id: "a", process: "p", epoch: epoch})
}

func TestOffsetsOutliveTheLastMemberThatReadsThem(t *testing.T) {
	for name, c := range map[string]struct{ join, leave func(*offsetWorld) }{
		"consumer group": {
			func(w *offsetWorld) { w.beat(joining("a", "t")) },
			func(w *offsetWorld) { w.beat(later("a", epochLeave)) },
		},
		"streams group": {
			func(w *offsetWorld) { w.streamsBeat(epochJoin) },
			func(w *offsetWorld) { w.streamsBeat(epochLeave) },
		},
		"another member stays": {
			func(w *offsetWorld) { w.beat(joining("a", "t")); w.beat(joining("b", "u")) },
			func(w *offsetWorld) { w.beat(later("a", epochLeave)) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := quietWorld(t, c.join)
			c.leave(w)
			w.advance(30 * time.Minute)
			w.reload()
			w.advance(29 * time.Minute)
			w.want("before the retention", w.offsets("g"), "t-0=1 ")
			w.advance(time.Minute)
			w.want("after the retention", w.offsets("g"), "")
		})
	}
}

func TestReadersOfOtherTopicsKeepNoOffsets(t *testing.T) {
	for _, oneStays := range []bool{true, false} {
		w := quietWorld(t, func(w *offsetWorld) { w.beat(joining("a", "t")) })
		if oneStays {
			w.beat(joining("b", "u"))
		}
		w.beat(later("a", epochLeave))
		for range 6 {
			w.want("before the retention", w.offsets("g"), "t-0=1 ")
			w.advance(10 * time.Minute)
			w.beat(joining("c", "u"))
			w.beat(later("c", epochLeave))
		}
		w.want("after the retention", w.offsets("g"), "")
	}
}

// The job commits nothing, and no expiry check sees it run.
func TestShortJobKeepsItsOffsets(t *testing.T) {
	w := quietWorld(t, func(w *offsetWorld) { w.beat(joining("a", "t")) })
	w.beat(later("a", epochLeave))
	for range 6 {
		w.advance(40 * time.Minute)
		w.beat(joining("a", "t"))
		w.beat(later("a", epochLeave))
	}
	w.want("after four hours", w.offsets("g"), "t-0=1 ")
}

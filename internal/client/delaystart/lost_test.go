package delaystart

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/client"
	"ottla/internal/delay/header"
)

func TestOnlyACertainLossCountsAsGone(t *testing.T) {
	now := time.Now().UnixMilli()
	l := lostSearch{search: &search{counts: new(startCounts)}}
	l.copied = copiedTarget{TopicIdentity: &client.TopicIdentity{Configs: map[string]string{"delete.retention.ms": "86400000"}}, compactedMs: now + 1, held: map[int64]uint64{2: 77}}
	for offset := int64(1); offset <= 3; offset++ { // compacted away, in the target, and lost
		c := storedCheckpoint{Checkpoint: new(header.Checkpoint), ms: now + offset}
		c.Last[0] = header.Rank{Ms: now, Offset: offset}
		l.recent = append(l.recent, c)
	}
	l.findGone(0)
	if !slices.Equal(l.counts.gone, []string{"0:3"}) {
		t.Errorf("gone: %q", l.counts.gone)
	}
}

func TestDeliveryIsInDoubtIfCompactionMayHaveRemovedItsKey(t *testing.T) {
	for endCompacted, want := range map[bool]int64{true: 1, false: 0} {
		l := lostSearch{search: &search{counts: new(startCounts), own: new(delayLog), found: &Delivered{Lost: map[int32][]int64{}}}, records: map[int64]*lostRecord{}}
		l.copied = copiedTarget{TopicIdentity: &client.TopicIdentity{Configs: map[string]string{"delete.retention.ms": "86400000"}}, endCompacted: endCompacted}
		for i, age := range []time.Duration{48 * time.Hour, time.Hour} { // a tombstone of the second one would still be there
			l.recent = append(l.recent, storedCheckpoint{ms: time.Now().Add(-age).UnixMilli()})
			l.records[int64(i)] = &lostRecord{checkpoint: i, due: header.Rank{Offset: int64(i)}}
		}
		l.judge(0)
		if !slices.Equal(l.found.Lost[0], []int64{0, 1}) || l.counts.maybeLost != want {
			t.Errorf("end compacted %v: lost %v, in doubt %d", endCompacted, l.found.Lost, l.counts.maybeLost)
		}
	}
}

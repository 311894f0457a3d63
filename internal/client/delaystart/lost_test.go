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

package replica

import (
	"testing"

	"ottla/internal/metadata"
)

// Node 1 leads in epoch 1, and has three records that its high watermark does not cover. Its metadata
// then goes through some states, and it truncates the records for another leader.
func TestFollowerKeepsWhatMayHaveBeenAcknowledged(t *testing.T) {
	unclean := func(epoch int32) *metadata.Partition {
		p := led(other, epoch, other)
		p.Recovering = true
		return p
	}
	first := led(self, 1, self, other)
	for _, row := range []struct {
		name    string
		states  []*metadata.Partition
		compact bool
		keeps   bool
	}{
		{"a failover", []*metadata.Partition{first, led(other, 2, other)}, false, false},
		{"two failovers", []*metadata.Partition{first, led(other, 2, other, third), led(third, 3, third)}, false, false},
		{"an unclean election", []*metadata.Partition{first, unclean(2)}, false, true},
		{"an unclean election, and then a failover", []*metadata.Partition{first, unclean(2), led(third, 3, third)}, false, true},
		{"an unclean election before it was in sync", []*metadata.Partition{unclean(0), first, led(other, 2, other)}, false, false},
		{"a snapshot hides the elections", []*metadata.Partition{first, led(other, 3, other)}, false, true},
		{"the metadata begins with a snapshot", []*metadata.Partition{led(other, 2, other)}, false, true},
		{"an empty leader of a compacted topic", []*metadata.Partition{first, unclean(2)}, true, true},
		{"a compacted log is copied anew after a long absence", []*metadata.Partition{first, led(other, 3, other)}, true, false},
	} {
		p, c := newTestPartition(t, true), topicConfig()
		c.Compact = row.compact
		p.configure(&c)
		if row.compact { // only a log with committed records is discarded
			p.apply(led(self, 0, self), &c)
			mustAppend(t, p, 1)
			mustFlush(t, p)
		}
		p.apply(first, &c)
		mustAppend(t, p, 3)
		m, img := &Manager{options: *p.options}, metadata.Empty()
		for _, state := range row.states {
			next := imageWith(t, state)
			m.Replayed(next, metadata.Diff(img, next))
			img = next
		}
		p.apply(row.states[len(row.states)-1], &c)
		if err := p.Follower().Truncate(EpochEnd{LeaderEpoch: 1}); err != nil || p.Log().EndOffset() != 0 {
			t.Fatalf("%s: the log ends at %d: %v", row.name, p.Log().EndOffset(), err)
		}
		if found := p.options.Repairs.Warnings(self); (len(found) > 0) != row.keeps {
			t.Errorf("%s: the findings are %v", row.name, found)
		}
	}
}

// imageWith returns an image whose topic a has that partition.
func imageWith(t *testing.T, p *metadata.Partition) *metadata.Image {
	t.Helper()
	m := &metadata.PartitionRecord{
		TopicID: topicA, Replicas: p.Replicas, ISR: p.ISR, EligibleLeaderReplicas: p.ELR, LastKnownELR: p.LastKnownELR,
		Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	if p.Recovering {
		m.LeaderRecoveryState = 1
	}
	img, _, err := metadata.Empty().Apply([]metadata.Message{&metadata.TopicRecord{Name: "a", TopicID: topicA}, m}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

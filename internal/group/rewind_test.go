package group

import (
	"testing"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
)

// The leader of epoch 3 has begun at offset 10, and takes records from the time 100 on (G11).
func TestWhichPositionsAreSetBack(t *testing.T) {
	id, p := metadata.UUID{1}, metadata.NewPartitionRecord()
	p.TopicID, p.PartitionID, p.LeaderEpoch, p.PartitionEpoch = id, 0, 3, 3
	p.Leader, p.Replicas, p.ISR, p.Directories = 1, []int32{1}, []int32{1}, make([]metadata.UUID, 1)
	img, _, err := metadata.Empty().Apply([]metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: id}, p}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	target := coordinator.RewindTarget{TopicID: id, LeaderEpoch: 3, End: 10}
	for name, c := range map[string]struct {
		position committed
		target   coordinator.RewindTarget
		want     bool
	}{
		"beyond the end":            {committed{offset: 11, leaderEpoch: 2, topic: id}, target, true},
		"without an epoch":          {committed{offset: 11, leaderEpoch: -1, timestamp: 100}, target, true},
		"at the end":                {committed{offset: 10, leaderEpoch: 2}, target, false},
		"of the new leader":         {committed{offset: 11, leaderEpoch: 3}, target, false},
		"committed later":           {committed{offset: 11, leaderEpoch: -1, timestamp: 101}, target, false},
		"in a deleted topic":        {committed{offset: 11, topic: metadata.UUID{2}}, target, false},
		"a deleted topic's request": {committed{offset: 11}, coordinator.RewindTarget{TopicID: metadata.UUID{2}, LeaderEpoch: 3, End: 10}, false},
		"a former leader's request": {committed{offset: 11}, coordinator.RewindTarget{TopicID: id, LeaderEpoch: 2, End: 10}, false},
	} {
		targets := &coordinator.RewindTargets{Topics: map[string]map[int32]coordinator.RewindTarget{"t": {0: c.target}}, UntilMs: 100}
		if got := beyondTargets(img, targets, "g", map[string]partitions{"t": {0: c.position}}); (len(got) > 0) != c.want || c.want && got[0].To != 10 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

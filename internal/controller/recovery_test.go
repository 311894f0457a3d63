package controller

import (
	"testing"

	"ottla/internal/metadata"
)

// Broker 3 survives with metadata in which it leads, but broker 1 has gone on without it.
func TestRecoveredQuorumComparesTheLogs(t *testing.T) {
	all := []int32{1, 2, 3}
	for _, row := range []struct {
		kind election
		live []int32
		want string
	}{{electOnline, all, "1"}, {electOnline, []int32{1, 3}, "none"}, {electEmpty, []int32{1, 3}, "1 behind"}, {electEmpty, []int32{3}, "3 behind"}} {
		v := withLogEnds(t, row.live, metadata.PartitionRecord{Replicas: all, ISR: all, Leader: 3}, nil, nil)
		r, err := Recover(v.img, 3, []int32{1, 2})
		if err == nil {
			v.img, _, err = metadata.Empty().Apply(r.Records, 100, 2)
		}
		if err != nil || r.Compared != 1 {
			t.Fatal(r, err)
		}
		topic := v.img.TopicByName("t")
		for id, offset := range map[int32]int64{1: 100, 2: 90, 3: 20} {
			v.logEnds[id] = logEnds{{topic.ID, 0}: {LeaderEpoch: topic.Partition(0).LeaderEpoch, Offset: offset}}
		}
		c := v.change(topic, topic.Partition(0))
		c.election = row.kind
		if got := outcomeOf(c); got != row.want {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}

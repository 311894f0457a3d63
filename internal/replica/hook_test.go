package replica

import (
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/vfs"
)

func TestLeadershipEnds(t *testing.T) {
	elect := func(leader int32) metadata.Message {
		change := metadata.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topicA, 0, leader
		return change
	}
	choose := func(value *string) metadata.Message {
		return &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "a", Name: "chosen", Value: value}
	}
	shrink := metadata.NewPartitionChangeRecord()
	shrink.TopicID, shrink.PartitionID, shrink.ISR = topicA, 0, []int32{self}
	for name, c := range map[string]struct {
		change func(*node)
		ends   bool
		begun  int
	}{
		"another ISR":    {func(n *node) { n.mustCommit(shrink) }, false, 1},
		"another leader": {func(n *node) { n.mustCommit(elect(other)) }, true, 1},
		"a new epoch":    {func(n *node) { n.mustCommit(elect(self)) }, true, 2},
		"not selected":   {func(n *node) { n.mustCommit(choose(nil)) }, true, 1},
		"selected again": {func(n *node) { n.mustCommit(choose(nil)); n.mustCommit(choose(new("yes"))) }, true, 2},
		"deleted":        {func(n *node) { n.mustCommit(&metadata.RemoveTopicRecord{TopicID: topicA}) }, true, 1},
		"closed":         {func(n *node) { n.manager.Close() }, true, 1},
		"offline": {func(n *node) {
			n.manager.DirFailed(storage.DirFailure{ID: n.mustServe("a", 0).Log().DirID(), Err: vfs.ErrLocked})
		}, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, vfs.NewMem(), config.PageCache)
			defer n.stop()
			var begun []*Leadership
			n.manager.AddHook(Hook{
				Context: t.Context(),
				Selects: func(img *metadata.Image, topic string) bool {
					_, chosen := img.Config(metadata.ResourceTopic, topic, "chosen")
					return chosen
				},
				Begin: func(l *Leadership) { begun = append(begun, l) },
			})
			n.mustCommit(append(topic("b", topicB, 1), &metadata.TopicRecord{Name: "a", TopicID: topicA},
				partitionRecord(topicA, 0, self, other), partitionRecord(topicA, 1, other, self), choose(new("yes")))...)
			if len(begun) != 1 || begun[0].Partition != n.mustServe("a", 0) {
				t.Fatalf("these have begun: %+v", begun)
			}
			c.change(n)
			if ended := begun[0].Context.Err() != nil; ended != c.ends || len(begun) != c.begun {
				t.Fatalf("ended: %v, and %d have begun", ended, len(begun))
			}
			for _, l := range begun[1:] {
				if l.Context.Err() != nil || l.Epoch != l.Partition.LeaderEpoch() {
					t.Errorf("the next leadership is %+v", l)
				}
			}
		})
	}
}

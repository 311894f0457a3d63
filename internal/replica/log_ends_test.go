package replica

import (
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

func TestReplicaWithoutALeaderTellsItsEndAndItsDir(t *testing.T) {
	n := startNode(t, vfs.NewMem(), config.PageCache)
	defer n.stop()
	n.mustCommit(&metadata.TopicRecord{Name: "a", TopicID: topicA}, partitionRecord(topicA, 0, self, other))
	mustAppend(t, n.mustServe("a", 0), 3)
	change := func(leader int32, dir metadata.UUID) {
		m := metadata.NewPartitionChangeRecord()
		m.TopicID, m.PartitionID, m.Leader, m.Directories = topicA, 0, leader, []metadata.UUID{dir, {}}
		m.ISR, m.EligibleLeaderReplicas = []int32{}, []int32{other}
		n.mustCommit(m)
	}
	if ends := n.manager.LogEnds(10); len(ends) > 0 {
		t.Errorf("with a leader: %v", ends)
	}
	change(metadata.NoLeader, metadata.UUID{0xd})
	if ends := n.manager.LogEnds(10); len(ends) != 1 || ends[0].Offset != 3 || !n.manager.Misplaced() {
		t.Errorf("in an unknown dir: %v, misplaced %t", ends, n.manager.Misplaced())
	}
	change(metadata.NoLeaderChange, n.storage.Dirs()[0].ID)
	if n.manager.Misplaced() {
		t.Error("it is misplaced in its own dir")
	}
}

package replica

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

// withOldCopy returns a node with five records of a partition that has moved away.
func withOldCopy(t *testing.T, committed int64) (*node, OldCopy) {
	n := startNode(t, vfs.NewMem(), config.PageCache)
	n.mustCommit(topic("a", topicA, 1)...)
	mustAppend(t, n.mustServe("a", 0), 5)
	n.stop()
	n = startNode(t, n.fs, config.PageCache)
	t.Cleanup(n.stop)
	n.mustCommit(&metadata.TopicRecord{Name: "a", TopicID: topicA}, partitionRecord(topicA, 0, other, third))
	c := n.manager.OldCopies()[0]
	c.Log.SetHighWatermark(committed)
	return n, c
}

func TestOldCopyIsDeletedOnlyIfTheLeaderHasItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		committed int64
		leaders   EpochEnd
		kept      int
	}{
		"the leader has all":               {5, EpochEnd{0, 9}, 0},
		"it lacks what was not committed":  {3, EpochEnd{0, 3}, 0},
		"it lacks a committed record":      {3, EpochEnd{0, 2}, 1},
		"it does not know the epoch":       {3, EpochEnd{-1, 9}, 1},
		"the high watermark was not saved": {0, EpochEnd{0, 4}, 1},
	} {
		n, old := withOldCopy(t, c.committed)
		if err := n.manager.SettleOldCopy(old, c.leaders); err != nil || n.storage.Log("a", 0) != nil || len(n.storage.Strays()) != c.kept {
			t.Errorf("%s: set aside are %v: %v", name, n.storage.Strays(), err)
		}
	}
}

func TestOldCopyOutlastsAnOutdatedAnswerAndIsUsedAgain(t *testing.T) {
	n, old := withOldCopy(t, 5)
	back := partitionRecord(topicA, 0, other, self)
	back.PartitionEpoch = 1
	n.mustCommit(back)
	if err := n.manager.SettleOldCopy(old, EpochEnd{0, 5}); err != nil || n.mustServe("a", 0).Log() != old.Log || n.storage.Log("a", 0) != old.Log {
		t.Errorf("the copy is gone: %v", err)
	}
	if got := n.manager.Warnings(self); len(got)+len(n.manager.OldCopies()) > 0 {
		t.Errorf("it still counts as old: %v", got)
	}
}

func TestOldCopyIsDeletedWithItsTopic(t *testing.T) {
	n, _ := withOldCopy(t, 5)
	n.mustCommit(&metadata.RemoveTopicRecord{TopicID: topicA})
	if n.storage.Log("a", 0) != nil || len(n.storage.Strays()) > 0 {
		t.Error("it stays")
	}
}

func TestHealthNamesTheFolderOfAnUnknownTopic(t *testing.T) {
	n := startNode(t, vfs.NewMem(), config.PageCache)
	n.mustCommit(topic("a", topicA, 1)...)
	mustAppend(t, n.mustServe("a", 0), 5)
	n.stop()
	n = startNode(t, n.fs, config.PageCache)
	defer n.stop()
	n.mustCommit(topic("b", topicB, 1)...)
	if got := fmt.Sprint(n.manager.Warnings(self)); !strings.Contains(got, "topics that the metadata does not have (a)") || len(n.manager.OldCopies()) > 0 {
		t.Errorf("the warnings are %s", got)
	}
}

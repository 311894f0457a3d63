package replica

import (
	"errors"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// withDamagedMarker returns a log of a committed transaction and one more record. Its
// recovery has found the marker damaged, and had no snapshot of the producers.
func withDamagedMarker(t *testing.T) *storage.Log {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fsys := vfs.NewMem()
	n := startNode(t, fsys, config.PageCache)
	log, err := n.storage.Create(storage.TopicPartition{Topic: "a", TopicID: topicA}, topicConfig(), [16]byte{})
	must(err)
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1}})
	b.Append(someTime, nil, nil)
	records, err := b.Build()
	must(err)
	marker, err := record.EndTxnBatch(record.BuilderOptions{Producer: &record.ProducerInfo{ID: 1, BaseSequence: record.NoSequence}}, someTime, record.EndTxnMarker{Commit: true})
	must(err)
	_, err = log.AppendAsLeader(records, storage.AppendOptions{})
	must(err)
	_, err = log.AppendAsLeader(marker, storage.AppendOptions{Origin: record.Coordinator})
	must(err)
	_, err = log.AppendAsLeader(batch(t, 1), storage.AppendOptions{})
	must(err)
	log.SetHighWatermark(3)
	n.stop()

	segment := "/data/a-0/" + logfile.SegmentName(0, logfile.LogSuffix)
	content, err := vfs.ReadFile(fsys, segment)
	must(err)
	content[len(records)+len(marker)-2]++
	must(vfs.WriteFileAtomic(fsys, segment, content, 0o644))
	must(fsys.Remove("/data/a-0/" + logfile.SegmentName(3, logfile.SnapshotSuffix)))
	n = startNode(t, fsys, config.PageCache)
	t.Cleanup(n.stop)
	return n.storage.Log("a", 0)
}

func TestLastStableOffsetIsNotListedWhileItsMarkerMayBeDamaged(t *testing.T) {
	log := withDamagedMarker(t)
	p, c := newPartition(log.TP(), testOptions(false), log), topicConfig()
	p.apply(led(self, 1, self), &c)
	if got, err := p.ListOffset(Latest, ReadCommitted, NoEpoch); !errors.Is(err, ErrOffsetNotAvailable) {
		t.Errorf("the last stable offset was 3, and is %d: %v", got.Offset, err)
	}
	if got, err := p.ListOffset(Latest, ReadUncommitted, NoEpoch); got.Offset != 3 {
		t.Errorf("the high watermark is %d: %v", got.Offset, err)
	}
}

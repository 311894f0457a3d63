package replica

import (
	"testing"

	"ottla/internal/record"
)

func abortMarker(t *testing.T) record.Batch {
	t.Helper()
	marker, err := record.EndTxnBatch(record.BuilderOptions{Producer: &record.ProducerInfo{ID: 1, BaseSequence: record.NoSequence}}, someTime, record.EndTxnMarker{})
	if err != nil {
		t.Fatal(err)
	}
	return marker
}

func TestPageCacheLeaderCountsAMarkerWhenItIsFlushed(t *testing.T) {
	p := newTestPartition(t, false)
	p.apply(led(self, 1, self), new(topicConfig()))
	mustAppend(t, p, 2)
	if _, err := p.Append(abortMarker(t), AppendOptions{Acks: AcksAll, Origin: record.Coordinator}); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, p, 1)
	wantHW(t, p, 2, "before the flush")
	mustFlush(t, p)
	wantHW(t, p, 4, "after the flush")
	mustAppend(t, p, 1)
	wantHW(t, p, 5, "behind the marker")
}

func TestPageCacheFollowerFlushesAMarkerBeforeItFetches(t *testing.T) {
	p := newTestPartition(t, false)
	p.apply(led(other, 1, self, other), new(topicConfig()))
	f := p.Follower()
	for offset, b := range []record.Batch{batch(t, 1), abortMarker(t), batch(t, 1)} {
		b.SetBaseOffset(int64(offset))
		b.SetLeaderEpoch(1)
		if err := f.Append(b, 0, 0); err != nil {
			t.Fatal(err)
		}
		_, err := f.Position()
		if flushed, want := p.Log().FlushedOffset(), []int64{0, 2, 2}[offset]; flushed != want || err != nil {
			t.Errorf("after offset %d: flushed %d, want %d; %v", offset, flushed, want, err)
		}
	}
}

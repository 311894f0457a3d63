package storage

import (
	"slices"
	"testing"

	"ottla/internal/record"
)

// withProducers is a compacted log in which each of many producers has written the same key.
func withProducers(t *testing.T, producers int64) *cleanTest {
	c := newCleanTest(t, func(o *Options) { o.Default.SegmentBytes = 64 << 20 })
	for id := range producers {
		c.put(record.BuilderOptions{Producer: &record.ProducerInfo{ID: id}}, kv("user", "v"))
	}
	c.commit()
	return c
}

func TestRollAfterARecentSnapshotLetsCompactionGoOn(t *testing.T) {
	c := withProducers(t, 6000)
	c.check(c.m.MoveRecoveryPoints()) // which takes a snapshot inside the segment
	c.put(record.BuilderOptions{}, kv("user", "newest"))
	c.roll()
	c.put(record.BuilderOptions{}, kv("ann", "secret"))
	c.put(record.BuilderOptions{}, kv("ann", ""))
	c.commit()
	c.clean(1)
	if upTo, _ := c.CompactedUpTo(); upTo != 6001 {
		t.Errorf("the log is compacted up to %d, and its closed segment ends at 6001", upTo)
	}
	c.wantSecret(true) // it is in the active segment
	c.close()
}

func TestSegmentsSmallerThanASnapshotAreCompacted(t *testing.T) {
	c := withProducers(t, 100)
	config := c.Config()
	config.MinCleanableRatio = 0
	c.UpdateConfig(config)
	c.roll()
	c.clean(1)
	c.put(record.BuilderOptions{}, kv("ann", "secret"))
	c.put(record.BuilderOptions{}, kv("ann", ""))
	c.roll()
	c.clean(1)
	c.wantSecret(false)
	c.clean(0)
	c.close()
}

// The log has far fewer snapshots than segments, and gets no further append.
func TestRetentionEmptiesAQuietLog(t *testing.T) {
	const producers = 50
	o := manySegments(t, 12, producers)
	end := o.EndOffset()
	o.SetHighWatermark(end)
	config := o.Config()
	config.RetentionBytes = 0
	o.UpdateConfig(config)
	must(o.m.CheckRetention())(t)
	if err := o.m.MoveRecoveryPoints(); err != nil {
		t.Fatal(err)
	}
	o.everyCrash(func() error { _, err := o.m.CheckRetention(); return err }, func(l *Log, what string) {
		if len(l.Producers()) != producers || l.StartOffset() != end || l.EndOffset() != end || len(l.Damaged()) > 0 {
			t.Fatalf("%s: %d producers, offsets %d to %d, damage %v", what, len(l.Producers()), l.StartOffset(), l.EndOffset(), l.Damaged())
		}
	})
	o.wantBases(end)
	o.close()
}

func TestSearchForAbortsSkipsSegmentsWithoutAny(t *testing.T) {
	c := newCleanTest(t, nil)
	c.put(txn(1, 0), kv("k", "aborted"))
	for i := range 20 {
		c.put(record.BuilderOptions{}, kv("k", "v"))
		if i == 10 {
			c.end(1, 0, false)
		}
		c.roll()
		if _, err := c.AbortedTxns(0, 1); err != nil { // which fills the cache
			t.Fatal(err)
		}
	}
	found := must(c.AbortedTxns(0, 1))(t)
	if !slices.Equal(found, []AbortedTxn{{1, 0}}) || !slices.Equal(c.withAborts, []int{10, 20}) {
		t.Errorf("found %v, and visits the segments %v", found, c.withAborts)
	}
	c.close()
}

package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// openToEnd opens some partitions, or all for none, up to their high watermarks.
// If the caller then sets committed, a read waits for the transactions that are open below.
func openToEnd(ctx context.Context, cl *kgo.Client, timeout time.Duration, topic string, partitions []int32) (log *topicLog, scans []*scan, _ error) {
	err := retryWithin(ctx, timeout, func(ctx context.Context) error {
		t, err := topicMetadata(ctx, cl, topic)
		if err == nil {
			log, scans, err = openConfirmed(ctx, cl, t, partitions, false)
		}
		return err
	})
	return log, scans, err
}

// offsetsSince returns, by partition, the first offset with at least a timestamp, or -1.
func (l *topicLog) offsetsSince(ctx context.Context, timeout time.Duration, since time.Time) (offsets map[int32]int64, _ error) {
	err := retryWithin(ctx, timeout, func(ctx context.Context) (err error) {
		offsets, err = l.listOffsets(ctx, cmp.Or(max(since.UnixMilli(), 0), earliestOffset))
		return err
	})
	return offsets, err
}

// readFrom returns the next records and markers of a partition, at most up to its end.
func (l *topicLog) readFrom(ctx context.Context, timeout time.Duration, p *scan, offset int64) (chunk, error) {
	p.next, p.until, l.failures = offset, p.end, 0
	chunks, err := l.fetchSome(ctx, timeout, []*scan{p}, l.fetch)
	if err != nil {
		return chunk{}, err
	}
	c := chunks[0]
	c.after = min(c.after, p.end)
	c.records = slices.DeleteFunc(c.records, func(r *kgo.Record) bool { return r.Offset >= p.end })
	return c, nil
}

// each visits the records and markers of a partition from an offset on. From -1 it visits none.
func (l *topicLog) each(ctx context.Context, timeout time.Duration, p *scan, from int64, visit func(*kgo.Record)) error {
	for next := from; next >= 0 && next < p.end; {
		c, err := l.readFrom(ctx, timeout, p, next)
		if err != nil {
			return err
		}
		for _, r := range c.records {
			visit(r)
		}
		next = c.after
	}
	return nil
}

// recordFinder reads single records of a partition. It keeps its last fetch.
type recordFinder struct {
	log  *topicLog
	scan *scan
	from int64
	last chunk
}

// at returns nil if the partition has no record at an offset.
func (f *recordFinder) at(ctx context.Context, timeout time.Duration, offset int64) (*kgo.Record, error) {
	if offset < f.scan.start || offset >= f.scan.end {
		return nil, nil
	}
	if offset < f.from || offset >= f.last.after {
		c, err := f.log.readFrom(ctx, timeout, f.scan, offset)
		if err != nil {
			return nil, err
		}
		f.from, f.last = offset, c
	}
	i, found := slices.BinarySearchFunc(f.last.records, offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	if !found || f.last.records[i].Attrs.IsControl() {
		return nil, nil
	}
	return cloneRecord(f.last.records[i]), nil
}

package fetch

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Scan is a place in one partition of a Log.
type Scan struct {
	Partition  int32
	Start, End int64
	// Next is where Log.Read goes on.
	Next int64

	served int // the last fetch that began with this partition, or moved it on
	gapAt  *int64
}

// Chunk has all records and markers of a partition from its scan's next offset up to After.
type Chunk struct {
	*Scan
	Records []*kgo.Record
	After   int64
	// Removed means that the log now starts at After.
	Removed       bool
	HighWatermark int64

	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
}

// ReadFrom returns the next records and markers of a partition, at most up to the end of the scan.
func (l *Log) ReadFrom(ctx context.Context, s *Scan, offset int64) (Chunk, error) {
	s.Next = offset
	chunks, err := l.Read(ctx, s)
	if err != nil {
		return Chunk{}, err
	}
	c := chunks[0]
	c.After = min(c.After, s.End)
	c.Records = slices.DeleteFunc(c.Records, func(r *kgo.Record) bool { return r.Offset >= s.End })
	return c, nil
}

// Each visits the records and markers of a partition from an offset on. From -1 it visits none.
func (l *Log) Each(ctx context.Context, s *Scan, from int64, visit func(*kgo.Record)) error {
	for next := from; next >= 0 && next < s.End; {
		c, err := l.ReadFrom(ctx, s, next)
		if err != nil {
			return err
		}
		for _, r := range c.Records {
			visit(r)
		}
		next = c.After
	}
	return nil
}

// skipEmpty moves each scan on until it has records or markers, or is at the high watermark or its end.
// It passes each chunk on the way to visit.
func (l *Log) skipEmpty(ctx context.Context, scans []*Scan, visit func(Chunk) error) error {
	for len(scans) > 0 {
		chunks, err := l.Read(ctx, scans...)
		if err != nil {
			return err
		}
		for _, c := range chunks {
			if err := visit(c); err != nil {
				return err
			}
			if c.Next = c.After; len(c.Records) > 0 || c.After >= c.End || !c.Removed && c.After >= c.HighWatermark {
				scans = slices.DeleteFunc(scans, func(s *Scan) bool { return s == c.Scan })
			}
		}
	}
	return nil
}

// Finder reads single records of a partition. It keeps its last fetch.
type Finder struct {
	Log  *Log
	Scan *Scan

	from int64
	last Chunk
}

// At returns nil if the partition has no record at an offset.
func (f *Finder) At(ctx context.Context, offset int64) (*kgo.Record, error) {
	if offset < f.Scan.Start || offset >= f.Scan.End {
		return nil, nil
	}
	if offset < f.from || offset >= f.last.After {
		c, err := f.Log.ReadFrom(ctx, f.Scan, offset)
		if err != nil {
			return nil, err
		}
		f.from, f.last = offset, c
	}
	i, found := slices.BinarySearchFunc(f.last.Records, offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	if !found || f.last.Records[i].Attrs.IsControl() {
		return nil, nil
	}
	return Clone(f.last.Records[i]), nil
}

// Clone returns a record that does not keep its whole response in memory.
func Clone(r *kgo.Record) *kgo.Record {
	own := *r
	own.Key, own.Value, own.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range own.Headers {
		own.Headers[i].Value = slices.Clone(h.Value)
	}
	return &own
}

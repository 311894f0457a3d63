package tier

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// lookupRetry is the pause of a lookup while head or bucket are not available.
const lookupRetry = 200 * time.Millisecond

// OffsetForTimestamp returns the first record from the offset from on, and below upTo, whose
// timestamp is at least the given one, or the largest for replica.MaxTimestamp.
func (s *Service) OffsetForTimestamp(ctx context.Context, p *replica.Partition, timestamp, from, upTo int64) (storage.TimestampOffset, bool, error) {
	for {
		if err := p.Leads(replica.NoEpoch); err != nil || p.Log().StartOffset() >= upTo {
			return storage.TimestampOffset{}, false, err
		}
		if l, h := s.headOf(p); h != nil {
			q := lookup{reader: reader{l, h}, from: max(from, h.Start), upTo: upTo}
			err := q.run(ctx, timestamp)
			if _, damaged := errors.AsType[*logfile.CorruptError](err); err == nil || damaged {
				return q.record, q.found, err
			}
		}
		if !xsync.Sleep(ctx, lookupRetry) {
			return storage.TimestampOffset{}, false, context.Cause(ctx)
		}
	}
}

// lookup searches pages, extents and blocks by their largest timestamps.
type lookup struct {
	reader
	from, upTo int64
	// least is the lowest timestamp of interest. With largest, each match raises it.
	least   int64
	largest bool
	record  storage.TimestampOffset
	found   bool
}

func (q *lookup) run(ctx context.Context, timestamp int64) (err error) {
	if q.least = timestamp; !slices.ContainsFunc(q.head.Refs, func(r extent.Ref) bool { return q.opens(r.Base, r.End, r.MaxTimestamp) }) {
		return nil // a recent time does not wait for other lookups
	}
	if err := acquire(ctx, q.lookups); err != nil {
		return err
	}
	defer func() { <-q.lookups }()
	if q.largest = timestamp == replica.MaxTimestamp; q.largest {
		err = q.searchRefs(ctx, q.head.Refs)
		timestamp = max(0, q.least-1)
	}
	if q.least, q.largest = timestamp, false; err == nil {
		err = q.searchRefs(ctx, q.head.Refs)
	}
	return q.outcome(ctx, -1, err)
}

// opens tells whether a range of offsets with a largest timestamp must be read.
func (q *lookup) opens(base, end, maxTimestamp int64) bool {
	if q.largest && base >= q.from && end <= q.upTo {
		q.least = max(q.least, maxTimestamp+1, maxTimestamp) // the sum may overflow
		return false
	}
	return !q.found && end > q.from && base < q.upTo && maxTimestamp >= q.least
}

func (q *lookup) searchRefs(ctx context.Context, refs []extent.Ref) (err error) {
	for i := 0; i < len(refs) && err == nil; i++ {
		switch ref := refs[i]; {
		case !q.opens(ref.Base, ref.End, ref.MaxTimestamp):
		case ref.Level == 0:
			err = q.searchExtent(ctx, ref)
		default:
			var inner []extent.Ref
			if inner, err = q.objects(q.head).Page(ctx, ref); err == nil {
				err = q.searchRefs(ctx, inner)
			}
		}
	}
	return err
}

func (q *lookup) searchExtent(ctx context.Context, ref extent.Ref) error {
	objects := q.objects(q.head)
	footer, err := objects.Footer(ctx, ref)
	if err != nil {
		return err
	}
	base := ref.Base
	for _, b := range footer.Blocks {
		if q.opens(base, b.End, b.MaxTimestamp) {
			data, err := objects.Read(ctx, ref.Name, b.Part)
			if err != nil {
				return err
			}
			for _, batch := range extent.Split(data) {
				if err := q.searchBatch(batch); err != nil {
					return err
				}
			}
		}
		base = b.End
	}
	return nil
}

func (q *lookup) searchBatch(b record.Batch) error {
	if b.Count() == 0 || !q.opens(b.BaseOffset(), b.NextOffset(), b.MaxTimestamp()) {
		return nil
	}
	for r, err := range b.Records(q.options.Codecs) {
		if err != nil {
			return err
		}
		if q.opens(r.Offset, r.Offset+1, r.Timestamp) {
			q.record, q.found = storage.TimestampOffset{Offset: r.Offset, Timestamp: r.Timestamp, LeaderEpoch: b.LeaderEpoch()}, true
			break
		}
	}
	return nil
}

package storage

import (
	"sort"

	"ottla/internal/record"
)

// maxSkipped limits the empty batches that one call of SkipEmpty passes.
const maxSkipped = 10_000

// SkipEmpty narrows the range of a consumer's Read. Compaction leaves batches without
// records (see cleanFilter). kafka-go and Platformatic do not get past a response of only
// those, and kafka-go panics at two in a row. So:
//
//  1. The range begins after leading empty batches. The last one below upTo stays, so that
//     a consumer reaches the end.
//  2. It ends with its leader epoch, because the next epoch may begin with an empty batch.
//
// behind is true if the Read will end before upTo, in an older epoch or segment. Waiting
// would not make it larger. Errors are left to the Read.
func (l *Log) SkipEmpty(from, upTo int64) (newFrom, newUpTo int64, behind bool) {
	if !l.config.Load().Compact && !l.wasCleaned() {
		return from, upTo, false
	}
	for skipped := 0; ; skipped++ {
		if at := l.surroundings(from); !at.old {
			return from, upTo, false
		}
		first := l.firstHeader(from, upTo)
		if first == nil {
			return from, upTo, false
		}
		if first.Count() > 0 || first.NextOffset() >= upTo || skipped == maxSkipped {
			at := l.surroundings(first.LastOffset())
			return from, min(upTo, at.epochEnd), min(at.epochEnd, at.segmentEnd) < upTo
		}
		from = first.NextOffset()
	}
}

func (l *Log) wasCleaned() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cleaned > 0
}

// surroundings are the ends of the leader epoch and of the segment of an offset.
type surroundings struct {
	epochEnd, segmentEnd int64
	// old is false in the active segment after the start of the last epoch, where most
	// consumers read.
	old bool
}

func (l *Log) surroundings(offset int64) surroundings {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, _ := l.epochs.latest()
	at := surroundings{l.end, l.end, offset <= last.start || offset < l.active().base}
	e := l.epochs.entries
	if i := sort.Search(len(e), func(i int) bool { return e[i].start > offset }); i < len(e) {
		at.epochEnd = e[i].start
	}
	if i := floor(l.segments, offset) + 1; i < len(l.segments) {
		at.segmentEnd = l.segments[i].base
	}
	return at
}

// firstHeader returns the header of the first batch that Read would return, or nil.
func (l *Log) firstHeader(from, upTo int64) record.Batch {
	slice, err := l.Read(from, upTo, 1, true)
	defer slice.Release()
	if err != nil || slice.Len() == 0 {
		return nil
	}
	header := make(record.Batch, record.HeaderLen)
	if n, _ := slice.ReadAt(header, 0); n < len(header) {
		return nil
	}
	return header
}

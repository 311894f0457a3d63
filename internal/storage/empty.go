package storage

import (
	"sort"

	"ottla/internal/record"
)

// maxSkipped limits the empty batches that one call of SkipEmpty or FirstRecord passes.
const maxSkipped = 10_000

// SkipEmpty narrows the range of a consumer's Read. Compaction leaves batches without records (see
// cleanFilter). kafka-go and Platformatic stop at a response that has only such batches, and kafka-go
// panics at two in a row. So:
//
//  1. The range begins after the batches that have no record from there on. The last batch below upTo
//     stays, so that a consumer reaches the end.
//  2. It ends with its leader epoch, because the next epoch may begin with an empty batch.
//
// behind is true if the Read will end before upTo, in an older epoch or segment. Waiting
// would not make it larger. Errors are left to the Read.
func (l *Log) SkipEmpty(from, upTo int64) (newFrom, newUpTo int64, behind bool) {
	if !l.config.Load().Compact && !l.wasCleaned() {
		return from, upTo, false
	}
	for skipped := 0; skipped > 0 || l.surroundings(from).old; skipped++ {
		next, empty := l.peek(from, upTo)
		if next <= from {
			break
		}
		if !empty || next >= upTo || skipped == maxSkipped {
			at := l.surroundings(next - 1)
			return from, min(upTo, at.epochEnd), min(at.epochEnd, at.segmentEnd) < upTo
		}
		from = next
	}
	return from, upTo, false
}

func (l *Log) wasCleaned() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cleaned > 0
}

// surroundings are the ends of the leader epoch and of the segment of an offset.
type surroundings struct {
	epochEnd, segmentEnd int64
	// old is true for an offset below the active segment, or not above the start of the last epoch.
	// Most consumers read where it is false.
	old bool
}

func (l *Log) surroundings(offset int64) surroundings {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, _ := l.epochs.Latest()
	at := surroundings{l.end, l.upper(floor(l.segments, offset)), offset <= last.Start || offset < l.active().base}
	e := l.epochs.Entries
	if i := sort.Search(len(e), func(i int) bool { return e[i].Start > offset }); i < len(e) {
		at.epochEnd = e[i].Start
	}
	return at
}

// peek looks at the first batch that Read would return. next is the offset after it, 0 if
// there is none. empty means that it has no record at or after from.
func (l *Log) peek(from, upTo int64) (next int64, empty bool) {
	slice, err := l.Read(from, upTo, 1, true)
	defer slice.Release()
	if err != nil || slice.Len() == 0 {
		return 0, false
	}
	b := make(record.Batch, record.HeaderLen)
	if n, _ := slice.ReadAt(b, 0); n < len(b) {
		return 0, false
	}
	if b.Count() == 0 || from <= b.BaseOffset() || b.Count() > b.LastOffsetDelta() {
		return b.NextOffset(), b.Count() == 0
	}
	_, _, found, err := l.firstOf(&slice, from)
	return b.NextOffset(), !found && err == nil
}

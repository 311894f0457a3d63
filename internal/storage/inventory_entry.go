package storage

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"ottla/internal/storage/logfile"
)

// entry returns what the inventory should say of the log. It returns false for a log without a folder.
func (l *Log) entry() (logfile.LogEntry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unmade {
		return logfile.LogEntry{}, false
	}
	e := logfile.LogEntry{TopicID: l.tp.TopicID, Start: l.start, End: l.point, Cleaned: l.cleaned, GapsKnown: !l.gapsUnknown, Scrubbed: l.scrubbed.Load()}
	e.Last = logfile.SegmentID{Base: l.active().base, CRC: int64(l.active().firstCRC)}
	e.Epochs = slices.Clone(logfile.EpochsBetween(l.epochs.Entries, l.start, l.point))
	if s := l.active(); s.size > 0 && s.maxKnown && s.max.Offset < l.point {
		e.Newest = s.max
	}
	if offset, ok := l.firstDamage(); ok {
		e.Damaged = offset + 1
	}
	if len(l.damage) == 0 && !slices.ContainsFunc(l.segments, func(s *segment) bool { return s.unchecked || s.wrongTimes }) {
		e.Segments = l.hashSegments()
	}
	for _, gap := range l.gaps {
		if gap.To > l.start {
			e.Gaps = append(e.Gaps, gap)
		}
	}
	e.Aborts = l.abortSpans()
	if l.cleaned > 0 && !l.cleaning {
		n := floor(l.segments, l.cleaned)
		e.CompactedBelow = l.segments[n].base
		for _, s := range l.segments[min(n, floor(l.segments, l.start)):n] {
			e.CompactedBytes += s.size
		}
	}
	if l.isForeign() { // no segment fits these numbers, so the next start doubts the whole log again
		e.CompactedBelow, e.CompactedBytes = l.end, 0
	}
	return e, true
}

// entry is Log.entry while a crash may leave either the log or its copy. They have the same records,
// but their segments and the epochs without records may differ.
func (f *Future) entry() logfile.LogEntry {
	e, _ := f.source.entry()
	e.Segments, e.Epochs, e.Newest, e.CompactedBelow, e.Last = 0, nil, logfile.TimeEntry{}, 0, logfile.SegmentID{}
	f.copy.mu.Lock()
	defer f.copy.mu.Unlock()
	e.Gaps, e.Aborts = mergeSpans(slices.Concat(e.Gaps, f.copy.gaps)), mergeSpans(slices.Concat(e.Aborts, f.copy.abortSpans()))
	return e
}

// hashSegments returns logfile.LogEntry.Segments. The caller holds mu or owns the log.
func (l *Log) hashSegments() uint64 {
	h := fnv.New64a()
	var buf [4 * 8]byte
	for i, s := range l.segments {
		numbers := [4]int64{s.base}
		if i < len(l.segments)-1 {
			numbers = [4]int64{s.base, s.size, int64(s.times.Count), int64(s.txns.Count)}
		}
		for k, n := range numbers {
			binary.BigEndian.PutUint64(buf[8*k:], uint64(n))
		}
		_, _ = h.Write(buf[:]) // it never fails
	}
	return h.Sum64() | 1
}

// abortSpans returns the offsets of the segments that have aborted transactions, or had them before
// their index was damaged. The caller holds mu.
func (l *Log) abortSpans() (spans []logfile.Span) {
	for i, s := range l.segments {
		undecided := slices.ContainsFunc(l.damage, func(d Damage) bool { return d.Segment == s.base && d.undecided > 0 })
		if f := s.foreignTxns; s.txns.Count == 0 && len(f.instead) == 0 && (!f.expected || f.known) && !undecided {
			continue
		}
		span := logfile.Span{From: s.base, To: l.point}
		if i+1 < len(l.segments) {
			span.To = l.segments[i+1].base
		}
		spans = append(spans, span)
	}
	return mergeSpans(spans)
}

// mergeSpans sorts spans, joins those that touch, and drops the empty ones.
func mergeSpans(spans []logfile.Span) (merged []logfile.Span) {
	slices.SortFunc(spans, func(a, b logfile.Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range spans {
		if last := len(merged) - 1; last >= 0 && s.From <= merged[last].To {
			merged[last].To = max(merged[last].To, s.To)
		} else if s.From < s.To {
			merged = append(merged, s)
		}
	}
	return merged
}

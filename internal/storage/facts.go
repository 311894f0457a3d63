package storage

import (
	"fmt"
	"math"

	"ottla/internal/config"
	"ottla/internal/facts"
)

// maxDeletions limits the segments that Facts describes. Each may cost a read of its time index, once.
const maxDeletions = 16

// segmentView is a copy of the fields of a segment that appends change.
type segmentView struct {
	of                 *segment
	size               int64
	firstMs, createdMs int64
}

// Facts says when retention and compaction will reach the records of the log. It leaves out what it cannot read.
func (l *Log) Facts() facts.Partition {
	c, hw := l.config.Load(), l.HighWatermark()
	p := facts.Partition{Partition: l.tp.Partition, Stable: l.LastStableOffset(hw), End: hw}
	l.mu.Lock()
	p.Start = l.start
	cleaned, failed := max(l.cleaned, l.start), l.uncleanable != nil
	segments := make([]segmentView, len(l.segments))
	for i, s := range l.segments {
		segments[i] = segmentView{s, s.size, s.first, s.createdMs}
		p.Bytes += s.size
	}
	l.mu.Unlock()
	for len(segments) > 1 && segments[1].of.base <= p.Start {
		segments = segments[1:]
	}
	p.Oldest, p.Open = facts.Millis(segments[0].first()), segments[len(segments)-1].asOpen(c)
	if c.Delete && !l.HasEvicted() {
		p.Retention = l.retentionFacts(c, segments)
	}
	if c.Compact {
		p.Compaction = l.compactionFacts(c, &p, segments, cleaned)
		if failed || c.CompactionPaused {
			p.Compaction.Waits = facts.WaitsForOperator
		}
	}
	return p
}

// first returns the timestamp of the first batch, which is negative if there is none.
func (s segmentView) first() int64 {
	switch {
	case s.size == 0:
		return noFirst
	case s.firstMs == unknownFirst:
		return s.of.firstOnDisk()
	}
	return s.firstMs
}

// asOpen follows the rules of Log.due.
func (s segmentView) asOpen(c *config.Topic) facts.OpenSegment {
	open := facts.OpenSegment{Base: s.of.base, Bytes: s.size, MaxBytes: int64(c.SegmentBytes)}
	if s.size == 0 {
		return open
	}
	began, age := s.first(), c.SegmentAge.Milliseconds()
	if began < 0 {
		began = s.createdMs
	}
	if c.Compact && c.MaxCompactionLagMs > 0 {
		age = min(age, c.MaxCompactionLagMs)
	}
	open.Closes = facts.Millis(began + age - s.of.jitterMs)
	return open
}

// retentionFacts follows the rules of Log.expired: a segment goes only after all segments before it.
func (l *Log) retentionFacts(c *config.Topic, segments []segmentView) *facts.Retention {
	r := &facts.Retention{Ms: c.RetentionMs, Bytes: c.RetentionBytes}
	var behind, newest int64
	for _, s := range segments {
		behind += s.size
	}
	step := (len(segments) + maxDeletions - 1) / maxDeletions
	for i, s := range segments {
		if behind -= s.size; i%step != 0 || s.size == 0 {
			continue
		}
		d := facts.Deletion{From: s.of.base, AfterBytes: -1}
		if c.RetentionMs >= 0 {
			newest = max(newest, l.newestMs(s.of))
			d.At = facts.Millis(newest + c.RetentionMs)
		}
		if c.RetentionBytes >= 0 {
			d.AfterBytes = max(0, c.RetentionBytes-behind)
			if i == len(segments)-1 { // only the bytes of later segments count
				d.AfterBytes += min(max(0, int64(c.SegmentBytes)-s.size), math.MaxInt64-d.AfterBytes)
			}
		}
		r.Deletions = append(r.Deletions, d)
	}
	return r
}

// newestMs returns the time from which the age of a segment counts. An unreadable segment counts as new.
func (l *Log) newestMs(s *segment) int64 {
	if largest, err := l.largest(s); err == nil && largest.Timestamp >= 0 {
		return largest.Timestamp
	}
	if modified, ok := l.lastModifiedMs(s); ok {
		return modified
	}
	return l.env.nowMs()
}

// compactionFacts follows the rules of Log.cleanable, for the first segment that is not compacted.
func (l *Log) compactionFacts(c *config.Topic, p *facts.Partition, segments []segmentView, cleaned int64) *facts.Compaction {
	var pass cleanable
	next := 0
	for i, s := range segments[:len(segments)-1] {
		if segments[i+1].of.base <= cleaned {
			pass.clean += s.size
			next++
		} else {
			pass.dirtyBytes += s.size
		}
	}
	f := &facts.Compaction{CleanTo: cleaned, DirtyRatio: pass.ratio(), MinDirtyRatio: c.MinCleanableRatio}
	switch now := l.env.nowMs(); {
	case cleaned >= p.End:
	case pass.dirtyBytes == 0:
		f.Waits = facts.WaitsForSegment
	case p.Stable < min(p.End, segments[next+1].of.base):
		f.Waits = facts.WaitsForTransaction
	case c.MinCompactionLagMs > 0 && l.newestMs(segments[next].of) > now-c.MinCompactionLagMs:
		f.Waits = facts.WaitsForMinLag
	case !pass.due(c.MinCleanableRatio) && segments[next].first() >= now-c.MaxCompactionLagMs:
		f.Waits = facts.WaitsForRatio
	}
	return f
}

// NotifyRetention sets the function that CheckRetention calls for each log whose start it moves. It holds no
// lock of that log meanwhile.
func (m *Manager) NotifyRetention(f func(facts.Event)) { m.onRetention.Store(&f) }

// RetentionEvent describes a move of the log start by retention. newestMs is the largest timestamp in the
// last part that it has deleted.
func (l *Log) RetentionEvent(from, to, newestMs int64, byTime bool) facts.Event {
	c := l.config.Load()
	e := facts.Event{
		Kind: facts.RetentionBySize, Detail: fmt.Sprintf("retention.bytes is %d", c.RetentionBytes),
		Offsets: facts.Offsets{Topic: l.tp.Topic, Partition: l.tp.Partition, From: from, To: to}, Newest: facts.Millis(newestMs),
	}
	if byTime {
		e.Kind, e.Detail = facts.RetentionByTime, fmt.Sprintf("retention.ms is %d", c.RetentionMs)
	}
	return e
}

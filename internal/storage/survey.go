package storage

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
)

// surveyInterval is the time between two attempts to survey the logs that still need it.
const surveyInterval = time.Second

// surveyAll surveys each log once after a start, so that damage is found and repaired before anybody
// reads it. A log of another program waits for its config, which tells whether it may have gaps.
func (m *Manager) surveyAll() {
	logs := m.list(nil)
	for len(logs) > 0 && m.sleep(surveyInterval, nil) {
		logs = slices.DeleteFunc(logs, func(l *Log) bool {
			l.mu.Lock()
			waits := l.gapsUnknown && !l.configured && l.closed == nil
			l.mu.Unlock()
			if !waits {
				_ = l.survey() // retention and compaction try again, and report the error
			}
			return !waits
		})
	}
}

// survey checks the closed segments that the inventory did not know at the start. Each must reach the
// next one, and its time index must end with its newest batch. That usually takes a few small reads for
// each segment. Retention and compaction call survey first, because they would delete records on
// the word of those files. The caller holds no lock.
func (l *Log) survey() error {
	l.mu.Lock()
	segments, needed := l.segments, l.unsurveyed
	l.mu.Unlock()
	if !needed {
		return nil
	}
	for i, s := range segments {
		if l.dir.manager.stopping() {
			return logfile.ErrClosed
		}
		err := l.surveyAborts(s)
		if i+1 < len(segments) {
			err = cmp.Or(l.surveyClosed(s, segments[i+1].base), err)
		}
		// A segment that cannot be read stays unchecked, and must not keep retention from those before it.
		if unreadable := errors.Is(err, ErrStorage) && !IsTransient(err); err != nil && !unreadable {
			return err
		}
	}
	l.mu.Lock()
	newGaps := l.gapsUnknown && len(l.gaps) > 0
	l.unsurveyed, l.gapsUnknown = false, false
	l.mu.Unlock()
	if newGaps { // compaction may remove an empty first segment, which leaves such a gap after the start
		return l.dir.record()
	}
	return nil
}

// surveyClosed checks the end and the time index of a segment. next is the base of the following one.
func (l *Log) surveyClosed(s *segment, next int64) error {
	l.mu.Lock()
	needed, generation := s.unchecked && next > l.localStart(), l.generation
	l.mu.Unlock()
	if needed {
		slice, _, err := l.readChecked(iosched.Scrub, next-1, next, 1, true, checkAll)
		slice.Release()
		if err == nil || isCorrupt(err) {
			_, err = l.largest(s)
		}
		if isCorrupt(err) {
			_ = l.noteCorrupt(s, err, generation) // the segment counts as checked once its damage is known
			err = nil
		}
		if err != nil && !errors.Is(err, ErrOffsetOutOfRange) && !errors.Is(err, ErrEvicted) {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.unchecked = false
	return nil
}

// surveyAborts verifies a transaction index that has lost all its entries. The others are verified
// on first use.
func (l *Log) surveyAborts(s *segment) error {
	l.mu.Lock()
	var plan txnPlan
	if i := slices.Index(l.segments, s); i >= 0 && s.lostAborts() {
		plan = l.planTxns(i)
	}
	l.mu.Unlock()
	if plan.s == nil {
		return nil
	}
	if err := l.eachAborted(&plan, func(logfile.AbortedTxn) {}); !isCorrupt(err) {
		return err
	}
	return nil
}

// lostAborts tells whether the segment may have lost its transaction index. The caller holds Log.mu.
func (s *segment) lostAborts() bool {
	return s.foreignTxns.expected && !s.foreignTxns.known && s.foreignTxns.count == 0
}

// addGap notes offsets between two segments that never had records here. The caller holds mu.
func (l *Log) addGap(from, to int64) {
	l.gaps = mergeSpans(append(slices.Clone(l.gaps), logfile.Span{From: from, To: to}))
}

// recordGap durably notes the gap before a new segment that begins above the log end. Only offsets that
// jump by billions need such a segment. The caller holds write.
func (l *Log) recordGap(base int64) error {
	if base <= l.end {
		return nil
	}
	l.mu.Lock()
	l.addGap(l.end, base)
	l.mu.Unlock()
	if !l.keepsDamage() {
		return nil
	}
	return l.dir.record()
}

// rewriteWrongIndexes replaces the index files that were found wrong. Until the log is closed, readers may
// use those files, so the right entries are only in memory. The caller holds write.
func (l *Log) rewriteWrongIndexes() error {
	for _, s := range l.segments {
		l.mu.Lock()
		times, f := s.wrongTimes, s.foreignTxns
		l.mu.Unlock()
		var err error
		if times {
			err = l.rebuildIndexes(s)
		}
		if err == nil && f.damaged {
			err = l.rewriteAborts(s, f)
		}
		if err != nil && !IsTransient(err) { // otherwise the next start finds it again
			return err
		}
	}
	return nil
}

// rewriteAborts replaces the entries of a transaction index that another process wrote.
func (l *Log) rewriteAborts(s *segment, f foreignTxns) error {
	right := logfile.NewTxnIndex(s.txns.File)
	for _, t := range f.instead {
		right.Add(t)
	}
	err := s.txns.Entries(func(i int, b []byte) error {
		if i >= f.count {
			right.Add(logfile.DecodeAbortedTxn(b))
		}
		return nil
	})
	if err == nil {
		err = right.Replace()
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.txns, s.foreignTxns = right, foreignTxns{end: math.MaxInt64}
	return nil
}

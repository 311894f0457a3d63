package storage

import (
	"context"
	"io/fs"
	"math"
	"slices"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
)

// scrubber reads the committed records of a log dir once in ottla.scrub.interval.ms.
// So damage of records that nobody reads is found while other replicas still have them.
//
//  1. Each step verifies the same fraction of the dir's bytes, so the load on the disk is even.
//  2. The logs take turns by name. A turn ends at the high watermark of its beginning, so a log that
//     grows fast cannot keep the scrubber from the others.
//  3. Damage is recorded as by any read, where a repair finds it (Log.FirstDamage).
//     The turn goes on with the next segment.
//  4. While it measures the dir, it looks for open files that somebody has removed.
//  5. The position goes into the inventory now and then, so restarts do not starve the last logs.
//
// Rejected: a fixed rate. It reads a small dir needlessly often, and a large one too
// seldom.
type scrubber struct {
	dir *dir
	// share is the fraction of the dir's bytes that one step verifies.
	share float64
	// credit is the number of bytes that the scrubber may verify now.
	credit float64
	// steps counts the steps since the position was saved.
	steps int
	// size is the number of bytes in the dir's logs.
	size float64
	// sizeSteps is the number of steps until size is measured again.
	sizeSteps int

	at   logfile.OffsetLine // the next offset to verify
	goal int64              // the end of this turn
}

const (
	// scrubSteps is the number of steps of a pass: one in six seconds by default.
	scrubSteps = 100_000
	// scrubSaves is the number of steps between two saves: an hour by default.
	scrubSaves = 600
	// sizesPerStep is the number of logs whose size a step reads, on average.
	sizesPerStep = 1000
	// leastScrubPause is the shortest time between two steps.
	leastScrubPause = 100 * time.Millisecond
)

func (m *Manager) startScrubbers(interval time.Duration) {
	if interval <= 0 {
		return
	}
	pause := max(interval/scrubSteps, leastScrubPause)
	for _, d := range m.dirs {
		m.every(pause, newScrubber(d, min(1, pause.Seconds()/interval.Seconds())).step)
	}
}

func newScrubber(d *dir, share float64) *scrubber {
	s := &scrubber{dir: d, share: share, goal: math.MaxInt64}
	for _, l := range d.manager.list(d) {
		if place := l.scrubbed.Load(); place > 0 {
			s.at = logfile.OffsetLine{PartitionKey: l.key(), Offset: place - 1}
		}
	}
	return s
}

func (s *scrubber) step() {
	size := s.dirSize()
	if size == 0 || s.dir.failed() != nil {
		return
	}
	if s.credit = min(s.credit+size*s.share, size); s.credit >= min(batchesBytes, size) {
		s.spend(s.dir.manager.list(s.dir))
	}
	s.steps++
	if s.steps >= scrubSaves {
		s.save()
	}
}

func (s *scrubber) save() {
	for _, l := range s.dir.manager.list(s.dir) {
		var place int64
		if l.key() == s.at.PartitionKey {
			place = s.at.Offset + 1
		}
		l.scrubbed.Store(place)
	}
	s.steps = 0
	_ = s.dir.record() // the next save tries again
}

func (s *scrubber) dirSize() float64 {
	s.sizeSteps--
	if s.sizeSteps < 0 {
		logs := s.dir.manager.list(s.dir)
		s.size, s.sizeSteps = 0, len(logs)/sizesPerStep
		for _, l := range logs {
			s.size += float64(l.Size())
			l.CheckLinked()
		}
	}
	return s.size
}

// spend verifies until the credit is used, or every log has had a turn.
func (s *scrubber) spend(logs []*Log) {
	if len(logs) == 0 {
		return
	}
	i, found := slices.BinarySearchFunc(logs, s.at.PartitionKey, func(l *Log, key logfile.PartitionKey) int { return l.key().Compare(key) })
	for turn := range len(logs) + 1 {
		l := logs[(i+turn)%len(logs)]
		if turn > 0 || !found {
			s.at, s.goal = logfile.OffsetLine{PartitionKey: l.key()}, math.MaxInt64
		}
		for s.goal = min(s.goal, l.HighWatermark()); s.at.Offset < s.goal; {
			if s.credit <= 0 || s.dir.manager.stopping() {
				return
			}
			next, bytes := l.scrub(s.at.Offset, s.goal, batchesBytes)
			s.at.Offset, s.credit = next, s.credit-float64(bytes)
			s.dir.env.metrics.ScrubbedBytes.Add(int64(bytes))
		}
	}
	s.credit = 0 // the other bytes are deleted, damaged or not committed
}

// scrub verifies about so many bytes of the batches in [from, upTo). next is above from.
func (l *Log) scrub(from, upTo int64, maxBytes int) (next int64, bytes int) {
	from = max(from, l.LocalStartOffset())
	slice, p, _ := l.readChecked(iosched.Scrub, from, upTo, maxBytes, true, checkAll)
	defer slice.Release()
	if slice.Len() == 0 {
		return l.nextBase(from), 0
	}
	linked := l.CheckLinked()
	l.mu.Lock()
	if at := l.unreadable; linked && at != nil && from <= *at && *at < p.checked {
		l.unreadable = nil // the error has passed
	}
	l.mu.Unlock()
	return max(from+1, p.checked), slice.Len()
}

// CheckLinked returns false, and lets a repair begin, if somebody has removed a file that is open. Reads
// and appends still succeed, but the next start would not find the records.
func (l *Log) CheckLinked() bool {
	l.reshaping.Lock() // compaction renames files
	defer l.reshaping.Unlock()
	l.mu.Lock()
	segments, unnamed, start, generation := l.segments, l.unnamed, l.localStart(), l.generation
	l.mu.Unlock()
	i := slices.IndexFunc(segments, func(s *segment) bool { return s != unnamed && s.file.Unlinked() })
	if i >= 0 {
		l.noteUnreadable(max(segments[i].base, start), generation, fs.ErrNotExist)
	}
	return i < 0
}

// nextBase returns the base of the first segment that begins above an offset, or math.MaxInt64 if there
// is none.
func (l *Log) nextBase(offset int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.segments, func(s *segment) bool { return s.base > offset }); i >= 0 {
		return l.segments[i].base
	}
	return math.MaxInt64
}

// Verify reads the whole log, so that FirstDamage knows of any damage in it. It ends early with ctx.
func (l *Log) Verify(ctx context.Context) {
	for from, end := l.LocalStartOffset(), l.EndOffset(); from < end && ctx.Err() == nil; {
		from, _ = l.scrub(from, end, batchesBytes)
	}
}

// Recheck verifies about so many bytes from an offset on, also those that this process
// wrote. A bad batch is logged, and is no longer served.
func (l *Log) Recheck(from int64, bytes int) { l.scrub(from, l.EndOffset(), bytes) }

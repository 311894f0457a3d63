package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// afterCleanStop is the recovery point of a log after a clean shutdown: all data is
// durable.
const afterCleanStop int64 = math.MaxInt64

// recovery opens the log of a folder.
//
// Below the recovery point everything is durable: batches, index entries, leader
// epochs. Data above it was written but may not have been flushed. After a power
// loss any part of it may exist. So:
//
//  1. Load the newest producer snapshot P at or below the recovery point.
//  2. Find the last offset index entry below P, and check that a batch with that
//     last offset is at its position. If so, keep the indexes up to there. If
//     not, go back to the base of that segment and to an older snapshot. In the
//     worst case the scan begins at the first batch.
//  3. Check all batches from there: CRC, ascending offsets (P2), leader epochs
//     that do not decrease (P4). Add each to the indexes and epochs, and from P
//     on to the producers' state, with the same code as for an append. Where the
//     valid batches end, write those that the journal has from there on.
//  4. Data that is not a valid batch is a torn tail or damage. Below the offset
//     that is known to be flushed (bound) it is damage. It is kept unchanged and
//     logged, and the scan continues at the next valid batch, see Damage and
//     resync. At or above bound it is the remainder of writes that were never
//     reported as durable, and the log ends before it (P12). The rest is removed.
//     If it contains valid batches, it is kept in a separate file, see cutTail.
//  5. Offsets below bound that are missing at the end of the log are also damage.
//     Appends continue after them, in a new segment, so that no offset is used
//     twice.
//
// The bytes do not show whether data is torn or damaged. A power loss leaves any
// subset of the unflushed blocks, so there may be holes with valid batches after
// them. A disk that loses blocks leaves the same. Only the flushed offset
// distinguishes them. bound is the maximum of
//
//   - the recovery point, which is a minute old, or more in a dir with many busy logs;
//   - the flushed offset in .ottla_flushed, which is at most a second old, see
//     dir.writeFlushed. It adds no cost to an append;
//   - the newest batch of the journal that is in its segment;
//   - with ottla.durability=fsync, and in a compacted topic, the base of the last
//     segment, because a segment is flushed before the next one is started.
//
// After a clean stop, bound is the offset at which the log was closed.
//
// Rejected: keeping every hole that has valid batches after it. After a power loss
// under load with acks=1, consumers would stop at records that were never
// acknowledged as durable, and an internal topic could not be loaded. Also
// rejected: writing the flushed offset with each flush. It doubles the cost of a
// flush, only to detect damage in the last second before a power loss. The batches
// of that second are in the separate file.
//
// After a clean stop P is the log's end, so only a few KiB are read. After kill -9
// the tail is only in the page cache; Manager flushes it before it counts.
//
// A log outside a Manager keeps no damage, because its owner must know of it. A
// bad batch below the recovery point is then an error, or is logged if only its
// CRC is wrong.
type recovery struct {
	log          *Log
	expected     logfile.Expected
	folder       logfile.Folder
	point        int64 // everything below is durable
	start        int64 // the log start, or the local start
	evicted      Evicted
	snapshot     int64 // offset of the producer snapshot in use: P
	epoch        int32 // epoch of the last batch
	haveEpochs   bool
	epochsOnFile []logfile.EpochEntry
	buf          []byte
	from         int // number of the first scanned segment
	fromPos      int64
	firstScanned int64 // first offset of the scan
	cut          bool  // the end of the log was removed
	rebuilt      bool  // indexes were wrong and were rebuilt
	bound        int64 // invalid bytes below it are damage, and above it a torn tail
	known        int64 // the log is known to have reached this offset
	unflushedPos int64 // position of the first batch in the scanned segment that may not be synced
	seal         bool  // the last segment must not be appended to
	// wrongEpochs is true if epochsOnFile come from the inventory.
	wrongEpochs bool
	// found collects the input of the verdict.
	found logfile.Found
	// journaled has the log's batches in the journal.
	journaled []logfile.JournalBatch
	// lacking has those among them that must be replayed.
	lacking []logfile.JournalBatch
}

// load opens the existing folder of the log. nameless is true if the folder has lost its topic id.
func (l *Log) load(x logfile.Expected, nameless bool) error {
	r := recovery{log: l, expected: x, point: x.Point, found: logfile.Found{Nameless: nameless}}
	if x.Clean {
		r.point = afterCleanStop
	}
	if l.gapsUnknown = x.Entry == nil || !x.Entry.GapsKnown; x.Entry != nil {
		l.gaps = x.Entry.Gaps
		l.scrubbed.Store(x.Entry.Scrubbed)
	}
	var err error
	if r.folder, err = cleanUpFolder(l.env.fs, l.path); err != nil {
		return err
	}
	if r.haveEpochs, err = l.loadEpochs(); err != nil {
		return err
	}
	r.findStart()
	if err := r.readEvicted(); err != nil {
		return err
	}
	if err := l.openSegments(r.folder, r.start); err != nil {
		return err
	}
	r.expectAborts()
	r.checkEpochs()
	r.epochsOnFile = slices.Clone(l.epochs.Entries)
	if len(r.epochsOnFile) > 0 {
		r.mergeEvictedEpochs()
	}
	if err := r.finishRetention(); err != nil {
		return err
	}
	if err := r.useJournal(); err != nil {
		return err
	}
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	r.buf = *buf
	if err := r.run(); err != nil {
		return err
	}
	if err := r.finish(); err != nil {
		return err
	}
	r.compareSegments()
	r.recheckDamage()
	l.ownFrom = l.end
	return l.loadRemovals(r.folder)
}

// finishRetention removes the segments below the log start on disk. A crash during
// DeleteBelowStart may have removed only some of them, so their batches do not
// give the complete state of the producers. The snapshot at the log start has it,
// and was durable before the first removal. Without such a snapshot the segments
// are kept, and the next CheckRetention removes them.
func (r *recovery) finishRetention() error {
	l := r.log
	if r.point == afterCleanStop {
		return nil
	}
	for n := floor(l.segments, r.start); n > 0; n-- {
		base := l.segments[n].base
		if !slices.Contains(l.snapshots.offsets, base) {
			continue
		}
		if _, ok := l.readSnapshot(base); !ok {
			continue
		}
		// After a process crash it may be only in the page cache.
		if err := syncFile(l.env.fs, l.snapshotPath(base)); err != nil {
			return err
		}
		if err := l.env.fs.SyncDir(l.path); err != nil {
			return err
		}
		for _, s := range l.segments[:n] {
			if err := s.removeFiles(); err != nil {
				return err
			}
		}
		l.segments = slices.Clone(l.segments[n:])
		r.folder.Changed = true
		return nil
	}
	return nil
}

// run loads a snapshot and scans the batches after it. It repeats that with an older snapshot if the
// log ends before the newest one.
func (r *recovery) run() error {
	l := r.log
	limit := max(r.point, l.segments[0].base)
	r.setBound()
	// Snapshots above the limit may be torn, because they were not made durable.
	// The scan recreates those at the base of a segment.
	l.dropSnapshotsAbove(limit)
	for {
		r.forgetDamage()
		if err := r.begin(limit); err != nil {
			return err
		}
		for i, s := range l.segments {
			if err := r.checkIndexFiles(i, s); err != nil {
				return err
			}
		}
		if err := r.readEarlierEpochs(); err != nil {
			return err
		}
		if err := r.scan(); err != nil {
			return err
		}
		if why := r.expected.OtherSegment(logfile.Found{End: l.end, Last: r.identifyLast()}); why != "" {
			if err := r.setAsideLast(why); err != nil {
				return err
			}
			continue
		}
		if l.end >= r.snapshot {
			return nil
		}
		limit = l.end
		l.dropSnapshotsAbove(limit)
	}
}

// begin loads the newest usable snapshot up to limit, and finds the position where the scan begins.
func (r *recovery) begin(limit int64) error {
	l := r.log
	for {
		r.loadProducers(limit)
		r.from = floor(l.segments, r.snapshot)
		// The roll may have come after the recovery point last moved, so the previous segment may be
		// unfinished.
		rolled := r.from > 0 && l.segments[r.from].base >= r.point
		if rolled {
			r.from--
			for _, x := range l.segments[r.from].indexes() {
				x.Unsynced = x.Exists // what the roll wrote may be only in the page cache
			}
		}
		s := l.segments[r.from]
		if r.snapshot <= s.base {
			r.fromPos, r.firstScanned = 0, s.base
			s.resetIndexes(true)
			return nil
		}
		had := s.offsets.Written
		ok, err := r.resume(s)
		r.rebuilt = r.rebuilt || !ok && had > 0
		if err == nil && !ok && rolled { // compaction may have left no older snapshot
			r.fromPos, r.firstScanned = 0, s.base
			s.resetIndexes(false)
			ok, err = r.keepAborted(s)
		}
		if err != nil || ok {
			return err
		}
		limit = s.base
	}
}

// loadProducers loads the newest readable snapshot up to limit. At the base of the
// first segment no snapshot is needed, because there are no earlier records.
func (r *recovery) loadProducers(limit int64) {
	l := r.log
	r.snapshot = l.segments[0].base
	l.producers.Reset()
	for _, offset := range slices.Backward(slices.Clone(l.snapshots.offsets)) {
		if offset > limit || offset < l.segments[0].base {
			continue
		}
		list, ok := l.readSnapshot(offset)
		if !ok {
			if r.expected.Entry != nil && r.point == afterCleanStop { // a power loss may tear one
				l.env.repaired(l.snapshotPath(offset), "it was damaged, so the producers were read from the batches")
			}
			l.dropSnapshots(func(o int64) bool { return o == offset })
			continue
		}
		l.producers, r.snapshot = logfile.ProducersOf(list), offset
		if offset >= r.point { // possibly written after the recovery point
			l.snapshots.unsynced = append(l.snapshots.unsynced[:0], offset)
		}
		return
	}
}

// resume keeps the index entries of a segment up to the snapshot, and makes the
// scan begin at the batch of the last entry. It returns false if the entries are
// not valid.
func (r *recovery) resume(s *segment) (bool, error) {
	n, e, err := s.offsets.UpToOffset(r.snapshot - 1)
	if err != nil || n == 0 {
		return false, dropShort(err)
	}
	times, last, err := s.times.UpToOffset(e.Offset)
	if err != nil || times == 0 || last.Offset < s.base || r.lacksNewest(s, last, e.Offset) {
		return false, dropShort(err)
	}
	first, err := s.offsets.FloorInFile(last.Offset, n)
	if err != nil {
		return false, dropShort(err)
	}
	base, err := r.batchAt(s, e.Pos, func(b record.Batch) bool { return b.LastOffset() == e.Offset })
	if base == logfile.NoOffset {
		return false, err
	}
	newest := func(b record.Batch) bool { return b.LastOffset() == last.Offset && b.MaxTimestamp() == last.Timestamp }
	if at, err := r.batchAt(s, first.Pos, newest); at == logfile.NoOffset {
		return false, err
	}
	if ok, err := r.keepAborted(s); !ok {
		return false, err
	}
	s.offsets.Truncate(n)
	s.times.Truncate(times)
	s.lastIndexed = e.Pos
	s.max, s.maxKnown = last, true
	s.times.Last, s.times.LastKnown = last, true
	r.fromPos, r.firstScanned = e.Pos, base
	return true, nil
}

// keepAborted keeps the entries of the transaction index up to the snapshot, which the scan
// cannot rebuild. It returns false if they are not valid.
func (r *recovery) keepAborted(s *segment) (bool, error) {
	txns, sound, err := s.txns.Before(r.snapshot)
	if err != nil || !sound {
		return false, dropShort(err)
	}
	s.txns.Truncate(txns)
	s.foreignTxns.cut(txns, r.snapshot)
	return true, nil
}

// dropShort drops the error of an index that is shorter than its size, which then
// counts as invalid. It returns errors of the disk.
func dropShort(err error) error {
	if errors.Is(err, logfile.ErrShortFile) {
		return nil
	}
	return vfs.IgnoreNotExist(err)
}

// batchAt returns the base offset of the batch at pos if the batch of an index entry is there, or at most
// one index interval after it. Otherwise it returns logfile.NoOffset.
func (r *recovery) batchAt(s *segment, pos int64, found func(record.Batch) bool) (base int64, _ error) {
	h, err := s.file.Acquire()
	if err != nil {
		return logfile.NoOffset, err
	}
	defer s.file.Release()
	interval := int64(r.log.config.Load().IndexIntervalBytes)
	scan := logfile.NewScanner(h, pos, s.size, r.buf[:min(len(r.buf), logfile.SearchBytes)])
	for o := r.log.newOrder(s, h); o.Next(&scan) && scan.Pos <= pos+interval; {
		if scan.Pos == pos {
			base = scan.Header.BaseOffset()
		}
		if found(scan.Header) {
			return base, nil
		}
	}
	if isDamage(scan.Err) {
		return logfile.NoOffset, nil
	}
	return logfile.NoOffset, scan.Err
}

// scan checks all batches from the position that begin has found, and decides where the log ends.
func (r *recovery) scan() error {
	l := r.log
	l.end = r.firstScanned
	for i := r.from; i < len(l.segments); i++ {
		s, pos := l.segments[i], r.fromPos
		if i > r.from {
			pos = 0
			if whole, err := r.follows(s, l.segments[i-1]); err != nil || !whole {
				return r.endAt(i-1, err)
			}
			if err := r.passTo(s, l.segments[i-1]); err != nil {
				return err
			}
		}
		torn, err := r.scanSegment(s, pos)
		l.end = max(l.end, s.base)
		if err == nil {
			err = r.rewriteUnflushed(s)
		}
		if err != nil || torn {
			return r.endAt(i, err)
		}
	}
	r.missEnd()
	return nil
}

// passTo does the work of a roll when the scan moves to the next segment.
func (r *recovery) passTo(next, finished *segment) error {
	finished.finish()
	if err := errors.Join(finished.spill(), finished.createIndexes()); err != nil {
		return err
	}
	finished.spilled(0)
	if finished.pinned != nil && r.log.env.files.OverMax() { // a log may have more segments than a node may open
		if err := finished.pinned.Sync(); err != nil {
			return err
		}
		finished.synced = finished.size
		finished.unpin()
	}
	r.log.takeRollSnapshot(next.base)
	next.resetIndexes(true)
	return nil
}

// follows tells whether a segment continues the previous one, possibly after
// damage. If it returns false, the previous segment is the last one. A gap between
// them has one of these causes:
//
//   - Below the log's start: retention that a crash interrupted.
//   - In a compacted topic: Kafka's compaction. Cleaner leaves no gaps between
//     segments. The topic's config may not be known yet when a node starts. So
//     the cleaner checkpoint also counts, below whose offset whole batches may be
//     missing, and so do gaps within the neighbouring segments.
//   - Otherwise records are lost: by a power loss at or above bound, or by damage.
func (r *recovery) follows(s, before *segment) (bool, error) {
	l := r.log
	switch {
	case s.base == l.end:
		return true, nil
	case s.base > l.end && (s.base <= max(r.start, l.cleaned) || l.compacted || l.config.Load().Compact || s.base <= r.point && !l.keepsDamage()):
		return true, nil
	case !l.keepsDamage() && s.base < min(l.end, r.point):
		return false, l.corruptAt(s, s.base, 0, fmt.Sprintf("the segment before it reaches to offset %d", l.end))
	case !l.keepsDamage() || l.end >= r.bound:
		return false, nil
	}
	_, compacted, err := l.endOf(before, s, before.base)
	if err != nil || compacted {
		return err == nil, err
	}
	d := Damage{File: before.file.Path(), Segment: before.base, From: l.end, To: s.base, Pos: before.size, End: before.size, Reason: gapReason(s.base)}
	d.noteOpen(&l.producers)
	l.addDamage(before, d)
	l.end = s.base
	return true, nil
}

// endAt makes segment number i the last one.
func (r *recovery) endAt(i int, err error) error {
	if err != nil {
		return err
	}
	l := r.log
	r.cut = true
	for len(l.segments) > i+1 {
		last := l.active()
		if err := r.moveAside(last); err != nil {
			return err
		}
		l.segments = l.segments[:len(l.segments)-1]
	}
	return nil
}

// scanSegment scans a segment from pos. It returns true if the file was truncated
// because of data that is not a valid batch.
func (r *recovery) scanSegment(s *segment, pos int64) (torn bool, err error) {
	h, err := s.pin()
	if err != nil {
		return false, err
	}
	if r.point != afterCleanStop {
		s.synced = pos
	}
	s.foreign = pos // the scan checks the rest
	r.unflushedPos = math.MaxInt64
	r.noteJournaled(s)
	lacking := inSegment(r.lacking, s)
	scan := logfile.NewScanner(h, pos, s.size, r.buf)
	for {
		if err := r.walk(s, &scan); err != nil {
			return false, err
		}
		pos = scan.Pos
		if scan.Err == nil {
			pos = s.size
		}
		n, err := r.fitting(s, lacking, pos)
		if err != nil {
			return false, err
		}
		if n > 0 {
			if err := r.restore(s, lacking[:n]); err != nil {
				return false, err
			}
			lacking, scan = lacking[n:], logfile.NewScanner(h, pos, s.size, r.buf)
			continue
		}
		if scan.Err == nil {
			if s.synced == s.size {
				s.unpin()
			}
			return false, nil
		}
		next, cut, err := r.passDamage(s, &scan)
		if err != nil || cut {
			return cut, err
		}
		scan = logfile.NewScanner(h, next, s.size, r.buf)
	}
}

// walk processes the batches up to the first invalid one, whose error is then in scan.Err.
func (r *recovery) walk(s *segment, scan *logfile.Scanner) error {
	l := r.log
	for o := r.orderOf(s); o.Next(scan); {
		err := checkCRC(scan)
		if isDamage(err) && l.end < r.point && !l.keepsDamage() {
			s.foreign, err = scan.Pos+scan.Size, nil // a read finds it again
		}
		if scan.Err = err; err != nil {
			break
		}
		if err := r.noteBatch(s, scan); err != nil {
			return err
		}
	}
	if isDamage(scan.Err) {
		return nil
	}
	return scan.Err
}

// noteBatch updates the state like an append after its write.
func (r *recovery) noteBatch(s *segment, scan *logfile.Scanner) error {
	l, b := r.log, scan.Header
	r.log.compacted = r.log.compacted || b.Count() <= b.LastOffsetDelta()
	r.epoch = b.LeaderEpoch()
	r.noteEpoch(b)
	l.epochs.AssignNewer(r.epoch, b.BaseOffset())
	if b.HasProducer() && b.BaseOffset() >= r.snapshot {
		end, timestamp, err := scan.Marker(l.env.codecs)
		if err != nil {
			return err
		}
		l.applyProducer(s, b, marker{end: end, timestamp: timestamp})
	}
	l.end = b.NextOffset()
	if l.end > r.bound {
		r.unflushedPos = min(r.unflushedPos, scan.Pos)
	}
	l.snapshots.appended += scan.Size
	if l.end > r.point {
		l.unsaved += scan.Size
	}
	return l.noteScanned(s, scan)
}

// noteScanned adds the current batch to the indexes, and writes them as they grow.
func (l *Log) noteScanned(s *segment, scan *logfile.Scanner) error {
	c := l.config.Load()
	s.note(scan.Header, scan.Pos, c.IndexIntervalBytes, c.SegmentIndexBytes)
	if max(s.offsets.Unwritten(), s.txns.Unwritten()) < logfile.SpillEntries {
		return nil
	}
	if err := s.spill(); err != nil {
		return err
	}
	s.spilled(logfile.KeepEntries)
	return nil
}

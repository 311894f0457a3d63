package storage

import (
	"errors"
	"iter"
	"math"
	"path/filepath"
	"slices"
	"time"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// writePoints writes recovery-point-offset-checkpoint if it changed.
func (d *dir) writePoints() error {
	return d.write(logfile.RecoveryPointsFile, &d.points, func(l *Log) (int64, bool) { return l.point, true })
}

// writeStarts writes log-start-offset-checkpoint, with a line for each log that does
// not begin at the base of its first segment, as in Kafka. A line stays while the segments below it
// may return after a crash.
func (d *dir) writeStarts() error {
	return d.write(logfile.StartOffsetsFile, &d.starts, func(l *Log) (int64, bool) {
		if l.givenUp > 0 {
			return l.givenUp, true
		}
		return l.start, l.startNeedsLine() || d.deleting.Load() > 0 && d.startOnDisk(l) > 0
	})
}

// writeHighWatermarks writes replication-offset-checkpoint.
func (d *dir) writeHighWatermarks() error {
	return d.write(logfile.HighWatermarksFile, &d.highWatermarks, func(l *Log) (int64, bool) { return l.hw, true })
}

// refreshHighWatermarks calls writeHighWatermarks, unless no log of the dir has changed. It also checks
// that the logs with new records still have their files, because the scrubber may take minutes to get there.
func (d *dir) refreshHighWatermarks() error {
	logs := d.subset(changedLogs)
	if len(logs) == 0 {
		return nil
	}
	for _, l := range logs {
		l.CheckLinked()
	}
	return d.writeHighWatermarks()
}

// writeCleaned writes cleaner-offset-checkpoint, with a line for each log that
// was ever compacted.
func (d *dir) writeCleaned() error {
	return d.write(logfile.CleanerOffsetsFile, &d.cleaned, func(l *Log) (int64, bool) { return l.cleaned, l.cleaned != logfile.NoOffset })
}

// writeFlushed writes .ottla_flushed, the flushed offset of each log, with which a
// recovery distinguishes a torn tail from damage. It is written every flushedInterval,
// and no append waits for it. Every line stays valid after it was written, because a
// truncation first rewrites the file. A log needs no line once its recovery point on disk
// has reached that offset, so the file grows only with the busy logs.
//
// Another program may open the dir after this one was killed, and make other logs with
// the same names. So the first line has a hash of the recovery points, which that
// program rewrites. A file with another hash is not used. A clean stop removes the
// file.
func (d *dir) writeFlushed() error {
	err := d.write(logfile.FlushedFile, &d.flushed, flushedOffset, d.pointsLine(), logfile.OffsetLine{PartitionKey: logfile.JournalNeededKey})
	if err != nil {
		d.flushedUnknown() // the file may exist in spite of the error
	}
	return err
}

func flushedOffset(l *Log) (int64, bool) {
	return l.flushState.flushed, l.flushState.flushed > l.dir.pointOnDisk(l) && l.givenUp == 0
}

// writeRecent writes the same content to .ottla_flushed.recent every recentInterval. It
// is not made durable: it is for a process crash, after which the page cache still
// exists. A power loss may leave a part of the file, which the number of lines or the
// text reveals, or an older version. That is still valid, because a truncation and a
// new log first drop the file.
func (d *dir) writeRecent() error {
	d.manager.mu.Lock()
	many := d.logs > recentLogs
	d.manager.mu.Unlock()
	if many {
		return nil
	}
	if !d.writing.TryLock() {
		d.env.noteFlush() // another file is being written; try again soon
		return nil
	}
	defer d.writing.Unlock()
	logs, points := d.subset(changedLogs), d.pointsLine()
	if d.recent != nil && sameLines(d.recent, checkpointLines(logs, flushedOffset, points)) {
		return nil
	}
	lines, offsets := collectLines(checkpointLines(logs, flushedOffset, points))
	d.recent = offsets
	name := filepath.Join(d.path, logfile.RecentFlushedFile)
	if err := writeFile(d.env.fs, name+vfs.TempSuffix, logfile.EncodeOffsetsWithSum(lines)); err != nil {
		return d.writeFailed(err)
	}
	return d.writeFailed(d.env.fs.Rename(name+vfs.TempSuffix, name))
}

// dropRecent removes .ottla_flushed.recent, durably.
func (d *dir) dropRecent() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.recent == nil {
		return nil
	}
	if err := vfs.IgnoreNotExist(d.env.fs.Remove(filepath.Join(d.path, logfile.RecentFlushedFile))); err != nil {
		return d.writeFailed(err)
	}
	if err := d.env.fs.SyncDir(d.path); err != nil {
		return d.fail(err)
	}
	d.recent = nil
	return nil
}

const (
	// flushedInterval is the maximum age of .ottla_flushed.
	flushedInterval = time.Second
	// recentInterval is the maximum age of .ottla_flushed.recent.
	recentInterval = 100 * time.Millisecond
	// recentLogs is the number of logs above which a dir does not write .ottla_flushed.recent.
	recentLogs = 1000
)

// pointsLine returns the line with the hash of the recovery points on disk.
func (d *dir) pointsLine() logfile.OffsetLine {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pointsHash == 0 {
		d.pointsHash = logfile.HashPoints(d.points)
	}
	return logfile.OffsetLine{PartitionKey: logfile.PointsKey, Offset: d.pointsHash}
}

// readFlushed reads .ottla_flushed and .ottla_flushed.recent. It removes them durably if
// they are not from the last run of the dir. After a crash of the process it also syncs
// the dir: a power loss must not restore an older version of a file that was read.
func (d *dir) readFlushed() error {
	hash, removed := d.pointsLine().Offset, false
	for _, x := range []struct {
		name string
		to   *map[logfile.PartitionKey]int64
	}{{logfile.FlushedFile, &d.flushed}, {logfile.RecentFlushedFile, &d.recent}} {
		name := filepath.Join(d.path, x.name)
		offsets, err := logfile.ReadOffsets(d.env.fs, name)
		var corrupt *logfile.CorruptError
		if err != nil && !errors.As(err, &corrupt) {
			return err
		}
		if err != nil && x.name == logfile.FlushedFile { // a power loss may tear the other file
			d.env.repaired(name, "it was damaged, so the node began it anew: "+corrupt.Reason)
		}
		if err == nil && offsets == nil {
			continue // the file is missing
		}
		if err == nil && !d.clean && offsets[logfile.PointsKey] == hash {
			*x.to = offsets
			continue
		}
		if err := vfs.IgnoreNotExist(d.env.fs.Remove(name)); err != nil {
			return err
		}
		removed = true
	}
	if removed || !d.clean {
		return d.env.fs.SyncDir(d.path)
	}
	return nil
}

// removeFlushed removes both files at a clean stop. Writing the clean-stop marker makes
// this durable.
func (d *dir) removeFlushed() error {
	for _, name := range []string{logfile.FlushedFile, logfile.RecentFlushedFile} {
		if err := vfs.IgnoreNotExist(d.env.fs.Remove(filepath.Join(d.path, name))); err != nil {
			return d.writeFailed(err)
		}
	}
	return nil
}

// flushedUnknown makes the next truncation of any log rewrite .ottla_flushed first.
func (d *dir) flushedUnknown() {
	unknown := map[logfile.PartitionKey]int64{{}: logfile.NoOffset} // differs from any content
	for _, l := range d.manager.list(d) {
		unknown[l.key()] = math.MaxInt64
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.flushed = unknown
}

// write replaces a checkpoint if its content differs from onDisk. offset is called with
// a log's mu held. If the disk is full the old file remains; it is older, but valid.
func (d *dir) write(name string, onDisk *map[logfile.PartitionKey]int64, offset func(*Log) (int64, bool), more ...logfile.OffsetLine) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if name == logfile.StartOffsetsFile {
		more = slices.Concat(d.arrivingStarts(), d.brokenStarts())
	}
	var logs []*Log
	if name == logfile.FlushedFile {
		logs = d.subset(changedLogs)
	} else {
		logs = d.manager.list(d)
	}
	current := checkpointLines(logs, offset, more...)
	d.mu.Lock()
	old := *onDisk // replaced, never changed
	d.mu.Unlock()
	if same := sameLines(old, current); same && inInventory(name) {
		return d.recordLogs()
	} else if same {
		return nil
	}
	lines, offsets := collectLines(current)
	if err := d.replaceCheckpoint(name, lines); err != nil {
		return err
	}
	d.mu.Lock()
	*onDisk = offsets
	if name == logfile.RecoveryPointsFile {
		d.pointsHash = 0
	}
	d.mu.Unlock()
	return nil
}

// inInventory tells whether the entries of the inventory have the offsets of a checkpoint file.
func inInventory(name string) bool {
	return name == logfile.RecoveryPointsFile || name == logfile.StartOffsetsFile || name == logfile.CleanerOffsetsFile
}

// replaceCheckpoint durably replaces a checkpoint file. The caller holds writing.
func (d *dir) replaceCheckpoint(name string, lines []logfile.OffsetLine) error {
	switch {
	case inInventory(name): // the entries are read after the lines, so no start in them is lower
		return d.replaceSummed(name, logfile.EncodeOffsets(lines), d.changedEntries())
	case name != logfile.FlushedFile:
		return d.replaceSummed(name, logfile.EncodeOffsets(lines), nil)
	}
	// This file changes every second, so it has its own checksum.
	return d.writeFailed(vfs.WriteFileAtomic(d.env.fs, filepath.Join(d.path, name), logfile.EncodeOffsetsWithSum(lines), 0o644))
}

// noLine gives no log a line. It is the argument of write for a file whose lines the caller passes.
func noLine(*Log) (int64, bool) { return 0, false }

// checkpointLines iterates over more, and then over the lines of the other logs.
func checkpointLines(logs []*Log, offset func(*Log) (int64, bool), more ...logfile.OffsetLine) iter.Seq[logfile.OffsetLine] {
	return func(yield func(logfile.OffsetLine) bool) {
		for _, line := range more {
			if !yield(line) {
				return
			}
		}
		for _, l := range logs {
			l.mu.Lock()
			o, ok := offset(l)
			ok = ok && !l.unmade
			l.mu.Unlock()
			listed := func(line logfile.OffsetLine) bool { return line.PartitionKey == l.key() }
			if ok && !slices.ContainsFunc(more, listed) && !yield(logfile.OffsetLine{PartitionKey: l.key(), Offset: o}) {
				return
			}
		}
	}
}

// sameLines compares without allocating, because an idle node does it often.
func sameLines(old map[logfile.PartitionKey]int64, lines iter.Seq[logfile.OffsetLine]) bool {
	n := 0
	for line := range lines {
		if offset, ok := old[line.PartitionKey]; !ok || offset != line.Offset {
			return false
		}
		n++
	}
	return n == len(old)
}

func collectLines(lines iter.Seq[logfile.OffsetLine]) ([]logfile.OffsetLine, map[logfile.PartitionKey]int64) {
	list := slices.Collect(lines)
	offsets := make(map[logfile.PartitionKey]int64, len(list))
	for _, line := range list {
		offsets[line.PartitionKey] = line.Offset
	}
	return list, offsets
}

func (l *Log) key() logfile.PartitionKey {
	return logfile.PartitionKey{Topic: l.tp.Topic, Partition: l.tp.Partition}
}

// startOnDisk returns the log start in the checkpoint on disk.
func (d *dir) startOnDisk(l *Log) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.starts[l.key()]
}

// pointOnDisk returns the recovery point in the checkpoint on disk.
func (d *dir) pointOnDisk(l *Log) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.points[l.key()]
}

// lines has the values of a partition in the checkpoints on disk.
type lines struct {
	point, start, highWatermark, cleaned, flushed int64
	// recorded is its entry in the inventory, or nil.
	recorded *logfile.LogEntry
}

// written returns the values of a partition on disk. It waits for a checkpoint that is
// being written, because that may contain older values.
func (d *dir) written(key logfile.PartitionKey) lines {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	return lines{d.points[key], d.starts[key], d.highWatermarks[key], d.cleaned[key], max(d.flushed[key], d.recent[key]), d.inventory.Entry(key)}
}

// lowerRecoveryPoint rewrites the checkpoints if they have values of a log above offset, to which the
// log will be truncated. The caller holds the log's write and flushing.
//
// The values in memory are lowered before those on disk. So a file that is written meanwhile has the
// new values, and a running save does not raise them again, because its generation is outdated.
func (d *dir) lowerRecoveryPoint(l *Log, offset int64) error {
	l.mu.Lock()
	l.generation++
	l.point, l.start, l.cleaned = min(l.point, offset), min(l.start, offset), min(l.cleaned, offset)
	l.flushState.flushed, l.flushState.synced = min(l.flushState.flushed, offset), min(l.flushState.synced, offset)
	l.reach.upTo = min(l.reach.upTo, offset)
	l.mu.Unlock()
	d.lowering.Lock() // so one write serves all logs that are truncated meanwhile
	defer d.lowering.Unlock()
	if err := d.dropRecent(); err != nil {
		return err
	}
	on := d.written(l.key())
	for _, c := range []struct {
		lower bool
		write func() error
	}{
		{on.recorded != nil && max(on.recorded.Start, on.recorded.End, on.recorded.Cleaned) > offset, d.record},
		{on.flushed > offset, d.writeFlushed},
		{on.point > offset, d.writePoints},
		{on.start > offset, d.writeStarts},
		{on.cleaned > offset, d.writeCleaned},
	} {
		if !c.lower {
			continue
		}
		if err := c.write(); err != nil {
			return err
		}
	}
	return nil
}

// forget removes the lines of a partition that is created: they belong to an earlier
// log with the same name. An older version of .ottla_flushed.recent may have such a
// line even if the current one has none, so that file is always dropped.
func (d *dir) forget(key logfile.PartitionKey) error {
	if err := d.dropRecent(); err != nil {
		return err
	}
	if known := d.written(key); known == (lines{}) {
		return nil
	}
	for _, write := range []func() error{d.writeFlushed, d.writePoints, d.writeStarts, d.writeHighWatermarks, d.writeCleaned} {
		if err := write(); err != nil {
			return err
		}
	}
	return nil
}

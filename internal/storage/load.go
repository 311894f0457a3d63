package storage

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// cleanUpFolder finishes or removes what an interrupted operation left, as Kafka does at
// open, and lists the remaining files. Files with other names are kept.
//
//   - .deleted: released by retention or truncation. Removed, except for a logfile.InventoryMark.
//   - .cleaned: an unfinished result of compaction. Removed, together with each .swap
//     at or above its offset, which belongs to the same replacement.
//   - .swap: a finished result of compaction. It replaces the segments with its
//     offsets.
//   - an index without its segment: removed.
func cleanUpFolder(fsys vfs.FS, path string) (logfile.Folder, error) {
	f, err := logfile.ListFolder(fsys, path)
	if err != nil {
		return logfile.Folder{}, err
	}
	changed, err := finishSwaps(f, fsys, path)
	if err != nil {
		return logfile.Folder{}, err
	}
	if changed {
		if f, err = logfile.ListFolder(fsys, path); err != nil {
			return logfile.Folder{}, err
		}
		f.Changed = true
	}
	for name := range f.Sizes {
		base, suffix, ok := logfile.ParseSegmentName(name)
		if ok && isIndex(suffix) && !slices.Contains(f.Bases, base) {
			if err := vfs.IgnoreNotExist(fsys.Remove(filepath.Join(path, name))); err != nil {
				return logfile.Folder{}, err
			}
			f.Changed = true
		}
	}
	return f, nil
}

func isIndex(suffix string) bool {
	return suffix == logfile.OffsetIndexSuffix || suffix == logfile.TimeIndexSuffix || suffix == logfile.TxnIndexSuffix
}

// finishSwaps does the renames of cleanUpFolder. It tells whether something changed. After
// a crash the next start must come to the same result, whichever of the changes
// survive. So the folder is synced between steps that depend on each other:
//
//  1. Remove .deleted files, and .swap files that must not be used.
//  2. Remove .cleaned files. They are what marks those .swap files as unusable.
//  3. Remove the files that .swap files replace.
//  4. Rename the .log.swap files.
//  5. Rename the indexes.
func finishSwaps(f logfile.Folder, fsys vfs.FS, path string) (changed bool, err error) {
	remove, cleaned, swaps := leftBehind(f)
	replaced, err := replacedBy(f, fsys, path, swaps)
	if err != nil {
		return false, err
	}
	removeFile := func(name string) error { return vfs.IgnoreNotExist(fsys.Remove(name)) }
	rename := func(name string) error { return fsys.Rename(name, strings.TrimSuffix(name, logfile.SwapSuffix)) }
	steps := []struct {
		names []string
		do    func(name string) error
	}{
		{remove, removeFile},
		{cleaned, removeFile},
		{replaced, removeFile},
		{withSuffix(swaps, logfile.LogSuffix+logfile.SwapSuffix, true), rename},
		{withSuffix(swaps, logfile.LogSuffix+logfile.SwapSuffix, false), rename},
	}
	for _, step := range steps {
		for _, name := range step.names {
			if err := step.do(filepath.Join(path, name)); err != nil {
				return false, err
			}
		}
		if len(step.names) > 0 && len(cleaned)+len(swaps) > 0 {
			if err := fsys.SyncDir(path); err != nil {
				return false, err
			}
		}
		changed = changed || len(step.names) > 0
	}
	return changed, nil
}

// leftBehind lists the files of an interrupted operation in three sorted lists: files
// to remove, .cleaned files, and .swap files to use.
func leftBehind(f logfile.Folder) (remove, cleaned, swaps []string) {
	first := int64(math.MaxInt64)
	for name := range f.Sizes {
		offset, suffix, ok := logfile.ParseSegmentName(name)
		switch {
		case !ok || logfile.InventoryMarkID(name) != 0:
		case strings.HasSuffix(suffix, logfile.DeletedSuffix), suffix == logfile.LogSuffix+logfile.NewSuffix:
			remove = append(remove, name)
		case strings.HasSuffix(suffix, logfile.CleanedSuffix):
			cleaned, first = append(cleaned, name), min(first, offset)
		case strings.HasSuffix(suffix, logfile.SwapSuffix):
			swaps = append(swaps, name)
		}
	}
	swaps = slices.DeleteFunc(swaps, func(name string) bool {
		offset, _, _ := logfile.ParseSegmentName(name)
		if offset >= first {
			remove = append(remove, name)
		}
		return offset >= first
	})
	slices.Sort(remove)
	slices.Sort(cleaned)
	slices.Sort(swaps)
	return remove, cleaned, swaps
}

// withSuffix lists the names with the suffix, or those without it if want is false.
func withSuffix(names []string, suffix string, want bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasSuffix(name, suffix) != want })
}

// replacedBy lists the files of the segments in the offset ranges of the .log.swap
// files.
func replacedBy(f logfile.Folder, fsys vfs.FS, path string, swaps []string) ([]string, error) {
	low, high := int64(math.MaxInt64), int64(math.MinInt64)
	for _, name := range swaps {
		offset, suffix, _ := logfile.ParseSegmentName(name)
		if suffix != logfile.LogSuffix+logfile.SwapSuffix {
			continue
		}
		next, err := nextOffset(fsys, filepath.Join(path, name), offset)
		if err != nil {
			return nil, err
		}
		low, high = min(low, offset), max(high, next)
	}
	var names []string
	for name := range f.Sizes {
		offset, suffix, ok := logfile.ParseSegmentName(name)
		if ok && offset >= low && offset < high && (suffix == logfile.LogSuffix || isIndex(suffix)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// nextOffset returns the offset after the last batch of a segment's file.
func nextOffset(fsys vfs.FS, name string, base int64) (int64, error) {
	h, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = h.Close() }() // it was only read
	size, err := h.Size()
	if err != nil {
		return 0, err
	}
	next := base
	scan := logfile.NewScanner(h, 0, size, make([]byte, logfile.SearchBytes))
	for scan.Next() {
		next = scan.Header.NextOffset()
	}
	if scan.Err != nil {
		return 0, &logfile.CorruptError{File: name, Segment: base, Offset: next, Pos: scan.Pos, Reason: scan.Err.Error()}
	}
	return next, nil
}

// openSegments makes the list of segments in the folder, with the index sizes as found.
// If there is none, it creates one at base.
func (l *Log) openSegments(f logfile.Folder, base int64) error {
	for _, b := range f.Bases {
		s := openSegment(l.env.files, l.path, b)
		s.size = f.Sizes[logfile.SegmentName(b, logfile.LogSuffix)]
		s.synced, s.foreign = s.size, s.size
		s.first, s.createdMs = unknownFirst, l.env.nowMs()
		for _, x := range []struct {
			suffix string
			index  *logfile.Index
		}{{logfile.OffsetIndexSuffix, &s.offsets.Index}, {logfile.TimeIndexSuffix, &s.times.Index}, {logfile.TxnIndexSuffix, &s.txns.Index}} {
			x.index.FileSize, x.index.Exists = f.Sizes[logfile.SegmentName(b, x.suffix)]
			x.index.Count = int(x.index.FileSize) / x.index.Width
			x.index.Written = x.index.Count
		}
		s.foreignTxns = foreignTxns{count: s.txns.Count, end: math.MaxInt64}
		l.segments = append(l.segments, s)
	}
	l.snapshots.offsets = f.Snapshots
	for _, offset := range f.Snapshots {
		l.snapshots.setSize(offset, f.Sizes[logfile.SegmentName(offset, logfile.SnapshotSuffix)])
	}
	if len(l.segments) > 0 {
		return nil
	}
	s, err := l.createSegment(base, l.config.Load())
	if err != nil {
		return err
	}
	l.segments = []*segment{s}
	l.names++
	return nil
}

// checkIndexFiles durably rebuilds the indexes of a segment if one of them is missing or obviously
// wrong: a crash must not leave a part of an index that looks complete. It leaves the segments from
// r.from on to the scan. Their index files are created with their first entries, or when the segment is
// finished.
func (r *recovery) checkIndexFiles(number int, s *segment) error {
	l := r.log
	offsets, haveOffsets := r.folder.Sizes[logfile.SegmentName(s.base, logfile.OffsetIndexSuffix)]
	times, haveTimes := r.folder.Sizes[logfile.SegmentName(s.base, logfile.TimeIndexSuffix)]
	switch {
	case number < r.from && haveOffsets && haveTimes && offsets%logfile.OffsetEntryLen == 0 && times%logfile.TimeEntryLen == 0:
		return nil
	case number >= r.from:
		r.rebuilt = r.rebuilt || !haveOffsets || !haveTimes
		return nil
	}
	l.names++
	l.env.log.Warn("building the indexes of a segment anew", "log", l.path, "segment", s.base)
	r.indexRebuilt(s)
	return l.rebuildIndexes(s)
}

// rebuildIndexes durably replaces the offset index and the time index of a closed segment that nobody reads.
func (l *Log) rebuildIndexes(s *segment) error {
	s.resetIndexes(false)
	s.wrongTimes = false
	c := l.config.Load()
	err := l.walkValid(s, func(scan *logfile.Scanner) error {
		s.note(scan.Header, scan.Pos, c.IndexIntervalBytes, c.SegmentIndexBytes)
		return nil
	})
	if err != nil {
		return err
	}
	s.finish()
	if err := s.offsets.Replace(); err != nil {
		return err
	}
	return s.times.Replace()
}

// createIndexes creates missing index files, because every segment of Kafka has them.
func (s *segment) createIndexes() error {
	for _, x := range []*logfile.Index{&s.offsets.Index, &s.times.Index} {
		if x.Exists {
			continue
		}
		if _, err := x.Create(); err != nil {
			return err
		}
		x.File.Release()
	}
	return nil
}

// resetIndexes removes the entries before a rebuild. The transactions are kept unless
// all is true, because they cannot be rebuilt without the producers' state.
func (s *segment) resetIndexes(all bool) {
	s.offsets.Truncate(0)
	s.times.Truncate(0)
	if all {
		s.txns.Truncate(0)
		s.foreignTxns = foreignTxns{end: s.base}
	}
	s.lastIndexed = 0
	s.max, s.maxKnown = s.times.None(), true
	s.times.Last, s.times.LastKnown = s.times.None(), true
}

func (l *Log) name() string {
	return fmt.Sprintf("%s-%d", l.tp.Topic, l.tp.Partition)
}

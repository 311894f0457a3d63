package raft

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"

	"ottla/internal/record"
)

// A snapshot replaces the log before it, and with the defaults that is nearly the whole log. So damage there
// costs nothing: every reader of the folder begins at the snapshot's end instead, and a start removes what is
// before it. The folder then looks as after retention, and so Kafka and earlier releases open it.

// damagedFile has the bytes of the last damaged file that was removed from the folder. The name is always
// the same, so that a failing disk keeps only one.
const damagedFile = ".ottla_damaged"

// readLog is scanLog that skips the damage which the newest intact snapshot covers. It sets l.scan, also
// with a *CorruptError.
func (l *loading) readLog(maxEpoch int32) error {
	segments, err := listSegments(l.fs, l.folder)
	if err != nil {
		return err
	}
	if l.scan, err = scanLog(l.fs, segments, maxEpoch); l.scan == nil || l.scan.damage() == nil {
		return err
	}
	snap, _, failure := l.newestIntact()
	if snap == nil {
		return cmp.Or(failure, err)
	}
	rest, failure := l.after(snap.id, segments)
	if rest == nil {
		return cmp.Or(failure, err)
	}
	l.covered = l.scan
	l.scan, err = scanLog(l.fs, rest, maxEpoch)
	return err
}

// after returns the segments from the end of a snapshot on, or nil unless the damage of l.scan lies before that.
func (l *loading) after(id SnapshotID, segments []segmentFile) ([]segmentFile, error) {
	damaged, last := len(l.scan.segments)-1, -1
	for last+1 < len(segments) && segments[last+1].base <= id.EndOffset {
		last++
	}
	first, torn := segmentFile{base: id.EndOffset}, l.scan.torn
	switch {
	case last > damaged:
	case last == damaged && torn != nil && torn.Offset < id.EndOffset:
		first.from = torn.Pos + 1 // the damage may be in that batch's offset
	default:
		return nil, nil
	}
	var err error
	if first.path = segments[last].path; segments[last].base < id.EndOffset {
		if first.from, err = l.findEnd(id, first); first.from < 0 {
			return nil, err
		}
	}
	return append([]segmentFile{first}, segments[last+1:]...), nil
}

// findEnd returns the position in a segment where a snapshot ends, or -1.
func (l *loading) findEnd(id SnapshotID, segment segmentFile) (int64, error) {
	r, err := segment.open(l.fs)
	if err != nil {
		return -1, err
	}
	defer r.close()
	batch, err := r.search(-1, func(b record.Batch) bool { return b.NextOffset() >= id.EndOffset })
	switch {
	case err != nil:
	case batch == nil && l.had.Committed == id.EndOffset: // checkOwnProgress objects if it had uncommitted batches too
		return r.size, nil
	case batch == nil:
	case batch.BaseOffset() == id.EndOffset:
		return r.pos, nil
	case batch.NextOffset() == id.EndOffset && batch.LeaderEpoch() == id.Epoch:
		return r.pos + int64(len(batch)), nil
	}
	return -1, err
}

// dropCovered makes the files begin where l.scan does. The old segments go only when the new first one is
// durable. Whichever of them a crash leaves, they are intact or covered damage again.
func (l *loading) dropCovered() error {
	if l.covered == nil {
		return nil
	}
	first := l.scan.segments[0]
	if err := l.splitOff(first); err != nil {
		return err
	}
	if torn := l.covered.torn; torn != nil {
		l.keepDamaged(torn.File)
	}
	segments, err := listSegments(l.fs, l.folder)
	for _, segment := range segments {
		if segment.base < first.base {
			err = cmp.Or(err, l.fs.Remove(segment.path))
		}
	}
	if err = cmp.Or(err, l.fs.SyncDir(l.folder)); err == nil {
		l.reportDropped(l.covered.damage(), first.base)
	}
	return err
}

// splitOff copies the end of a segment to a segment of its own.
func (l *loading) splitOff(rest segmentFile) error {
	name := filepath.Join(l.folder, fmt.Sprintf("%020d.log", rest.base))
	if name == rest.path {
		return l.fs.SyncDir(l.folder) // after a kill its name may be only in the page cache
	}
	r, err := rest.open(l.fs)
	if err != nil {
		return err
	}
	defer r.close()
	temp := filepath.Join(l.folder, l.snapshot.id.String()+"-log"+partialSuffix) // a start removes such files
	if err := writeFile(l.fs, temp, io.NewSectionReader(r.file, r.pos, r.size-r.pos)); err != nil {
		return err
	}
	if err := l.fs.Rename(temp, name); err != nil {
		return err
	}
	return l.fs.SyncDir(l.folder)
}

// keepDamaged copies a file to damagedFile. A snapshot has its records, so a failure stops no repair.
func (s *store) keepDamaged(file string) {
	if info, err := s.fs.Stat(file); err != nil || info.IsDir() {
		return // the damage is that a file is missing
	}
	kept := filepath.Join(s.folder, damagedFile)
	if err := copyFile(s.fs, file, kept); err != nil {
		s.logger.Warn("no copy of a damaged file of the metadata log is kept", "file", file, "error", err)
		_ = s.fs.Remove(kept) // best effort: the disk may be full
	}
}

// reportDropped reports a repair that has made the folder begin at a snapshot.
func (s *store) reportDropped(damage *CorruptError, start int64) {
	s.repaired(damage.File, fmt.Sprintf("%s; no metadata is lost, because a snapshot has replaced all files before offset %d", damage.Reason, start))
}

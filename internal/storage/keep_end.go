package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// MaxKeptBytes limits the .cut files of a partition, beyond which KeepEnd copies nothing. The copy
// delays a change of the partition's leader, and nothing but an operator frees its space.
const MaxKeptBytes = 256 << 20

// KeepEnd durably copies what TruncateTo(offset) would remove to .cut files, one for each segment, the
// oldest bytes first. It returns their paths. The error says why they lack bytes; the log is unchanged
// and usable in any case.
func (l *Log) KeepEnd(offset int64) (kept []string, _ error) {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil || offset >= l.end {
		return nil, err
	}
	first := floor(l.segments, offset)
	var pos int64
	if err := l.pastDamage(func() (err error) { pos, _, err = l.findCut(l.segments[first], offset); return err }); err != nil {
		return nil, err
	}
	room, err := l.roomToKeep()
	if err != nil {
		return nil, err
	}
	for _, s := range l.segments[first:] {
		end := min(s.size, pos+room)
		if end > pos {
			name, err := l.keepBytes(s, pos, end)
			if err != nil {
				return kept, err
			}
			kept = append(kept, name)
		}
		if end < s.size {
			return kept, fmt.Errorf("the %s files of a partition take at most %d MiB", logfile.CutSuffix, MaxKeptBytes>>20)
		}
		room, pos = room-(end-pos), 0
	}
	return kept, nil
}

// roomToKeep returns how many more bytes the .cut files may take.
func (l *Log) roomToKeep() (int64, error) {
	folder, err := logfile.ListFolder(l.env.fs, l.path)
	room := int64(MaxKeptBytes)
	for name, size := range folder.Sizes {
		if strings.HasSuffix(name, logfile.CutSuffix) {
			room -= size
		}
	}
	return max(0, room), err
}

// keepBytes copies a range of a segment durably to a new .cut file, and returns its path.
func (l *Log) keepBytes(s *segment, pos, end int64) (string, error) {
	name, err := l.cutName(s, pos)
	if err != nil {
		return "", err
	}
	h, err := s.file.Acquire()
	if err != nil {
		return "", err
	}
	defer s.file.Release()
	f, err := l.env.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return "", err
	}
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	var sum vfs.Checksum
	for at := pos; err == nil && at < end; {
		part := (*buf)[:min(int64(len(*buf)), end-at)]
		if err = logfile.ReadFull(h, part, at); err == nil {
			sum.Add(part)
			_, err = f.WriteAt(part, at-pos)
		}
		at += int64(len(part))
	}
	if err == nil {
		err = sum.SyncAndVerify(f)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = l.env.fs.Remove(name) // on a full disk, the part would hold the last free space
		return "", err
	}
	return name, l.env.fs.SyncDir(l.path)
}

// cutName returns an unused file name for the bytes removed from a segment at pos.
func (l *Log) cutName(s *segment, pos int64) (string, error) {
	for n := 0; ; n++ {
		name := filepath.Join(l.path, fmt.Sprintf("%s.%d.%d%s", logfile.SegmentName(s.base, logfile.LogSuffix), pos, n, logfile.CutSuffix))
		if _, err := l.env.fs.Stat(name); err != nil {
			return name, vfs.IgnoreNotExist(err)
		}
	}
}

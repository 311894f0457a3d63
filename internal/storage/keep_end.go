package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// MaxKeptBytes limits the .cut files of a partition. The copy delays a start or a change of the
// partition's leader, and nothing but an operator frees its space.
const MaxKeptBytes = 256 << 20

var errKeptEnough = fmt.Errorf("the %s files of a partition take at most %d MiB", logfile.CutSuffix, MaxKeptBytes>>20)

// Kept is the result of copying bytes to .cut files.
type Kept struct {
	Files []string
	// Err says why the files lack bytes.
	Err error
}

// String names the files.
func (k Kept) String() string {
	text := "nothing"
	if len(k.Files) > 0 {
		text = k.Files[0]
	}
	if len(k.Files) > 1 {
		text += " to " + filepath.Base(k.Files[len(k.Files)-1])
	}
	if k.Err != nil {
		text += fmt.Sprintf(" (the rest is not kept: %v)", k.Err)
	}
	return text
}

// KeepEnd durably copies what TruncateTo(offset) would remove to .cut files, one for each segment, the
// oldest bytes first. The log is unchanged and usable in any case.
func (l *Log) KeepEnd(offset int64) Kept {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil || offset >= l.end {
		return Kept{Err: err}
	}
	first := floor(l.segments, offset)
	var pos int64
	if err := l.pastDamage(func() (err error) { pos, _, err = l.findCut(l.segments[first], offset); return err }); err != nil {
		return Kept{Err: err}
	}
	return l.keep(l.segments[first:], pos)
}

// keep copies segments to .cut files, the first one from pos on.
func (l *Log) keep(segments []*segment, pos int64) (k Kept) {
	folder, err := logfile.ListFolder(l.env.fs, l.path)
	if err != nil {
		return Kept{Err: err}
	}
	room := max(0, MaxKeptBytes-folder.CutBytes())
	for _, s := range segments {
		end := min(s.size, pos+room)
		if end > pos {
			name, err := l.keepBytes(s, pos, end)
			if err != nil {
				return Kept{k.Files, err}
			}
			k.Files = append(k.Files, name)
		}
		if end < s.size {
			return Kept{k.Files, errKeptEnough}
		}
		room, pos = room-(end-pos), 0
	}
	return k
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

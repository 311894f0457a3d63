package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TempFile is a file without a name on the disk of a log. Its I/O waits for the disk's scheduler.
// One goroutine at a time may use it.
type TempFile struct{ file scheduledFile }

// tempName exists only for a moment. After a crash in that moment, Ottla and Kafka both remove it.
const tempName = "00000000000000000000.temp" + logfile.DeletedSuffix

// tempMargin is the space that temporary files leave free, at most a twentieth of the disk.
const tempMargin = 64 << 20

// CreateTemp creates a file that is gone when it is closed, or the process ends.
func (l *Log) CreateTemp() (*TempFile, error) {
	if err := l.dir.takesRecords(); err != nil {
		return nil, err
	}
	path := filepath.Join(l.Path(), tempName)
	if err := vfs.IgnoreNotExist(l.env.fs.Remove(path)); err != nil {
		return nil, err
	}
	f, err := l.env.fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_ = l.env.fs.Remove(path) // if this fails, the next call or the next start removes it
	return &TempFile{scheduledFile{File: f, dir: l.dir, kind: iosched.Read}}, nil
}

// WriteAt writes through to the disk, so that no flush finds the bytes in the page cache.
func (t *TempFile) WriteAt(p []byte, off int64) (int, error) {
	f, end := &t.file, off+int64(len(p))
	if u, err := f.dir.env.fs.Usage(f.dir.path); err == nil && u.Free < uint64(len(p))+min(tempMargin, u.Total/reservePart) {
		return 0, fmt.Errorf("the disk of %s is nearly full: %w", f.dir.path, syscall.ENOSPC)
	}
	if n, err := f.WriteAt(p, off); err != nil {
		return n, err
	}
	f.size = max(f.size, end)
	return len(p), f.dir.inSteps(iosched.Request{Kind: iosched.Checkpoint}, off, end, f.WriteBack)
}

// ReadAt implements io.ReaderAt.
func (t *TempFile) ReadAt(p []byte, off int64) (int, error) { return t.file.ReadAt(p, off) }

// Close frees the space.
func (t *TempFile) Close() error { return t.file.Close() }

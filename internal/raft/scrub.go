package raft

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"ottla/internal/vfs"
)

// A running node has the metadata in its memory, and would find damage to its files only at the next
// start, when it is too late. So the scrubber reads them as a start does. All damage has one repair:
//
//  1. The scrubber begins a new segment, and sets store.repair.
//  2. When all before that segment is applied, the loop makes a snapshot due.
//  3. The snapshotter writes it, and removes the older snapshots and the log before it.

// repair is damage that waits for a snapshot which reaches end.
type repair struct {
	damage *CorruptError
	end    int64
}

const (
	// scrubPause comes before each read, so that a pass reads the log at 20 MiB/s at most.
	scrubPause = 50 * time.Millisecond
	// scrubRetry is the time after a pass that has failed.
	scrubRetry = time.Minute
)

// scrubber checks the files once in an interval, and after a read has failed.
func (n *Node) scrubber() {
	for wait := n.scrubInterval; ; {
		var due <-chan time.Time
		if wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-n.served:
			return
		case <-due:
		case <-n.store.readFailed:
		}
		wait = n.scrubInterval
		if err := n.scrub(); err != nil && !errors.Is(err, ErrClosed) {
			n.logger.Warn("the metadata log cannot be checked or repaired; it is tried again", "error", err, "next try in", scrubRetry)
			wait = scrubRetry
		}
	}
}

// scrub is one pass. Files that retention removes meanwhile look like damage. So a fault counts only if a
// second check finds it too, which holds retention back and therefore does not pause.
func (n *Node) scrub() error {
	s := n.store
	if s.repair.Load() != nil {
		return nil
	}
	err := s.checkFiles(n.AppliedOffset(), n.pauseScrubber)
	if err == nil || errors.Is(err, ErrClosed) {
		return err
	}
	s.removing.Lock()
	err = s.checkFiles(n.AppliedOffset(), func() error { return nil })
	s.removing.Unlock()
	damage, damaged := errors.AsType[*CorruptError](err)
	if !damaged {
		return err
	}
	n.logger.Warn("a file of the metadata log is damaged; a new snapshot will replace it", "damage", damage)
	s.keepDamaged(damage.File)
	end, err := s.log.Roll()
	if err == nil {
		s.repair.Store(&repair{damage, end})
	}
	return err
}

func (n *Node) pauseScrubber() error {
	select {
	case <-n.served:
		return ErrClosed
	case <-time.After(scrubPause):
		return nil
	}
}

// checkFiles checks the snapshots, and the log below an applied offset. The rest may be changing.
func (s *store) checkFiles(applied int64, pause func() error) error {
	s.mu.Lock()
	snapshots, start := slices.Clone(s.snapshots), s.index.before.offset
	s.mu.Unlock()
	if err := s.checkLog(start, applied, pause); err != nil {
		return unreadable(err, syscall.EIO)
	}
	for _, f := range snapshots {
		if err := pause(); err != nil {
			return err
		}
		if _, err := loadSnapshot(s.fs, s.folder, f.id, s.codecs); err != nil {
			return unreadable(err, syscall.EIO, fs.ErrNotExist)
		}
	}
	return nil
}

func (s *store) checkLog(start, applied int64, pause func() error) error {
	segments, err := listSegments(s.fs, s.folder)
	if err != nil {
		return err
	}
	scan, err := scanLog(pacedFS{s.fs, pause}, segments, s.vote.durable.Load())
	switch {
	case scan == nil:
		return err
	case scan.index.before.offset <= start && scan.end() >= applied:
		return nil
	}
	reason := fmt.Sprintf("its segments have the offsets [%d, %d) instead of [%d, %d)", scan.index.before.offset, scan.end(), start, applied)
	return cmp.Or(scan.damage(), &CorruptError{File: s.folder, Offset: -1, Reason: reason})
}

// unreadable turns the error of a file into a *CorruptError if it has one of the causes.
func unreadable(err error, causes ...error) error {
	failed, ofFile := errors.AsType[*fs.PathError](err)
	if ofFile && slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) }) {
		return &CorruptError{File: failed.Path, Offset: -1, Reason: "it cannot be read: " + failed.Err.Error()}
	}
	return err
}

// repairAt returns the repair that a snapshot at an offset would finish, or nil.
func (s *store) repairAt(offset int64) *repair {
	if r := s.repair.Load(); r != nil && offset >= max(r.end, 1) { // the snapshot 0-0 may hold Kafka's first records
		return r
	}
	return nil
}

// finishRepair removes all files that a new snapshot replaces.
func (s *store) finishRepair(r *repair, id SnapshotID) error {
	if err := s.removeBefore(id); err != nil {
		return err
	}
	s.reportDropped(r.damage, id.EndOffset)
	s.repair.Store(nil)
	return nil
}

// pacedFS pauses before each read of a file.
type pacedFS struct {
	vfs.FS
	pause func() error
}

type pacedFile struct {
	vfs.File
	pause func() error
}

func (p pacedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	return pacedFile{f, p.pause}, err
}

// ReadAt fails if raft has truncated the file since it was opened. A scan would take io.EOF for its end.
func (p pacedFile) ReadAt(b []byte, pos int64) (int, error) {
	if err := p.pause(); err != nil {
		return 0, err
	}
	n, err := p.File.ReadAt(b, pos)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

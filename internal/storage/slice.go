package storage

import (
	"bytes"
	"cmp"
	"fmt"
	"io"

	"ottla/internal/vfs"
)

// Slice is a region of a segment's file. It has complete batches, except that a
// byte limit may cut the last one. The file stays open until Release, so the bytes
// are readable even after retention has removed the file. The zero Slice is empty.
//
// A truncation may remove its batches, after an unclean election even committed ones.
// The batches that take their place never reach the reader of the Slice:
//
//  1. ReadAt and Pin fail from then on.
//  2. sendfile puts references to the page cache into a socket, which stay there for as
//     long as the peer does not read. A truncation detaches whole pages from the file, and
//     zeroes the rest of the last one. The segment is then sealed, so that nothing is
//     written to that page again. The peer gets the old bytes or zeros, which are no batch.
//
// Rejected: copying the bytes above the high watermark. That is nearly all of replication,
// and does not cover unclean elections.
type Slice struct {
	segment *segment
	handle  vfs.File
	from    int64 // the offset that was asked for
	pos     int64
	length  int
	loaded  int64
	older   bool
	whole   bool

	log        *Log
	generation uint64 // of the log when it was read

	memory *memory // not nil for a MemorySlice, which uses only this and length
}

type memory struct {
	b       []byte
	release func()
}

// MemorySlice returns a Slice of batches in memory. Its Release calls release, which may be nil.
func MemorySlice(b []byte, release func()) Slice {
	return Slice{length: len(b), memory: &memory{b, release}}
}

// Len returns the length in bytes.
func (s *Slice) Len() int { return s.length }

// Loaded returns the bytes that its read did not find in the page cache.
func (s *Slice) Loaded() int64 { return s.loaded }

// Older tells whether the read could also have had records of a later segment. Waiting does not make such a Slice longer.
func (s *Slice) Older() bool { return s.older }

// Whole tells whether the region has all batches of the offsets that its read has asked for.
func (s *Slice) Whole() bool { return s.whole }

func (s *Slice) end() int64 { return s.pos + int64(s.length) }

// ReadAt reads from the region; off is relative to its beginning. If it returns
// fewer bytes than requested, it also returns an error: ErrTruncated, or io.EOF at the
// end of the region or file.
func (s *Slice) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= int64(s.length) {
		return 0, io.EOF
	}
	if s.memory != nil {
		return bytes.NewReader(s.memory.b).ReadAt(p, off)
	}
	n := min(int64(len(p)), int64(s.length)-off)
	got, err := s.handle.ReadAt(p[:n], s.pos+off)
	if s.truncated() {
		return 0, ErrTruncated
	}
	if int64(got) < n {
		s.log.noteUnreadable(s.from, s.generation, fmt.Errorf("%s: %w", s.segment.file.Path(), cmp.Or(err, io.EOF)))
	}
	if err == nil && got < len(p) {
		err = io.EOF
	}
	return got, err
}

// Memory returns the bytes of a MemorySlice, and nil for a region of a file.
func (s *Slice) Memory() []byte {
	if s.memory == nil {
		return nil
	}
	return s.memory.b
}

// File returns the open file and the position of the region's first byte, for sendfile. The file may be
// used only between Pin and Unpin. The Slice must not be empty. It returns nil for a MemorySlice, which
// must not be pinned, and for a region with bytes in the write buffer.
func (s *Slice) File() (vfs.File, int64) {
	if s.memory != nil || waitsFrom(s.handle) < s.end() {
		return nil, 0
	}
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.segment.sent = max(s.segment.sent, s.end())
	return s.handle, s.pos
}

// Pin makes truncations wait until Unpin, or returns ErrTruncated.
func (s *Slice) Pin() error {
	s.segment.sending.RLock()
	if s.truncated() {
		s.Unpin()
		return ErrTruncated
	}
	return nil
}

// Unpin ends a successful Pin.
func (s *Slice) Unpin() { s.segment.sending.RUnlock() }

// Release releases the file. It may be called again on the same variable. A copy of
// the Slice must not be released as well.
func (s *Slice) Release() {
	if s.segment != nil {
		s.segment.file.Release()
	} else if s.memory != nil && s.memory.release != nil {
		s.memory.release()
	}
	*s = Slice{}
}

// truncation has the size to which a segment was cut, and the generation that the log has had since.
type truncation struct {
	size       int64
	generation uint64
	previous   uint64 // the generation of the truncation before
}

// truncated tells whether bytes of the region may have been removed. Only the last truncation is known,
// so after several truncations it returns true.
func (s *Slice) truncated() bool {
	cut := s.segment.cut.Load()
	return cut != nil && cut.generation > s.generation && (cut.size < s.end() || cut.previous > s.generation)
}

// announceCut tells the slices of a segment that its file will be cut to s.size, and seals
// it if a socket may refer to the removed bytes. The caller holds write.
func (l *Log) announceCut(s *segment) {
	cut := &truncation{size: s.size, generation: l.generation}
	if last := s.cut.Load(); last != nil {
		cut.previous = last.generation
	}
	s.sending.Lock()
	s.cut.Store(cut)
	s.sending.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	// Bytes that an earlier process sent may still be in a socket. A log outside a Manager never uses
	// sendfile.
	sentEarlier := l.end < l.ownFrom && l.dir.flusher != nil
	s.sealed = s.size > 0 && (s.sent > s.size || sentEarlier)
}

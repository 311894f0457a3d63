package backup

import (
	"fmt"
	"io"
	"slices"
	"sort"

	"ottla/internal/backup/point"
	"ottla/internal/iosched"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// source is where a piece is in its log.
type source struct {
	point.Piece
	log   *storage.Log
	slice storage.Slice // empty while the file is not kept open
}

// scan finds the End, Size and CRC of a piece that has its Base. The caller releases the slice.
func (s *source) scan(upTo int64, buf *[]byte) (err error) {
	if s.slice, err = s.log.ReadFor(iosched.Upload, s.Base, upTo, pieceBytes, true); err != nil {
		return err
	}
	if s.slice.Len() == 0 {
		return errHeadIsBehind // compaction has left nothing
	}
	if err := readSlice(&s.slice, s.slice.Len(), buf); err != nil {
		return err
	}
	s.End = s.Base
	for pos, b := range extent.Split(*buf) {
		if b.CheckCRC() != nil || pos > 0 && b.BaseOffset() < s.End || b.NextOffset() <= s.End || b.NextOffset() > upTo {
			break
		}
		if extent.Compacted(b, s.End) {
			return errHeadIsBehind
		}
		s.End, s.Size = b.NextOffset(), int64(pos+len(b))
	}
	if s.Size == 0 {
		s.log.Recheck(s.Base, pieceBytes)
		return fmt.Errorf("the batch at offset %d is damaged", s.Base)
	}
	s.CRC = point.Checksum((*buf)[:s.Size])
	return nil
}

// read reads the piece again.
func (s *source) read(buf *[]byte) (err error) {
	if s.slice.Len() == 0 {
		if s.slice, err = s.log.ReadFor(iosched.Upload, s.Base, s.End, int(s.Size), true); err != nil {
			return err
		}
		defer s.slice.Release()
	}
	if s.slice.Len() >= int(s.Size) {
		if err := readSlice(&s.slice, int(s.Size), buf); err != nil || point.Checksum(*buf) == s.CRC {
			return err
		}
	}
	return fmt.Errorf("the records of %s from offset %d on were truncated or compacted while they were being uploaded", s.log.Path(), s.Base)
}

func readSlice(s *storage.Slice, size int, buf *[]byte) error {
	*buf = slices.Grow((*buf)[:0], size)[:size]
	if n, err := s.ReadAt(*buf, 0); n < size {
		return fmt.Errorf("read a segment: %w", err)
	}
	return nil
}

// pack is the body of an upload. It has one piece in memory.
type pack struct {
	sources []source
	size    int64

	mu     xsync.Mutex
	loaded *source
	buf    []byte
}

func (p *pack) ReadAt(dst []byte, pos int64) (n int, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := sort.Search(len(p.sources), func(i int) bool { return p.sources[i].Pos+p.sources[i].Size > pos })
	for i := first; n < len(dst); i++ {
		if i == len(p.sources) {
			return n, io.EOF
		}
		if s := &p.sources[i]; s != p.loaded {
			p.loaded = nil
			if err := s.read(&p.buf); err != nil {
				return n, err
			}
			p.loaded = s
		}
		n += copy(dst[n:], p.buf[pos+int64(n)-p.loaded.Pos:])
	}
	return n, nil
}

func (p *pack) release() {
	for i := range p.sources {
		p.sources[i].slice.Release()
	}
	p.loaded, p.buf = nil, nil
}

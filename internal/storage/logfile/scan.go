package logfile

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// Buffer sizes for reading headers: one for a search from an index entry, one for
// scanning a large part of a segment.
const (
	SearchBytes = 4 << 10
	ScanBytes   = 256 << 10
)

// Scanner iterates over the batches in a region of a segment. It reads one buffer at a
// time, or header by header if the batches are larger than the buffer.
//
//	for s.Next() {
//		… s.Header, s.Pos, s.Size …
//	}
//	if s.Err != nil { … }
//
// Next validates every header. An invalid header ends the scan with ErrBadHeader. A batch
// that extends past the region ends it with ErrTorn.
type Scanner struct {
	File vfs.File
	end  int64 // of the region, in bytes
	Buf  []byte
	at   int64 // file position of buf[0]
	n    int   // valid bytes in buf
	// Holes are ranges of known damage, which the scan skips.
	Holes []Span

	// The current batch. Header is a view of its first record.HeaderLen bytes.
	Header    record.Batch
	Pos, Size int64
	Err       error
}

// Errors that end a scan early.
var (
	ErrTorn      = errors.New("the file ends inside a record batch")
	ErrBadHeader = errors.New("no record batch")
	errCRC       = errors.New("wrong CRC-32C")
)

// NewScanner returns a scanner of the bytes [pos, end) of f that reads into buf.
func NewScanner(f vfs.File, pos, end int64, buf []byte) Scanner {
	return Scanner{File: f, end: end, Buf: buf, Pos: pos}
}

// Next advances to the next batch. It returns false at the end or on an error.
func (s *Scanner) Next() bool {
	if s.Err != nil {
		return false
	}
	s.Pos += s.Size
	s.Size = 0
	for _, hole := range s.Holes {
		if s.Pos >= hole.From && s.Pos < hole.To {
			s.Pos = hole.To
		}
	}
	switch left := s.end - s.Pos; {
	case left <= 0:
		return false
	case left < record.HeaderLen:
		s.Err = ErrTorn
		return false
	}
	header, err := s.Window(s.Pos, record.HeaderLen)
	if err != nil {
		s.Err = err
		return false
	}
	s.Header = record.Batch(header)
	s.Err = s.check()
	return s.Err == nil
}

// check validates the fields that the scan depends on.
func (s *Scanner) check() error {
	size := int64(s.Header.Length()) + record.OverheadLen
	switch {
	case s.Header.Magic() != record.Magic:
		return fmt.Errorf("%w: its magic is %d", ErrBadHeader, s.Header.Magic())
	case size < record.HeaderLen:
		return fmt.Errorf("%w: its length is %d", ErrBadHeader, s.Header.Length())
	case s.Header.BaseOffset() < 0 || s.Header.LastOffsetDelta() < 0:
		return fmt.Errorf("%w: its offsets are %d to %d", ErrBadHeader, s.Header.BaseOffset(), s.Header.LastOffset())
	case size > s.end-s.Pos:
		return ErrTorn
	}
	s.Size = size
	return nil
}

// Ahead returns a scanner of the batches after the current one. It reads into buf, so s stays valid.
func (s *Scanner) Ahead(buf []byte) Scanner {
	ahead := *s
	ahead.Buf, ahead.at, ahead.n = buf, s.Pos+s.Size, 0
	if from := ahead.at - s.at; from >= 0 && from < int64(s.n) {
		ahead.n = copy(buf, s.Buf[from:s.n])
	}
	return ahead
}

// Window returns n bytes at pos. n must not exceed the buffer's length. The result is
// valid until the next call.
func (s *Scanner) Window(pos int64, n int) ([]byte, error) {
	if pos < s.at || pos+int64(n) > s.at+int64(s.n) {
		want := int(min(int64(len(s.Buf)), s.end-pos))
		got, err := s.File.ReadAt(s.Buf[:want], pos)
		s.at, s.n = pos, got
		if got < n {
			if err == nil || errors.Is(err, io.EOF) {
				return nil, ErrTorn
			}
			return nil, err
		}
	}
	from := pos - s.at
	return s.Buf[from : from+int64(n)], nil
}

// CheckCRC verifies the checksum of the current batch. A batch larger than the buffer
// is read in chunks, so a corrupt length cannot cause a large allocation.
func (s *Scanner) CheckCRC() error {
	if s.Size <= int64(len(s.Buf)) {
		b, err := s.Window(s.Pos, int(s.Size))
		if err != nil {
			return err
		}
		s.Header = record.Batch(b[:record.HeaderLen])
		return record.Batch(b).CheckCRC()
	}
	const covered = 21 // the CRC covers what follows it
	want, sum := s.Header.CRC(), uint32(0)
	for at := s.Pos + covered; at < s.Pos+s.Size; {
		n := int(min(int64(len(s.Buf)), s.Pos+s.Size-at))
		b, err := s.Window(at, n)
		if err != nil {
			return err
		}
		sum = crc32.Update(sum, castagnoli, b)
		at += int64(n)
	}
	header, err := s.Window(s.Pos, record.HeaderLen)
	if err != nil {
		return err
	}
	s.Header = record.Batch(header)
	if sum != want {
		return fmt.Errorf("%w: it is %08x, that of the content %08x", errCRC, want, sum)
	}
	return nil
}

// ReadBatch reads the current batch into a new buffer.
func (s *Scanner) ReadBatch() (record.Batch, error) {
	b := make([]byte, s.Size)
	return record.Batch(b), ReadFull(s.File, b, s.Pos)
}

// Marker returns the transaction marker in the current batch, if any. A malformed
// control record ends no transaction.
func (s *Scanner) Marker(codecs *record.Codecs) (*record.EndTxnMarker, int64, error) {
	if !s.Header.IsControl() || !s.Header.HasProducer() {
		return nil, 0, nil
	}
	b, err := s.ReadBatch()
	if err != nil {
		return nil, 0, err
	}
	end, timestamp, err := EndTxnMarker(b, codecs)
	if err != nil {
		return nil, 0, nil //nolint:nilerr // the batch is intact; the producer wrote this content
	}
	return end, timestamp, nil
}

// Span is the range [From, To) of bytes or of offsets.
type Span struct{ From, To int64 }

// IsBadCRC tells whether the error is a wrong CRC and not a failed read.
func IsBadCRC(err error) bool {
	var invalid *record.InvalidError
	return errors.As(err, &invalid) || errors.Is(err, errCRC)
}

package delay

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// File is a temporary file. It is gone when it is closed, or the process ends.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// errSpill wraps a failed read of a File. What it had must be read from the log again.
var errSpill = errors.New("a temporary file cannot be read")

// spill keeps regions in a few files. A file is closed with its last region.
type spill struct {
	create func() (File, error)
	last   *spillFile
	// bytes are those of all regions.
	bytes int64
}

type spillFile struct {
	File
	size    int64
	regions int
}

// region is an immutable part of a file.
type region struct {
	*io.SectionReader
	file *spillFile
}

const (
	// minFileBytes and fileShare keep the files few: the last grows to that part of all regions.
	minFileBytes = 64 << 20
	fileShare    = 4
	writeBuffer  = 256 << 10
)

// write makes a region of what fill writes, which is about so many bytes. After an error nothing has changed.
func (s *spill) write(bytes int64, fill func(*bufio.Writer) error) (region, error) {
	f := s.last
	if f == nil || f.size > max(minFileBytes, s.bytes/fileShare) {
		file, err := s.create()
		if err != nil {
			return region{}, err
		}
		f = &spillFile{File: file}
	}
	at := io.NewOffsetWriter(f, f.size)
	w := bufio.NewWriterSize(at, int(min(bytes, writeBuffer)))
	err := fill(w)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		s.closeIfUnused(f)
		return region{}, err
	}
	size, _ := at.Seek(0, io.SeekCurrent) // it only returns the position
	r := region{io.NewSectionReader(f, f.size, size), f}
	s.last, s.bytes, f.size, f.regions = f, s.bytes+size, f.size+size, f.regions+1
	return r, nil
}

func (s *spill) release(r region) {
	s.bytes -= r.Size()
	r.file.regions--
	s.closeIfUnused(r.file)
}

func (s *spill) closeIfUnused(f *spillFile) {
	if f.regions > 0 {
		return
	}
	_ = f.Close() // nothing in it is needed
	if f == s.last {
		s.last = nil
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const checksumLen = 4

// writeChecked writes p and its checksum. A bufio.Writer keeps its error for Flush.
func writeChecked(w *bufio.Writer, p []byte) {
	_, _ = w.Write(p)
	_, _ = w.Write(binary.BigEndian.AppendUint32(w.AvailableBuffer(), crc32.Checksum(p, castagnoli)))
}

// readChecked fills p with the bytes of writeChecked, and returns them without the checksum.
func readChecked(r io.Reader, p []byte) ([]byte, error) {
	_, err := io.ReadFull(r, p)
	if err == nil {
		p, err = checked(p)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSpill, err)
	}
	return p, nil
}

// checked returns the bytes of writeChecked without the checksum.
func checked(p []byte) ([]byte, error) {
	n := len(p) - checksumLen
	if crc32.Checksum(p[:n], castagnoli) != binary.BigEndian.Uint32(p[n:]) {
		return nil, errors.New("its checksum is wrong")
	}
	return p[:n], nil
}

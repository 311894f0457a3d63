package delay

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"ottla/internal/record"
)

// blocks is the format of a run: a stream of bytes in blocks that are compressed and checked one by one.
// So a reader holds one block, however large a record is. Each has its length before it.
type blocks struct {
	codecs *record.Codecs
	codec  record.Compression
	// size is that of a block without compression.
	size int
}

const (
	lengthLen = 4
	// plainBlockShare is the part of a run's size that a block has. Compression needs larger ones.
	plainBlockShare, compressedBlockShare = 1024, 64
	minBlockBytes, maxBlockBytes          = 64, 32 << 10
)

// newBlocks returns the format for a run of about so many bytes.
func newBlocks(codecs *record.Codecs, compressed bool, bytes int) blocks {
	codec, share := record.None, plainBlockShare
	if compressed {
		codec, share = record.Zstd, compressedBlockShare
	}
	return blocks{codecs, codec, max(minBlockBytes, min(bytes/share, maxBlockBytes))}
}

// blockWriter keeps its first error for close.
type blockWriter struct {
	blocks
	to            *bufio.Writer
	plain, packed []byte
	err           error
}

func (w *blockWriter) write(p []byte) {
	for len(p) > 0 && w.err == nil {
		n := min(len(p), w.size-len(w.plain))
		w.plain, p = append(w.plain, p[:n]...), p[n:]
		if len(w.plain) == w.size {
			w.flush()
		}
	}
}

func (w *blockWriter) flush() {
	block := w.plain
	if w.codec != record.None {
		w.packed, w.err = w.codecs.Compress(w.packed[:0], w.codec, record.DefaultLevel, w.plain)
		block = w.packed
	}
	_, _ = w.to.Write(binary.BigEndian.AppendUint32(w.to.AvailableBuffer(), uint32(len(block)))) // it keeps its error for Flush
	writeChecked(w.to, block)
	w.plain = w.plain[:0]
}

func (w *blockWriter) close() error {
	if len(w.plain) > 0 && w.err == nil {
		w.flush()
	}
	return w.err
}

// blockReader takes its memory at the first read, so a run that is due later takes none.
type blockReader struct {
	blocks
	from io.Reader
	// next is the length of the next block.
	next    int
	started bool
	buf     []byte
	unread  []byte
}

// read fills p. Each error is an errSpill.
func (r *blockReader) read(p []byte) error {
	for len(p) > 0 {
		if len(r.unread) == 0 {
			if err := r.load(); err != nil {
				return fmt.Errorf("%w: %w", errSpill, err)
			}
		}
		n := copy(p, r.unread)
		p, r.unread = p[n:], r.unread[n:]
	}
	return nil
}

// load reads a block together with the length of the next, which saves a call for each.
func (r *blockReader) load() error {
	if !r.started {
		var first [lengthLen]byte
		if _, err := io.ReadFull(r.from, first[:]); err != nil {
			return err
		}
		r.next, r.started = int(binary.BigEndian.Uint32(first[:])), true
	}
	if r.next <= 0 || r.next > 2*r.size { // compression may add a little
		return fmt.Errorf("a temporary file of delayed records is damaged: it has a block with the impossible length %d", r.next)
	}
	stored, n := r.buf, r.next+checksumLen
	if r.codec != record.None || cap(stored) < n+lengthLen {
		stored = make([]byte, n+lengthLen)
	}
	got, err := io.ReadFull(r.from, stored[:n+lengthLen])
	if r.next = 0; err == nil {
		r.next = int(binary.BigEndian.Uint32(stored[n:got]))
	} else if got != n { // no length follows the last block
		return err
	}
	block, err := checked(stored[:n])
	if err == nil && r.codec != record.None {
		block, err = r.codecs.Decompress(r.buf[:0], r.codec, block, r.size)
	}
	r.buf, r.unread = block, block
	return err
}

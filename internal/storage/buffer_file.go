package storage

import (
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// A page holds the waiting bytes of one block of a file. So the pages of the buffer also count the
// disk space that it needs.
type page [pageBytes]byte

const pageBytes = 4 << 10

var pages = sync.Pool{New: func() any { return new(page) }}

// bufferedFS opens segments as bufferedFile.
type bufferedFS struct{ vfs.FS }

func (b bufferedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := b.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, logfile.LogSuffix) {
		return f, err
	}
	return &bufferedFile{file: f}, nil
}

// bufferedFile is an open segment whose last bytes may wait in the buffer. ReadAt sees those bytes, and
// each method that changes or syncs the file writes them first. Code that uses the descriptor bypasses
// the buffer, so it must ask waitsFrom where the file's own bytes end.
//
// A segment stays open while it has unsynced bytes. So Close drops waiting bytes only for a log that is
// deleted or has failed.
//
// The buffer may also keep a copy of the last bytes that are written already. Only ReadAt uses that copy.
type bufferedFile struct {
	// file is not embedded, so that a new method of vfs.File cannot bypass the buffer unnoticed.
	file    vfs.File
	writing xsync.Mutex // held while the waiting bytes are written

	// mu guards the remaining fields.
	mu     sync.Mutex
	buffer *buffer
	// The buffer has the bytes [from, to). Those below written are a copy, and the others wait.
	from, written, to int64
	// pages hold those bytes. The first page is for the block that contains from.
	pages []*page
}

// waitsFrom returns the position of the first byte that is only in the buffer, or math.MaxInt64.
func waitsFrom(h vfs.File) int64 {
	if from, to := waitingIn(h); from < to {
		return from
	}
	return math.MaxInt64
}

// waitingIn returns the positions of the bytes that wait. h may be nil.
func waitingIn(h vfs.File) (from, to int64) {
	f, ok := h.(*bufferedFile)
	if !ok {
		return 0, 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.written, f.to
}

// hold appends n bytes of batches at pos, the end of the file. It returns false if the buffer has no
// room. The caller holds Log.write.
func (f *bufferedFile) hold(b *buffer, batches []record.Batch, pos, n int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := f.written == f.to
	if !f.add(b, batches, pos, n) {
		return false
	}
	if first {
		b.files.Add(1)
	}
	return true
}

// keep copies n bytes of batches that have just been written at pos, and drops older copies. The caller
// holds Log.write.
func (f *bufferedFile) keep(b *buffer, batches []record.Batch, pos, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.freeHeld(pos + n - keptBytes)
	if b.hasRoomForCopies() && f.add(b, batches, pos, n) {
		f.written = f.to
	}
}

// add is hold for a caller who holds mu.
func (f *bufferedFile) add(b *buffer, batches []record.Batch, pos, n int64) bool {
	if f.from == f.to || f.to != pos { // the copy may lack the last write
		f.freeHeld(f.to)
		f.buffer, f.from, f.written, f.to = b, pos, pos, pos
	}
	more := int((pos+n-1)/pageBytes-f.from/pageBytes) + 1 - len(f.pages)
	if !b.take(more) {
		return false
	}
	for range more {
		f.pages = append(f.pages, pages.Get().(*page))
	}
	for _, rest := range batches {
		for len(rest) > 0 {
			copied := copy(f.pageFrom(f.to), rest)
			rest, f.to = rest[copied:], f.to+int64(copied)
		}
	}
	return true
}

// pageFrom returns the page of a position, from that position on. The caller holds mu.
func (f *bufferedFile) pageFrom(pos int64) []byte {
	return f.pages[pos/pageBytes-f.from/pageBytes][pos%pageBytes:]
}

// pieces yields the buffer's bytes from a position on. The caller holds mu.
func (f *bufferedFile) pieces(pos int64, yield func([]byte) bool) {
	for pos < f.to {
		piece := f.pageFrom(pos)
		piece = piece[:min(int64(len(piece)), f.to-pos)]
		pos += int64(len(piece))
		if !yield(piece) {
			return
		}
	}
}

func (f *bufferedFile) ReadAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	if end := off + int64(len(p)); end <= f.from || f.written == f.to && (off < f.from || end > f.to) {
		f.mu.Unlock()
		return f.file.ReadAt(p, off)
	}
	inFile := int(max(f.from-off, 0))
	n := inFile
	f.pieces(off+int64(inFile), func(piece []byte) bool {
		n += copy(p[n:], piece)
		return n < len(p)
	})
	f.mu.Unlock()
	if inFile > 0 {
		if got, err := f.file.ReadAt(p[:inFile], off); got < inFile {
			return got, err
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// drain writes the waiting bytes of a file, and frees its pages. Appends and reads go on meanwhile. After an error the
// bytes still wait, and the caller takes the dir offline: the journal then keeps them.
func drain(h vfs.File) error {
	f, ok := h.(*bufferedFile)
	if !ok {
		return nil
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	var pieces [][]byte
	f.mu.Lock()
	b, from, to := f.buffer, f.written, f.to
	f.pieces(from, func(piece []byte) bool { pieces = append(pieces, piece); return true })
	if from == to {
		f.freeHeld(to)
	}
	f.mu.Unlock()
	if from == to {
		return nil
	}
	_, err := f.file.Writev(pieces, from)
	if vfs.IsNoSpace(err) {
		b.dir.releaseReserve()
		_, err = f.file.Writev(pieces, from)
	}
	if err == nil {
		f.free(to)
	}
	return err
}

// free releases the bytes below a position, and returns their pages to the buffer.
func (f *bufferedFile) free(below int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.freeHeld(below)
}

func (f *bufferedFile) freeHeld(below int64) {
	below = min(max(below, f.from), f.to)
	n := len(f.pages)
	if below < f.to {
		n = int(below/pageBytes - f.from/pageBytes)
	} else if f.written < f.to {
		f.buffer.files.Add(-1)
	}
	f.from, f.written = below, max(f.written, below)
	if n == 0 {
		return
	}
	for _, p := range f.pages[:n] {
		pages.Put(p)
	}
	if f.pages = slices.Delete(f.pages, 0, n); len(f.pages) == 0 {
		f.pages = nil // an idle file keeps no list
	}
	f.buffer.give(n)
}

// beforeWrite drains the file, unless the write only follows a copy.
func (f *bufferedFile) beforeWrite(off int64) error {
	if from, to := waitingIn(f); from == to && off >= to {
		return nil
	}
	return drain(f)
}

func (f *bufferedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.beforeWrite(off); err != nil {
		return 0, err
	}
	return f.file.WriteAt(p, off)
}

func (f *bufferedFile) Writev(bufs [][]byte, off int64) (int, error) {
	if err := f.beforeWrite(off); err != nil {
		return 0, err
	}
	return f.file.Writev(bufs, off)
}

func (f *bufferedFile) Size() (int64, error) {
	if from, to := waitingIn(f); from < to {
		return to, nil
	}
	return f.file.Size()
}

func (f *bufferedFile) Truncate(size int64) error {
	return f.afterDrain(func() error { return f.file.Truncate(size) })
}

func (f *bufferedFile) Allocate(size int64) error {
	return f.afterDrain(func() error { return f.file.Allocate(size) })
}

func (f *bufferedFile) WriteBack(off, n int64) error {
	return f.afterDrain(func() error { return f.file.WriteBack(off, n) })
}

func (f *bufferedFile) Sync() error { return f.afterDrain(f.file.Sync) }

func (f *bufferedFile) afterDrain(do func() error) error {
	if err := drain(f); err != nil {
		return err
	}
	return do()
}

func (f *bufferedFile) Close() error {
	f.free(math.MaxInt64)
	return f.file.Close()
}

// Fd returns the descriptor of the file, which lacks the bytes from waitsFrom on.
func (f *bufferedFile) Fd() (uintptr, bool) { return f.file.Fd() }

func (f *bufferedFile) Name() string { return f.file.Name() }

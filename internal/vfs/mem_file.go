package vfs

import (
	"bytes"
	"io"
	"io/fs"
	"slices"
	"syscall"
)

// BlockSize is the unit in which Mem counts space, in bytes. Each unsynced
// block survives a crash or not.
const BlockSize = 4096

// maxMemFile limits the length of a file, in bytes, so that a wrong offset is
// an error and does not create gigabytes of empty blocks.
const maxMemFile = 1 << 36

// block is the start of one block. The rest reads as zeros, and a nil block takes
// no space. Its bytes never change, so both versions of a file and any number of
// crash clones share them. Only the version that programs see appends in place.
type block []byte

var zeroBlock [BlockSize]byte

// with returns the block after a write of p at an offset in it.
func (b block) with(p []byte, at int) block {
	if bytes.Equal(p, zeroBlock[:]) {
		return block{} // a new journal is megabytes of these
	}
	if at >= len(b) {
		return append(append(b, make([]byte, at-len(b))...), p...)
	}
	return slices.Concat(b[:at], p, b[min(at+len(p), len(b)):])
}

// cut returns at most n bytes of the block. An append to them copies them.
func (b block) cut(n int) block { return slices.Clip(b[:min(n, len(b))]) }

// memContent is the content of a file, twice: as programs see it, and as on disk.
type memContent struct {
	blocks []block
	size   int64
	space  int64 // bytes of the non-nil blocks: the used space

	dirty    map[int]bool // blocks written since they were last durable
	disk     []block
	diskSize int64
	minSize  int64 // the smallest size since the last sync
	listed   int   // its place in Mem.unsynced, from 1; 0 if it is not there
	losses   int   // failed calls of Syncer.Sync while it was unsynced
}

// changing returns the content of a file, and lists it as unsynced.
func (m *Mem) changing(n *memNode) *memContent {
	c := &n.content
	if c.listed == 0 {
		m.unsynced = append(m.unsynced, c)
		c.listed = len(m.unsynced)
	}
	return c
}

// unlist removes a file from the unsynced ones.
func (m *Mem) unlist(c *memContent) {
	if n := len(m.unsynced); c.listed > 0 {
		last := m.unsynced[n-1]
		m.unsynced[c.listed-1], last.listed = last, c.listed
		m.unsynced, c.listed = slices.Delete(m.unsynced, n-1, n), 0
	}
}

// blockCount returns the number of blocks for size bytes.
func blockCount(size int64) int { return int((size + BlockSize - 1) / BlockSize) }

// readAt copies the bytes at off. At the end of the file it returns fewer bytes
// than p has.
func (c *memContent) readAt(p []byte, off int64) int {
	n := int(min(int64(len(p)), max(0, c.size-off)))
	for done := 0; done < n; {
		i, in := int((off+int64(done))/BlockSize), int((off+int64(done))%BlockSize)
		part := p[done:min(n, done+BlockSize-in)]
		b := c.block(i)
		clear(part[copy(part, b[min(in, len(b)):]):])
		done += len(part)
	}
	return n
}

func (c *memContent) block(i int) block {
	if i < len(c.blocks) {
		return c.blocks[i]
	}
	return nil
}

// writeAt stores p at off as far as free bytes for new blocks suffice. It
// returns the bytes written and the space taken.
func (c *memContent) writeAt(p []byte, off, free int64) (n int, took int64) {
	for n < len(p) {
		i, in := int((off+int64(n))/BlockSize), int((off+int64(n))%BlockSize)
		if c.block(i) == nil {
			if took+BlockSize > free {
				break
			}
			took += BlockSize
		}
		part := p[n:min(len(p), n+BlockSize-in)]
		c.set(i, c.block(i).with(part, in))
		n += len(part)
		c.size = max(c.size, off+int64(n))
	}
	c.space += took
	return n, took
}

// set replaces block i, which is then dirty.
func (c *memContent) set(i int, b block) {
	if c.dirty == nil {
		c.dirty = make(map[int]bool)
	}
	c.blocks = extend(c.blocks, i+1)
	c.blocks[i], c.dirty[i] = b, true
}

// allocate takes the space of the first size bytes as far as free suffices.
// After a crash the file may have that length, but the space is not taken.
func (c *memContent) allocate(size, free int64) (took int64, ok bool) {
	n := blockCount(size)
	c.blocks = extend(c.blocks, n)
	for i := range n {
		if c.blocks[i] != nil {
			continue
		}
		if took+BlockSize > free {
			c.space += took
			return took, false
		}
		c.blocks[i] = block{}
		took += BlockSize
	}
	c.space += took
	c.size = max(c.size, size)
	return took, true
}

// truncate cuts or extends to size and returns the space that became free.
func (c *memContent) truncate(size int64) (freed int64) {
	if size < c.size {
		keep := blockCount(size)
		for i := keep; i < len(c.blocks); i++ {
			if c.blocks[i] != nil {
				freed += BlockSize
			}
			delete(c.dirty, i)
		}
		c.blocks = c.blocks[:min(keep, len(c.blocks))]
		if in := size % BlockSize; in != 0 && c.block(keep-1) != nil {
			c.set(keep-1, c.block(keep-1).cut(int(in)))
		}
		c.minSize = min(c.minSize, size)
	}
	c.size = size
	c.space -= freed
	return freed
}

// sync makes the current content durable.
func (c *memContent) sync() {
	if c.minSize < c.diskSize {
		c.disk = cut(c.disk, c.minSize)
	}
	for i := range c.dirty {
		c.disk = extend(c.disk, i+1)
		c.disk[i] = c.blocks[i]
	}
	c.lose()
	c.diskSize, c.minSize = c.size, c.size
}

// lose simulates the effect of a failed fsync on the page cache of Linux: the
// pages that could not be written count as clean, so a second fsync succeeds
// without them.
func (c *memContent) lose() { clear(c.dirty) }

// cut returns the blocks after a truncation to size, without changing the
// originals.
func cut(blocks []block, size int64) []block {
	keep := blockCount(size)
	if keep > len(blocks) {
		return blocks
	}
	blocks = slices.Clone(blocks[:keep])
	if in := size % BlockSize; in != 0 {
		blocks[keep-1] = blocks[keep-1].cut(int(in))
	}
	return blocks
}

func extend(blocks []block, n int) []block {
	if n <= len(blocks) {
		return blocks
	}
	return append(blocks, make([]block, n-len(blocks))...)
}

// memFile is an open file of a Mem.
type memFile struct {
	fs                 *Mem
	node               *memNode
	name               string
	readable, writable bool
	closed             bool
	reported           int // of the content's losses
}

var _ File = (*memFile)(nil)

// begin takes the lock and checks that the call is allowed. The caller must
// unlock even after an error.
func (f *memFile) begin(op string, allowed bool, off int64) error {
	f.fs.mu.Lock()
	var err error
	switch {
	case f.closed:
		err = fs.ErrClosed
	case f.node.isDir():
		err = syscall.EISDIR
	case !allowed:
		err = syscall.EBADF
	case off < 0:
		err = fs.ErrInvalid
	}
	if err != nil {
		return pathErr(op, f.name, err)
	}
	return nil
}

// ReadAt reads at a position; io.EOF comes with the last bytes or alone.
func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	err := f.begin("read", f.readable, off)
	defer f.fs.mu.Unlock()
	if err != nil {
		return 0, err
	}
	n := f.node.content.readAt(p, off)
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt writes at a position.
func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	return f.Writev([][]byte{p}, off)
}

// Writev writes bufs at a position in one atomic step.
func (f *memFile) Writev(bufs [][]byte, off int64) (int, error) {
	err := f.begin("write", f.writable, off)
	defer f.fs.mu.Unlock()
	if err != nil {
		return 0, err
	}
	total := 0
	for _, b := range bufs {
		if off+int64(total+len(b)) > maxMemFile {
			return total, pathErr("write", f.name, syscall.EFBIG)
		}
		n, took := f.fs.changing(f.node).writeAt(b, off+int64(total), f.fs.freeBytes())
		f.fs.used += took
		total += n
		if n < len(b) {
			return total, pathErr("write", f.name, syscall.ENOSPC)
		}
	}
	return total, nil
}

// freeBytes returns the free space.
func (m *Mem) freeBytes() int64 {
	if m.capacity == 0 {
		return unlimited
	}
	return m.capacity - m.used
}

// Truncate cuts or extends the file.
func (f *memFile) Truncate(size int64) error {
	err := f.begin("truncate", f.writable, size)
	defer f.fs.mu.Unlock()
	if err == nil {
		f.fs.used -= f.fs.changing(f.node).truncate(size)
	}
	return err
}

// Allocate takes the space of the first bytes.
func (f *memFile) Allocate(size int64) error {
	err := f.begin("allocate", f.writable, size)
	defer f.fs.mu.Unlock()
	if err != nil {
		return err
	}
	if size > maxMemFile {
		return pathErr("allocate", f.name, syscall.EFBIG)
	}
	took, ok := f.fs.changing(f.node).allocate(size, f.fs.freeBytes())
	f.fs.used += took
	if !ok {
		return pathErr("allocate", f.name, syscall.ENOSPC)
	}
	return nil
}

// Sync makes everything written before it durable.
func (f *memFile) Sync() error {
	err := f.begin("sync", true, 0)
	defer f.fs.mu.Unlock()
	if err == nil && f.reported != f.node.content.losses {
		// Linux reports a failed write-back once to each open descriptor of the file.
		f.reported = f.node.content.losses
		return pathErr("sync", f.name, syscall.EIO)
	}
	if err == nil {
		f.node.content.sync()
		f.fs.unlist(&f.node.content)
	}
	return err
}

// dropUnsynced is used by Fault for a Sync that fails.
func (f *memFile) dropUnsynced() {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.node.content.lose()
	f.fs.failed = append(f.fs.failed, f.name)
}

// Size is the length of the file.
func (f *memFile) Size() (int64, error) {
	err := f.begin("stat", true, 0)
	defer f.fs.mu.Unlock()
	return f.node.content.size, err
}

// WriteBack does nothing: a crash may keep or lose unsynced bytes either way.
func (f *memFile) WriteBack(int64, int64) error { return nil }

// Fd is false: there is no descriptor.
func (f *memFile) Fd() (uintptr, bool) { return 0, false }

// Name is the path that the file was opened with.
func (f *memFile) Name() string { return f.name }

// Close closes the file; it makes nothing durable.
func (f *memFile) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.closed {
		return pathErr("close", f.name, fs.ErrClosed)
	}
	f.close()
	return nil
}

// close is Close for a caller that holds the lock.
func (f *memFile) close() {
	f.closed = true
	f.node.handles--
	f.fs.release(f.node)
}

package vfs

// directFile is a file of a Mem that was opened with Direct. As on Linux, each write becomes durable on
// its own, and Sync does nothing. So the end of one write says nothing about a write that began earlier.
type directFile struct{ *memFile }

// WriteAt writes at a position, durably.
func (f directFile) WriteAt(p []byte, off int64) (int, error) { return f.Writev([][]byte{p}, off) }

// Writev writes bufs at a position, durably.
func (f directFile) Writev(bufs [][]byte, off int64) (int, error) {
	n, err := f.memFile.Writev(bufs, off)
	if err == nil {
		err = directWrite{f.memFile, off, off + int64(n)}.Sync()
	}
	return n, err
}

// Sync does nothing.
func (directFile) Sync() error { return nil }

// directWrite is a write to a directFile that has begun. Until its Sync, a crash may keep any of its blocks.
type directWrite struct {
	file     *memFile
	from, to int64
}

// Sync makes the blocks of this write durable, and the length of the file up to its end.
func (w directWrite) Sync() error {
	err := w.file.begin("write", true, 0)
	defer w.file.fs.mu.Unlock()
	if err != nil {
		return err
	}
	c := &w.file.node.content
	if c.minSize < c.diskSize {
		c.disk, c.diskSize = cut(c.disk, c.minSize), c.minSize
	}
	for i := int(w.from / BlockSize); i < blockCount(w.to); i++ {
		if c.dirty[i] {
			c.disk = extend(c.disk, i+1)
			c.disk[i] = c.blocks[i]
			delete(c.dirty, i)
		}
	}
	c.diskSize = max(c.diskSize, min(w.to, c.size))
	c.minSize = c.diskSize
	return nil
}

// dropUnsynced is used by Fault for a write that fails.
func (w directWrite) dropUnsynced() {
	w.file.fs.mu.Lock()
	defer w.file.fs.mu.Unlock()
	for i := int(w.from / BlockSize); i < blockCount(w.to); i++ {
		delete(w.file.node.content.dirty, i)
	}
}

// faultDirectFile is a directFile below a Fault. A write counts as OpWrite when it begins, and as OpSync
// when it becomes durable. So a rule can hold up one write while later ones finish, or crash in between.
type faultDirectFile struct {
	*faultFile
	direct directFile
}

// WriteAt counts as OpWrite and OpSync.
func (f faultDirectFile) WriteAt(p []byte, off int64) (int, error) { return f.Writev([][]byte{p}, off) }

// Writev counts as one OpWrite and one OpSync.
func (f faultDirectFile) Writev(bufs [][]byte, off int64) (int, error) {
	n, err := f.faultFile.Writev(bufs, off)
	if err == nil {
		err = f.fault.sync(OpSync, f.Name(), directWrite{f.direct.memFile, off, off + int64(n)})
	}
	return n, err
}

// Sync does nothing, and is not counted.
func (faultDirectFile) Sync() error { return nil }

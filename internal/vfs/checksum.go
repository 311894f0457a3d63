package vfs

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrDiffers is wrapped by Checksum.Verify.
var ErrDiffers = errors.New("the bytes differ when they are read again; check the disk")

// Checksum is the length and the CRC of the bytes that a copy must have before its original is removed.
type Checksum struct {
	size int64
	crc  uint32
}

// verifyBytes is the size of the reads of Verify.
const verifyBytes = 128 << 10

// Add takes the next bytes.
func (c *Checksum) Add(p []byte) {
	c.size, c.crc = c.size+int64(len(p)), crc32.Update(c.crc, crc32.IEEETable, p)
}

// Write is Add for an io.Writer.
func (c *Checksum) Write(p []byte) (int, error) {
	c.Add(p)
	return len(p), nil
}

// Verify fails unless r begins with the bytes that were added. name is for the error.
func (c *Checksum) Verify(name string, r io.ReaderAt) error {
	var found Checksum
	_, err := io.CopyBuffer(&found, io.NewSectionReader(r, 0, c.size), make([]byte, min(c.size+1, verifyBytes)))
	if err == nil && found != *c {
		return fmt.Errorf("%s: %w", name, ErrDiffers)
	}
	return err
}

// SyncAndVerify makes a copy durable, and reads it back.
func (c *Checksum) SyncAndVerify(f File) error {
	if err := f.Sync(); err != nil {
		return err
	}
	return c.Verify(f.Name(), f)
}

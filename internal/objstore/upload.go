package objstore

import (
	"errors"
	"io"
	"net"
	"sync"
)

// transferBytes is the size of the reads and writes of a body.
const transferBytes = 256 << 10

var transferBuffers = sync.Pool{New: func() any { return new([transferBytes]byte) }}

// transfer copies size bytes of src from pos, or fewer if src ends.
func transfer(dst io.Writer, src io.ReaderAt, pos, size int64) (int64, error) {
	return copyBuffered(dst, io.NewSectionReader(src, pos, size))
}

func copyBuffered(dst io.Writer, src io.Reader) (int64, error) {
	buf := transferBuffers.Get().(*[transferBytes]byte)
	defer transferBuffers.Put(buf)
	return io.CopyBuffer(dst, src, buf[:])
}

// uploadConn sends a body in steps of transferBytes. net/http would take 32 KiB.
type uploadConn struct{ net.Conn }

func (c uploadConn) ReadFrom(body io.Reader) (int64, error) {
	return copyBuffered(struct{ io.Writer }{c.Conn}, body)
}

// upload is the body of a Put for a goroutine that may outlive the call.
type upload struct {
	size int64

	mu   sync.Mutex
	body io.ReaderAt // nil after end
	err  error       // of body
}

func (u *upload) ReadAt(p []byte, pos int64) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.body == nil {
		return 0, io.ErrClosedPipe
	}
	n, err := u.body.ReadAt(p, pos)
	switch {
	case n == len(p):
		return n, nil
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	u.err = err
	return n, err
}

func (u *upload) copyTo(dst io.Writer) error {
	_, err := transfer(dst, u, 0, u.size)
	return err
}

// end waits for a running read and fails all later ones. It returns the error of the body,
// for which the store is not to blame.
func (u *upload) end() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.body = nil
	return u.err
}

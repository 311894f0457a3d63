package server

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"ottla/internal/api"
)

const canSendfile = true

// sendfileStep is the maximum number of bytes per call, so that progress is
// visible.
const sendfileStep = 4 << 20

// sendfile sends a source, which begins at pos of a file, from the page cache to the
// socket. It does not use or change the file's offset, so many connections can
// send from one file at once. With io.Copy they would share the offset.
func (c *conn) sendfile(source api.Source, fd uintptr, pos int64) error {
	defer c.writing.Store(0)
	n := source.Len() // as a variable of the loop it would be allocated for each turn
	for n > 0 {
		c.writing.Store(c.server.tick.Load() + 1)
		sent, failed := 0, error(nil)
		err := c.raw.Write(func(socket uintptr) bool {
			if failed = source.Pin(); failed != nil {
				return true
			}
			defer source.Unpin()
			for {
				sent, failed = unix.Sendfile(int(socket), int(fd), &pos, min(n, sendfileStep))
				if !errors.Is(failed, unix.EINTR) {
					return !errors.Is(failed, unix.EAGAIN)
				}
			}
		})
		switch {
		case err != nil:
			return c.unwritten(err)
		case errors.Is(failed, unix.EPIPE), errors.Is(failed, unix.ECONNRESET):
			return c.unwritten(fmt.Errorf("sendfile: %w", failed))
		case failed != nil, sent == 0:
			// The file may be short or unreadable. Only a read that fails tells its log.
			_, _ = io.Copy(io.Discard, io.NewSectionReader(source, int64(source.Len()-n), int64(min(n, sendfileStep))))
			if failed == nil {
				return violation("records end %d bytes early", n)
			}
			return c.unwritten(fmt.Errorf("sendfile: %w", failed))
		}
		c.touch()
		n -= sent
	}
	return nil
}

package server

import "golang.org/x/sys/unix"

// peerGone tells whether the peer has closed the connection, or its sending side,
// as far as the kernel knows. Unread requests do not hide it.
func (c *conn) peerGone() (gone bool) {
	if c.polled == nil {
		return false
	}
	err := c.polled.Control(func(fd uintptr) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		n, err := unix.Poll(poll, 0)
		gone = err == nil && n > 0 && poll[0].Revents&(unix.POLLRDHUP|unix.POLLHUP|unix.POLLERR) != 0
	})
	return err == nil && gone
}

// arrived returns the number of bytes that can be read without waiting, or 0 if that is
// not known. Asking costs far less than a write.
func (c *conn) arrived() int {
	if c.raw == nil {
		return 0
	}
	in := &c.in
	if in.count == nil {
		in.count = func(fd uintptr) { in.n, in.err = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }
	}
	if c.raw.Control(in.count) != nil || in.err != nil {
		return 0
	}
	return in.n
}

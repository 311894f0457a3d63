package admission

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// peerState asks the kernel how long ago the peer sent its last bytes, which includes the time in
// the backlog, and whether the peer has closed the connection since.
func peerState(c net.Conn) (quiet time.Duration, left bool) {
	source, ok := c.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := source.SyscallConn()
	if err != nil {
		return 0, false
	}
	_ = raw.Control(func(fd uintptr) { // after a failure the next read or write fails too
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			quiet, left = time.Duration(info.Last_data_recv)*time.Millisecond, info.State != unix.BPF_TCP_ESTABLISHED
		}
	})
	return quiet, left
}

package bell

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// polled is an eventfd. Go's poller reports each change of it, so it is never read.
type polled struct {
	file          *os.File
	raw           syscall.RawConn
	rung, waiting atomic.Bool
	// heard is the method hear. Making it for each Wait would allocate.
	heard func(uintptr) bool
}

func newPolled() (Bell, error) {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	b := &polled{file: os.NewFile(uintptr(fd), "bell")}
	b.heard = b.hear
	if b.raw, err = b.file.SyscallConn(); err == nil {
		err = b.file.SetDeadline(time.Time{}) // fails unless the poller has taken the file
	}
	if err != nil {
		return nil, errors.Join(err, b.file.Close())
	}
	return b, nil
}

func (b *polled) Ring() {
	if !b.rung.Swap(true) && b.waiting.Load() {
		_ = b.raw.Control(addOne) // it fails only after Close
	}
}

// addOne cannot block or fail. An ordinary call would wake Go's monitor thread.
func addOne(fd uintptr) {
	one := uint64(1)
	_, _, _ = syscall.RawSyscall(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&one)), unsafe.Sizeof(one))
}

func (b *polled) Wait() {
	b.waiting.Store(true)
	_ = b.raw.Read(b.heard) // the same
	b.waiting.Store(false)
}

func (b *polled) hear(uintptr) bool { return b.rung.Swap(false) }

func (b *polled) Close() { _ = b.file.Close() } // it holds no data

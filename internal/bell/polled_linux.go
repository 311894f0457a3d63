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
	file, raw, err := NewEventFD()
	if err != nil {
		return nil, err
	}
	b := &polled{file: file, raw: raw}
	b.heard = b.hear
	return b, nil
}

// NewEventFD returns an eventfd that is in Go's poller. A Read of the connection waits until the eventfd changes.
func NewEventFD() (*os.File, syscall.RawConn, error) {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, nil, err
	}
	file := os.NewFile(uintptr(fd), "eventfd")
	raw, err := file.SyscallConn()
	if err == nil {
		err = file.SetDeadline(time.Time{}) // fails unless the poller has taken the file
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, raw, nil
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

package vfs

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"ottla/internal/bell"
)

// aio runs one write at a time by Linux's asynchronous I/O, and waits for it in Go's poller. While a thread
// blocks in a write, Go's monitor thread wakes every 80 µs to look at it.
//
// Rejected: io_uring, which the default profiles of containers forbid. Also rejected: RawSyscall for io_submit.
// That call can wait for a frozen file system, and the next garbage collection would then stop the whole node.
type aio struct {
	context uintptr
	// ended is an eventfd. Go's poller reports each change of it, so it is never read.
	ended syscall.RawConn
	try   func(eventFD uintptr) bool

	request   *aioRequest
	submitted bool
	result    aioEvent
}

// aioRequest is the kernel's struct iocb.
type aioRequest struct {
	_              [2]uint64
	opcode, _      uint16
	fd             uint32
	buffer, length uint64
	offset         int64
	_              uint64
	flags, eventFD uint32
}

// aioEvent is the kernel's struct io_event. written is negative for an errno.
type aioEvent struct {
	_, _       uint64
	written, _ int64
}

const (
	aioWrite   = 1 // IOCB_CMD_PWRITE
	aioSignals = 1 // IOCB_FLAG_RESFD
	// maxAIOs limits those of the process. They are kept, because destroying one takes many milliseconds.
	maxAIOs = 64
)

var (
	idleAIOs = make(chan *aio, maxAIOs)
	madeAIOs atomic.Int64
	// Early kernels did not sync an asynchronous write despite O_DSYNC.
	kernelSyncsAIO = sync.OnceValue(func() bool {
		var name unix.Utsname
		return unix.Uname(&name) == nil && atLeast(unix.ByteSliceToString(name.Release[:]), 5, 4)
	})
)

// WriteAt is asynchronous for a file with Direct, where the kernel allows that.
func (f *osFile) WriteAt(b []byte, off int64) (int, error) {
	var a *aio
	if f.durableWrites && len(b) > 0 {
		a = takeAIO()
	}
	if a == nil {
		return f.File.WriteAt(b, off)
	}
	n, err := a.write(f.fd, b, off)
	idleAIOs <- a
	if err != nil {
		return 0, f.pathError("write", err)
	}
	rest, err := f.File.WriteAt(b[n:], off+int64(n)) // it tells why the kernel has not taken all
	return n + rest, err
}

// takeAIO returns nil if there is none to be had. A failure counts towards maxAIOs, so it is not repeated for long.
func takeAIO() *aio {
	select {
	case a := <-idleAIOs:
		return a
	default:
	}
	if !kernelSyncsAIO() || madeAIOs.Add(1) > maxAIOs {
		return nil
	}
	a, _ := newAIO() // without it, writes block a thread
	return a
}

func newAIO() (*aio, error) {
	file, ended, err := bell.NewEventFD()
	if err != nil {
		return nil, err
	}
	a := &aio{request: new(aioRequest), ended: ended}
	a.try = a.submitOrCollect
	if _, _, errno := syscall.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		return nil, errors.Join(errno, file.Close())
	}
	return a, nil
}

// write returns 0 without an error if the kernel has refused the request.
func (a *aio) write(fd uintptr, b []byte, off int64) (int, error) {
	var pinned runtime.Pinner
	pinned.Pin(&b[0])
	defer pinned.Unpin()
	*a.request = aioRequest{
		opcode: aioWrite, fd: uint32(fd), buffer: uint64(uintptr(unsafe.Pointer(&b[0]))), length: uint64(len(b)), offset: off, flags: aioSignals,
	}
	a.submitted, a.result = false, aioEvent{}
	if err := a.ended.Read(a.try); err != nil {
		return 0, err
	}
	if a.result.written < 0 {
		return 0, syscall.Errno(-a.result.written)
	}
	return int(a.result.written), nil
}

// submitOrCollect returns false to wait for the eventfd. The submit is part of it, because the poller forgets
// what has happened before the first call.
func (a *aio) submitOrCollect(eventFD uintptr) (done bool) {
	if !a.submitted {
		a.submitted, a.request.eventFD = true, uint32(eventFD)
		_, _, errno := syscall.Syscall(unix.SYS_IO_SUBMIT, a.context, 1, uintptr(unsafe.Pointer(&a.request)))
		return errno != 0
	}
	// It asks for at least no event, so it does not wait.
	n, _, _ := syscall.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, 0, 1, uintptr(unsafe.Pointer(&a.result)), 0, 0)
	return n == 1
}

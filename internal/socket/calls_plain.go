//go:build unix && (!linux || race)

package socket

import "syscall"

// The race detector needs the ordinary calls, to learn that a write precedes the peer's read.

func read(fd uintptr, b []byte) (int, error)  { return syscall.Read(int(fd), b) }
func write(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }

// WakeMonitor has nothing to do, because each read has done it.
func WakeMonitor() {}

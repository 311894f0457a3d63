//go:build !unix

package socket

import (
	"errors"
	"net"
)

// Wrap returns c as it is on this system.
func Wrap(c net.Conn) net.Conn { return c }

// CanRead tells whether this system has Read.
const CanRead = false

// Read is not supported on this system.
func Read(uintptr, []byte) (n int, again bool, err error) { return 0, false, errors.ErrUnsupported }

// WakeMonitor has nothing to do on this system.
func WakeMonitor() {}

//go:build !linux

package admission

import (
	"net"
	"time"
)

// peerState is not known on this platform.
func peerState(net.Conn) (quiet time.Duration, left bool) { return 0, false }

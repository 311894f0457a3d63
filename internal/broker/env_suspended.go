//go:build linux || darwin

package broker

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns how long the machine has slept since its boot.
func suspended() time.Duration {
	var with, without unix.Timespec
	if unix.ClockGettime(clockWithSleep, &with) != nil || unix.ClockGettime(clockWithoutSleep, &without) != nil {
		return 0
	}
	return time.Duration(with.Nano() - without.Nano())
}

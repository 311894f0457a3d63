package broker

import "golang.org/x/sys/unix"

// The clocks that run, and that stand still, while the machine sleeps.
const clockWithSleep, clockWithoutSleep = unix.CLOCK_BOOTTIME, unix.CLOCK_MONOTONIC

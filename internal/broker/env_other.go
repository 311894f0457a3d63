//go:build !linux && !darwin

package broker

import "time"

// suspended returns 0: on Windows, Go's monotonic clock includes the sleep of the machine.
func suspended() time.Duration { return 0 }

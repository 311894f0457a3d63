package display

import (
	"strconv"

	"ottla/internal/health"
)

// Delay returns the columns for a partition of a delay topic. d is nil if its leader has not told.
func Delay(d *health.DelayPartition, mirrored bool) (pending, nextDue, late, state string) {
	switch {
	case mirrored:
		return "", "", "", "mirrored: the source delivers until the promotion"
	case d == nil:
		return "", "", "", "unknown: no leader has answered"
	case d.Loading:
		return "", "", "", d.State()
	case d.LateSeconds >= 1:
		late = Age(&d.LateSeconds)
	}
	return strconv.FormatInt(d.Pending, 10), Time(d.NextDue), late, d.State()
}

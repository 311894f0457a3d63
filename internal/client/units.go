package client

import (
	"fmt"
	"time"
)

// ParseDuration reads a duration of Go, such as 1h30m, or one in the words of configs, such
// as 2w or "30 days". A number other than 0 needs a unit.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := parseDuration(text); err == nil {
		return d, nil
	}
	ms, badUnit := ParseConfigValue("duration.ms", text)
	d, err := time.ParseDuration(ms + "ms")
	if badUnit != nil || err != nil || ms == text {
		return 0, fmt.Errorf(`%q is not a duration such as 90s, 1h30m or "7 days"`, text)
	}
	return d, nil
}

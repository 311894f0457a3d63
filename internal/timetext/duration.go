package timetext

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"ottla/internal/config"
)

// ParseDuration reads a duration of Go, such as 1h30m, one in the words of configs, such as 2w or "30 days",
// or one of ISO 8601, such as P7DT1H. A number other than 0 needs a unit.
func ParseDuration(text string) (time.Duration, error) {
	for _, read := range []func(string) (time.Duration, bool){readWithDays, readWords, readISO} {
		if d, ok := read(text); ok {
			return d, nil
		}
	}
	return 0, fmt.Errorf(`%.60q is not a duration such as 90s, 1h30m or "7 days"`, text)
}

// readWithDays is time.ParseDuration, which may follow a number of days.
func readWithDays(text string) (time.Duration, bool) {
	days, rest, ok := strings.Cut(text, "d")
	if !ok {
		d, err := time.ParseDuration(text)
		return d, err == nil
	}
	n, err := strconv.ParseUint(days, 10, 32)
	if err != nil || n > math.MaxInt64/uint64(24*time.Hour) {
		return 0, false
	}
	d := time.Duration(n) * 24 * time.Hour
	if rest == "" {
		return d, true
	}
	more, err := time.ParseDuration(rest)
	return d + more, err == nil && more <= math.MaxInt64-d
}

func readWords(text string) (time.Duration, bool) {
	words := strings.Join(strings.Fields(text), " ")
	ms, err := config.WithoutUnit("duration.ms", words)
	if err != nil || ms == words {
		return 0, false
	}
	d, err := time.ParseDuration(ms + "ms")
	return d, err == nil
}

// readISO has no years and months, whose lengths vary.
func readISO(text string) (time.Duration, bool) {
	rest, iso := strings.CutPrefix(strings.ToLower(text), "p")
	days, clock, timed := strings.Cut(rest, "t")
	if !iso || days != "" && !strings.HasSuffix(days, "d") || timed && clock == "" || strings.Contains(clock, "d") {
		return 0, false
	}
	return readWithDays(days + clock)
}

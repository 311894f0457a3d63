package diagnosis

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"ottla/internal/facts"
	"ottla/internal/words"
)

// count writes "1 record" or "2 records".
func count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// span writes a duration in one unit, such as "90 seconds" or "6 days".
func span(d time.Duration) string {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}} {
		if d >= 2*unit.length || d == unit.length {
			return count(int64(d/unit.length), unit.name)
		}
	}
	return count(int64(max(1, d/time.Second)), "second")
}

// duration converts seconds. It stops at 50 years, because a config may be far too large for a Duration.
func duration(seconds float64) time.Duration {
	const longest = 50 * 365 * 24 * 3600
	return time.Duration(max(-longest, min(seconds, longest)) * float64(time.Second))
}

func millis(ms int64) time.Duration { return duration(float64(ms) / 1000) }

// perMinute writes a rate of records per second.
func perMinute(rate float64) string { return count(int64(math.Round(rate*60)), "record") + " a minute" }

// who names a client, such as "billing-2 (User:shop, 10.0.0.7)".
func who(c facts.Client) string {
	name := cmp.Or(c.ID, "without an id")
	details := filter([]string{c.User, c.Address}, func(s string) bool { return s != "" && s != "User:ANONYMOUS" })
	if len(details) == 0 {
		return name
	}
	return name + " (" + strings.Join(details, ", ") + ")"
}

// list names the first few items, such as "a, b, c and 2 more".
func list(items []string) string {
	const named = 3
	switch n := len(items); {
	case n > named+1:
		return words.List(items, named)
	case n > 1:
		return strings.Join(items[:n-1], ", ") + " and " + items[n-1]
	}
	return strings.Join(items, "")
}

// command returns the arguments of a command about a name, which cannot be taken for a flag.
func command(verb, name string, flags ...string) []string {
	args := strings.Fields(verb)
	if strings.HasPrefix(name, "-") {
		return append(append(args, flags...), "--", name)
	}
	return append(append(args, name), flags...)
}

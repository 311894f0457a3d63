// Package display formats values as both the command line and the console show them.
package display

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/config"
)

// sizeUnits are the units of Size. Each is 1024 times the one before.
var sizeUnits = []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}

// Size prints a number of bytes, such as "1.5 MiB"; nothing if it is negative.
func Size(bytes int64) string {
	if bytes < 0 {
		return ""
	}
	n, unit := float64(bytes), 0
	for ; n >= 1024; unit++ {
		n /= 1024
	}
	return fmt.Sprintf("%.*f %s", min(unit, 1), n, sizeUnits[unit])
}

// Age formats seconds as "1h2m3s", with tenths of a second below one minute.
func Age(seconds *float64) string {
	if seconds == nil {
		return ""
	}
	d := time.Duration(*seconds * float64(time.Second))
	if d < time.Minute {
		return d.Truncate(100 * time.Millisecond).String()
	}
	return d.Truncate(time.Second).String()
}

// ago formats the seconds since an event, such as "1h5m ago".
func ago(seconds float64) string {
	if seconds < 60 {
		return Age(&seconds) + " ago"
	}
	return config.FormatDuration(time.Duration(seconds)*time.Second) + " ago"
}

// Time formats a time in UTC with milliseconds. It is empty for nil.
func Time(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

// UnixMilli formats ms since 1970. It is empty for a negative time.
func UnixMilli(ms int64) string {
	if ms < 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

// IDs prints node ids with commas.
func IDs(ids []int32) string {
	text := make([]string, len(ids))
	for i, id := range ids {
		text[i] = strconv.Itoa(int(id))
	}
	return strings.Join(text, ",")
}

// Partitions formats partitions like "orders:0,1 payments:3".
func Partitions(partitions map[string][]int32) string {
	var parts []string
	for _, topic := range slices.Sorted(maps.Keys(partitions)) {
		parts = append(parts, topic+":"+IDs(partitions[topic]))
	}
	return strings.Join(parts, " ")
}

// Configs prints configs as name=value, sorted.
func Configs(configs map[string]string) []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		lines = append(lines, name+"="+configs[name])
	}
	return lines
}

// Optional formats *v, or returns "" for nil.
func Optional[T any](v *T) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(*v)
}

package client

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
)

const unlimited = "unlimited"

// noLimit returns the number that turns a limit off; empty if none is known.
func noLimit(name string) string {
	switch strings.TrimPrefix(name, "log.") {
	case "retention.ms", "retention.minutes", "retention.hours", "retention.bytes", "local.retention.ms", "local.retention.bytes":
		return "-1"
	case "flush.ms", "flush.messages", "flush.interval.ms", "flush.interval.messages", "flush.scheduler.interval.ms",
		"max.compaction.lag.ms", "cleaner.max.compaction.lag.ms",
		"message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "message.timestamp.difference.max.ms":
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return ""
}

// ParseConfigValue converts a duration or size in words, such as "7 days", "1 GiB" or
// "unlimited", to the number that the config takes. Plain numbers and the values of other
// configs stay as they are.
func ParseConfigValue(name, text string) (string, error) {
	words, unit := strings.Join(strings.Fields(text), " "), config.UnitOf(name)
	if strings.EqualFold(words, unlimited) && noLimit(name) != "" {
		return noLimit(name), nil
	}
	if _, err := strconv.ParseFloat(words, 64); err == nil || unit == "" || words == "" || strings.Contains(words, "${") {
		return text, nil
	}
	remedy := `write a duration such as "30 days" or "1 hour 30 minutes"`
	if unit == "B" {
		remedy = `write a size such as "512 MiB" or "2 GB"`
	}
	if noLimit(name) != "" {
		remedy += `, or "unlimited"`
	}
	switch number, err := config.WithoutUnit(name, words); {
	case err != nil:
		return "", fmt.Errorf("%w; %s", err, remedy)
	case number != words:
		return number, nil
	case unit == "B" && !strings.HasSuffix(name, ".bytes"): // such a name may also be that of a switch
		return text, nil
	}
	return "", fmt.Errorf("%s=%s: %s", name, text, remedy)
}

// FormatConfigValue is the reverse of ParseConfigValue. It never rounds.
func FormatConfigValue(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	switch unit := config.UnitOf(name); {
	case err != nil || strconv.FormatInt(n, 10) != value:
		return value
	case value == noLimit(name):
		return unlimited
	case n <= 0 || n == math.MaxInt64 || unit == "":
		return value
	case unit == "B":
		return sizeInWords(n)
	default:
		return durationInWords(n, unit)
	}
}

func sizeInWords(bytes int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}} {
		if bytes%unit.bytes == 0 {
			return fmt.Sprint(bytes/unit.bytes, " ", unit.name)
		}
	}
	return CountOf(bytes, "byte")
}

func durationInWords(n int64, unit string) string {
	units := []struct {
		word    string
		perNext int64
	}{{"millisecond", 1000}, {"second", 60}, {"minute", 60}, {"hour", 24}, {"day", math.MaxInt64}}
	var parts []string
	for _, u := range units[slices.Index([]string{"ms", "s", "m", "h"}, unit):] {
		if n%u.perNext > 0 {
			parts = slices.Insert(parts, 0, CountOf(n%u.perNext, u.word))
		}
		n /= u.perNext
	}
	return strings.Join(parts, " ")
}

// CountOf returns a text such as "1 record" or "2 records".
func CountOf[N int | int16 | int32 | int64](n N, word string) string {
	if n != 1 {
		word += "s"
	}
	return fmt.Sprint(n, " ", word)
}

// IsTrue reads the value of a boolean config.
func IsTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

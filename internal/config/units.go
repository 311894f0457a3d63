package config

import (
	"cmp"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	timeUnits = map[string]int64{"ms": 1, "s": 1e3, "m": 60e3, "h": 3600e3, "d": 24 * 3600e3, "w": 7 * 24 * 3600e3}
	sizeUnits = map[string]int64{
		"B": 1, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	}
	// timeKeys has the unit of a key by the last word of its name.
	timeKeys = map[string]string{"ms": "ms", "seconds": "s", "minutes": "m", "hours": "h"}
	quantity = regexp.MustCompile(`(\d{1,20}(?:\.\d{1,20})?) ?([a-zA-Z]+) ?`)
	// unitWords has no month and no year: their lengths vary.
	unitWords = map[string]string{
		"millisecond": "ms", "second": "s", "sec": "s", "minute": "m", "min": "m", "hour": "h", "day": "d", "week": "w", "byte": "B",
	}
)

// WithoutUnit converts a typed time or size, such as 7 days, 1h30m or 1.5GiB, to the number
// that the key takes. It returns other values as they are.
func WithoutUnit(key, value string) (string, error) {
	units, own := unitsOf(key)
	if units == nil || value == "" || quantity.ReplaceAllString(value, "") != "" {
		return value, nil
	}
	sum := new(big.Rat)
	for _, part := range quantity.FindAllStringSubmatch(value, -1) {
		factor, known := units[cmp.Or(unitWords[strings.TrimSuffix(strings.ToLower(part[2]), "s")], part[2])]
		if !known {
			return "", fmt.Errorf("%s=%s: the unit %s is not one of %s", key, value, part[2], strings.Join(sortedNames(units), ", "))
		}
		number, _ := new(big.Rat).SetString(part[1]) // the pattern admits only numbers
		sum.Add(sum, number.Mul(number, big.NewRat(factor, units[own])))
	}
	if !sum.IsInt() {
		return "", fmt.Errorf("%s=%s: give a multiple of 1%s", key, value, own)
	}
	return sum.Num().String(), nil
}

// UnitOf returns what the number of a key counts: ms, s, m, h or B. It is empty for other keys.
func UnitOf(key string) string {
	_, own := unitsOf(key)
	return own
}

// unitsOf goes by the name, so that it also knows the keys of other brokers.
func unitsOf(key string) (units map[string]int64, own string) {
	words := strings.Split(key, ".")
	if own, ok := timeKeys[words[len(words)-1]]; ok {
		return timeUnits, own
	}
	if slices.Contains(words, "bytes") || slices.Contains(words, "memory") || strings.HasSuffix(key, ".throttled.rate") {
		return sizeUnits, "B"
	}
	return nil, ""
}

// FormatDuration writes a duration as a user would type it, such as 1h, 1h30m or 10d4h.
func FormatDuration(d time.Duration) string {
	if d < time.Minute {
		return d.String()
	}
	var text strings.Builder
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}} {
		if d >= unit.length {
			fmt.Fprintf(&text, "%d%s", d/unit.length, unit.name)
			d %= unit.length
		}
	}
	if d > 0 {
		text.WriteString(d.String())
	}
	return text.String()
}

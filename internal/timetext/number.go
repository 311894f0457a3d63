package timetext

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// cutNumber splits a decimal number at its point.
func cutNumber(text string) (whole, fraction string, ok bool) {
	whole, fraction, _ = strings.Cut(strings.TrimPrefix(text, "+"), ".")
	return whole, fraction, whole != "" && strings.Trim(whole+fraction, "0123456789") == ""
}

// readNumber tells the unit by the digits. From 2001 to 2262 each unit has its own number of them.
// Short numbers are milliseconds, as in kcat: tests give their records such timestamps.
func readNumber(whole, fraction string) (time.Time, Form, error) {
	n, err := strconv.ParseInt(whole, 10, 64)
	switch digits := len(strings.TrimLeft(whole, "0")); {
	case err != nil:
	case digits == 10 && len(whole) == 10:
		nanoseconds, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // they are digits
		return time.Unix(n, nanoseconds), Seconds, nil
	case isCompactDate(whole):
		return time.Time{}, "", fmt.Errorf("%s may be a date or a number since 1970: write a date as 2026-01-31 or 2026-01-31T12:00:00Z", whole)
	case digits == 13, digits < 13 && fraction == "":
		return time.UnixMilli(n), Milliseconds, nil
	case digits == 16:
		return time.UnixMicro(n), Microseconds, nil
	case digits == 19:
		return time.Unix(0, n), Nanoseconds, nil
	}
	return time.Time{}, "", fmt.Errorf("%.60s is not a plausible time in any unit. "+
		"As a time since 1970, seconds have 10 digits, milliseconds 13, microseconds 16 and nanoseconds 19", strings.TrimSuffix(whole+"."+fraction, "."))
}

// isCompactDate tells whether digits are a date of this century without its separators, such as 20260131.
func isCompactDate(digits string) bool {
	for _, layout := range []string{"20060102", "200601021504", "20060102150405"} {
		if t, err := time.Parse(layout, digits); err == nil && len(digits) == len(layout) && t.Year()/100 == 20 {
			return true
		}
	}
	return false
}

// MayBeTime tells whether a number that stands for something else may be meant as a recent time, or as a date.
func MayBeTime(n int64, now time.Time) bool {
	digits := strconv.FormatInt(n, 10)
	t, err := Parse(digits, now)
	return isCompactDate(digits) || err == nil && -year < t.AgeSeconds && t.AgeSeconds < 10*year
}

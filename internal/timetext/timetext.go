// Package timetext is the one reader of the times and durations that users write in commands, files and requests.
//
// Start at Parse. It reads no clock: "now" is an argument.
package timetext

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/config"
)

// Form says how a text was read.
type Form string

// The forms. Scripts see them in JSON.
const (
	Relative     Form = "relative"
	WithZone     Form = "with_zone"
	WithoutZone  Form = "without_zone"
	Seconds      Form = "seconds"
	Milliseconds Form = "milliseconds"
	Microseconds Form = "microseconds"
	Nanoseconds  Form = "nanoseconds"
)

// Time is a time that a user wrote, and how it was read. A plan shows it.
type Time struct {
	Text string    `json:"text"`
	Form Form      `json:"read_as"`
	UTC  time.Time `json:"utc"`
	// AgeSeconds is negative for a time in the future.
	AgeSeconds int64 `json:"age_seconds"`
}

// Parse reads "now", a duration before now such as -2h, a date as ParseDate does, or a number since 1970.
// The number's digits give its unit: 10 are seconds, 16 microseconds, 19 nanoseconds, and others up to 13 milliseconds.
func Parse(text string, now time.Time) (Time, error) {
	text = strings.TrimSpace(text)
	at, form, err := read(text, now)
	if err != nil {
		return Time{}, err
	}
	return newTime(text, form, at, now), nil
}

// ParseAgo reads a duration as the time so long before now.
func ParseAgo(text string, now time.Time) (Time, error) {
	at, err := before(now, text)
	if err != nil {
		return Time{}, err
	}
	return newTime(text, Relative, at, now), nil
}

func newTime(text string, form Form, at, now time.Time) Time {
	return Time{Text: text, Form: form, UTC: at.UTC().Truncate(time.Millisecond), AgeSeconds: (now.UnixMilli() - at.UnixMilli()) / 1000}
}

func read(text string, now time.Time) (time.Time, Form, error) {
	if text == "now" {
		return now, Relative, nil
	}
	if ago, ok := strings.CutPrefix(text, "-"); ok {
		at, err := before(now, ago)
		return at, Relative, err
	}
	if whole, fraction, ok := cutNumber(text); ok {
		return readNumber(whole, fraction)
	}
	if at, form, ok := ParseDate(text); ok {
		return at, form, nil
	}
	return time.Time{}, "", fmt.Errorf("%.60q is not a time: write 2026-01-31T12:00:00Z, 2026-01-31, -2h, now, or milliseconds since 1970", text)
}

func before(now time.Time, duration string) (time.Time, error) {
	d, err := ParseDuration(duration)
	if err == nil && d < 0 {
		err = fmt.Errorf("the duration %.60q is negative, so the time would be in the future: leave out its minus sign", duration)
	}
	return now.Add(-d), err
}

// UnixMilli returns the milliseconds since 1970, and 0 for an earlier time.
// In Kafka's protocol a negative time has another meaning: -1 is the end of the log.
func (t Time) UnixMilli() int64 { return max(t.UTC.UnixMilli(), 0) }

const (
	// clockSkew is how far, in seconds, the clock of whoever wrote "now" as a date may be ahead.
	clockSkew = 60
	day       = 24 * 60 * 60
	year      = 365 * day
)

// CheckPast is for a time before which records are deleted or passed over. One in the future takes them all.
// It is refused if a mistake explains it: a local time without its zone, or a number that counts something else.
func (t Time) CheckPast() error {
	switch ahead := -t.AgeSeconds; {
	case t.Form == WithoutZone && ahead > clockSkew:
		return fmt.Errorf("%s, so it is after all records: add your zone, such as +09:00, or Z if you mean UTC", t)
	case t.Form != WithZone && ahead > year:
		return fmt.Errorf("%s, so it is after all records: write a date with its zone, such as 2026-01-31T12:00:00Z", t)
	}
	return nil
}

// String says how the time was read, and how long ago that is.
func (t Time) String() string {
	how := ""
	switch t.Form {
	case Relative, WithZone:
	case WithoutZone:
		how = " (UTC, because it has no zone)"
	default:
		how = fmt.Sprintf(" (%s since 1970)", t.Form)
	}
	return fmt.Sprintf("%q is %s%s, %s", t.Text, t.UTC.Format(time.RFC3339Nano), how, describeAge(t.AgeSeconds))
}

func describeAge(seconds int64) string {
	if seconds < 0 {
		return describeLength(-seconds) + " in the future"
	}
	return describeLength(seconds) + " ago"
}

func describeLength(seconds int64) string {
	switch {
	case seconds >= 2*year:
		return fmt.Sprint(seconds/year, " years")
	case seconds >= 2*day:
		seconds -= seconds % 3600
	}
	return config.FormatDuration(time.Duration(seconds) * time.Second)
}

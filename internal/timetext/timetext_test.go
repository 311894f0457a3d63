package timetext

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func TestParse(t *testing.T) {
	ms := noon.UnixMilli()
	for text, want := range map[string]struct {
		ms   int64
		form Form
	}{
		"now":                           {ms, Relative},
		"-0s":                           {ms, Relative},
		"-1d12h":                        {ms - 36*3600_000, Relative},
		"-2 weeks":                      {ms - 14*86400_000, Relative},
		"-PT1H":                         {ms - 3600_000, Relative},
		"-36500d":                       {0, Relative},
		"0":                             {0, Milliseconds},
		"100":                           {100, Milliseconds},
		"1769860800":                    {ms, Seconds},
		"1769860800.25":                 {ms + 250, Seconds},
		"1769860800001":                 {ms + 1, Milliseconds},
		" 1769860800001\r\n":            {ms + 1, Milliseconds},
		"9999999999999":                 {9999999999999, Milliseconds},
		"1769860800001999":              {ms + 1, Microseconds},
		"1769860800001999999":           {ms + 1, Nanoseconds},
		"2026-01-31":                    {ms - 12*3600_000, WithoutZone},
		"2026-01-31T12:00":              {ms, WithoutZone},
		"2026-01-31 12:00":              {ms, WithoutZone},
		"2026-01-31 12:00:00.250999":    {ms + 250, WithoutZone},
		"2026-01-31t12:00:00z":          {ms, WithZone},
		"2026-01-31T21:00+09:00":        {ms, WithZone},
		"2026-01-31T21:00:00+0900":      {ms, WithZone},
		"2026-01-31 21:00:00+09":        {ms, WithZone},
		"2026-01-31 07:00:00 -0500":     {ms, WithZone},
		"2026-01-31 12:00:00 UTC":       {ms, WithZone},
		"2026-01-31 12:00:00 +0000 UTC": {ms, WithZone},
		"1969-12-31T23:59:59.999Z":      {0, WithZone},
	} {
		if got, err := Parse(text, noon); err != nil || got.UnixMilli() != want.ms || got.Form != want.form {
			t.Errorf("%q: %d as %s, %v; want %v", text, got.UnixMilli(), got.Form, err, want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for cause, texts := range map[string][]string{
		"is not a time: write": {"", "x", "5d", "2026-13-01", "01/02/2026", "2026-01-31 12:00:00 CST", "1.76986E+12"},
		"in any unit":          {"17698608000010", "176986080000100", "17698608000010000", "99999999999999999999", "1.5"},
		"may be a date":        {"20260131", "202601311200", "20260131120000"},
		"is not a duration":    {"-1", "-x", "-99999999999d", "-106751d24h"},
		"is negative":          {"--1h"},
	} {
		for _, text := range texts {
			if got, err := Parse(text, noon); err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("%q: %v, %v; want %q", text, got, err, cause)
			}
		}
	}
}

func TestTimeSaysHowItWasRead(t *testing.T) {
	for text, want := range map[string]string{
		"-90m":                   `"-90m" is 2026-01-31T10:30:00Z, 1h30m ago`,
		"2026-01-31 20:00":       `"2026-01-31 20:00" is 2026-01-31T20:00:00Z (UTC, because it has no zone), 8h in the future`,
		"2026-01-21T09:00+01:00": `"2026-01-21T09:00+01:00" is 2026-01-21T08:00:00Z, 10d4h ago`,
		"1769853600000000":       `"1769853600000000" is 2026-01-31T10:00:00Z (microseconds since 1970), 2h ago`,
		"3600":                   `"3600" is 1970-01-01T00:00:03.6Z (milliseconds since 1970), 56 years ago`,
	} {
		if got, err := Parse(text, noon); err != nil || got.String() != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

func TestFormatDurationWritesWhatAUserWouldType(t *testing.T) {
	for _, text := range []string{"0s", "250ms", "59.5s", "1m", "1m30s", "1h", "1h5s", "1d", "10d4h"} {
		if d, err := ParseDuration(text); err != nil || config.FormatDuration(d) != text {
			t.Errorf("%s is written as %s, %v", text, config.FormatDuration(d), err)
		}
	}
}

func TestCheckPast(t *testing.T) {
	for text, refused := range map[string]bool{
		"now": false, "2026-01-31T12:00:30": false, "2026-01-31T20:00Z": false, "2100-01-01T00:00Z": false, "1769864400": false,
		"2026-01-31T20:00": true, "2026-02-01": true, "2026013112": true, "9999999999999": true,
	} {
		at, err := Parse(text, noon)
		if err != nil {
			t.Fatal(err)
		}
		if err := at.CheckPast(); (err != nil) != refused {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "7d": 7 * 24 * time.Hour, "1d2h": 26 * time.Hour, "1 hour  30 minutes": 90 * time.Minute, "0": 0,
		"P7D": 7 * 24 * time.Hour, "PT1H30M": 90 * time.Minute, "P1DT2H": 26 * time.Hour, "PT0.5S": 500 * time.Millisecond,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "P", "PT", "P7", "P1Y", "P1M", "P1H", "PT1D", "x", "7", " 7"} {
		if got, err := ParseDuration(bad); err == nil {
			t.Errorf("%q became %v", bad, got)
		}
	}
}

func TestMayBeTime(t *testing.T) {
	for n, want := range map[int64]bool{
		noon.Unix(): true, noon.UnixMilli(): true, noon.UnixMicro(): true, 20260101: true,
		4711: false, 999_999_999: false, 999_999_999_999: false, 1<<31 - 1: false, 1<<63 - 1: false,
	} {
		if got := MayBeTime(n, noon); got != want {
			t.Errorf("%d: %t", n, got)
		}
	}
}

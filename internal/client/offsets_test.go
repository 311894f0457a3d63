package client

import (
	"math"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func TestParseOffsets(t *testing.T) {
	ms := noon.UnixMilli()
	at := func(n int64) Position { return Position{ByTime, n} }
	cases := []struct {
		in    []string
		from  Position
		until Position
	}{
		{nil, AtStart, Position{}},
		{[]string{"beginning"}, AtStart, Position{}},
		{[]string{"oldest"}, AtStart, Position{}},
		{[]string{"earliest"}, AtStart, Position{}},
		{[]string{"start"}, AtStart, Position{}},
		{[]string{"end"}, AtEnd, Position{}},
		{[]string{"newest"}, AtEnd, Position{}},
		{[]string{"latest"}, AtEnd, Position{}},
		{[]string{"0"}, Position{Absolute, 0}, Position{}},
		{[]string{"42"}, Position{Absolute, 42}, Position{}},
		{[]string{"-10"}, Position{FromEnd, 10}, Position{}},
		{[]string{"+10"}, Position{FromStart, 10}, Position{}},
		{[]string{"5:15"}, Position{Absolute, 5}, Position{Absolute, 15}},
		{[]string{":15"}, AtStart, Position{Absolute, 15}},
		{[]string{"5", ":15"}, Position{Absolute, 5}, Position{Absolute, 15}},
		{[]string{":end"}, AtStart, AtEnd},
		{[]string{"5:"}, Position{Absolute, 5}, Position{}},
		{[]string{"-10:-5"}, Position{FromEnd, 10}, Position{FromEnd, 5}},
		{[]string{"+1:end"}, Position{FromStart, 1}, AtEnd},
		{[]string{"@now"}, at(ms), Position{}},
		{[]string{"@1700000000123"}, at(1700000000123), Position{}},
		{[]string{"@1700000000"}, at(1700000000000), Position{}},
		{[]string{"@0"}, at(0), Position{}},
		{[]string{"@-1h"}, at(ms - 3600_000), Position{}},
		{[]string{"@-1h30m"}, at(ms - 5400_000), Position{}},
		{[]string{"@-7d"}, at(ms - 7*86400_000), Position{}},
		{[]string{"@-1d12h"}, at(ms - 36*3600_000), Position{}},
		{[]string{"@2026-01-31"}, at(ms - 12*3600_000), Position{}},
		{[]string{"@2026-01-31T12:00:00Z"}, at(ms), Position{}},
		{[]string{"@2026-01-31T13:00:00+01:00"}, at(ms), Position{}},
		{[]string{"@2026-01-31T12:00"}, at(ms), Position{}},
		{[]string{"@2026-01-31T12:00:00.5Z:@now"}, at(ms + 500), at(ms)},
		{[]string{"@2026-01-31T11:00:00Z:2026-01-31T12:00:00Z"}, at(ms - 3600_000), at(ms)},
		{[]string{"@-2h:-1h"}, at(ms - 7200_000), at(ms - 3600_000)},
		{[]string{"@-2h:@-1h"}, at(ms - 7200_000), at(ms - 3600_000)},
		{[]string{"@-1h:end"}, at(ms - 3600_000), AtEnd},
		{[]string{"5:@now"}, Position{Absolute, 5}, at(ms)},
		{[]string{"s@100"}, at(100), Position{}},
		{[]string{"e@200"}, AtStart, at(200)},
		{[]string{"s@100", "e@200"}, at(100), at(200)},
		{[]string{"e@200", "s@100"}, at(100), at(200)},
		{[]string{"-5", "e@now"}, Position{FromEnd, 5}, at(ms)},
	}
	for _, c := range cases {
		got, err := ParseOffsets(c.in, noon)
		if err != nil || got.From != c.from || got.Until != c.until {
			t.Errorf("%q = %+v, %v; want %+v %+v", c.in, got, err, c.from, c.until)
		}
	}
}

func TestParseOffsetsRefuses(t *testing.T) {
	for _, in := range [][]string{
		{""}, {":"}, {"x"}, {":stored"}, {"--5"}, {"+-5"}, {"5-"}, {"5:x"}, {"x:5"}, {"1:2:3"}, {"@"}, {"@x"}, {"@-x"}, {"@-1"},
		{"@5d"}, {"@-99999999999d"}, {"99999999999999999999"}, {"s@"}, {"e@x"}, {"1", "2"}, {"s@1", "5"}, {"1:2", "e@5"}, {"@2026-13-01"},
	} {
		if got, err := ParseOffsets(in, noon); err == nil {
			t.Errorf("%q = %+v, want an error", in, got)
		}
	}
}

// FuzzParseOffsets: whatever is typed, there is an error or a span that
// resolves to offsets inside the partition.
func FuzzParseOffsets(f *testing.F) {
	for _, seed := range []string{"5:15", "@2026-01-31T12:00:00Z:@now", "-10:end", "s@5", "+9223372036854775807", "@-1d2h"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseOffsets([]string{text}, noon)
		if err != nil {
			return
		}
		from, until := s.resolve(Bounds{Start: 3, End: 9, at: map[int64]int64{}})
		if from < 3 || from > 9 || until != -1 && (until < from || until > 9) {
			t.Errorf("%q reads from %d until %d of 3…9", text, from, until)
		}
	})
}

func TestResolve(t *testing.T) {
	b := Bounds{Start: 100, End: 200, at: map[int64]int64{7: 150, 8: 200}}
	cases := []struct {
		in          string
		from, until int64
	}{
		{"start", 100, -1},
		{"end", 200, -1},
		{":end", 100, 200},
		{"150", 150, -1},
		{"50", 100, -1},
		{"500", 200, -1},
		{"-10", 190, -1},
		{"-1000", 100, -1},
		{"+10", 110, -1},
		{"+1000", 200, -1},
		{"+9223372036854775807", 200, -1},
		{"120:130", 120, 130},
		{"130:120", 130, 130},
		{"120:5000", 120, 200},
		{"@7", 150, -1},
		{"@7:@8", 150, 200},
		{"-10:-5", 190, 195},
	}
	for _, c := range cases {
		s, err := ParseOffsets([]string{c.in}, noon)
		if err != nil {
			t.Fatal(err)
		}
		if from, until := s.resolve(b); from != c.from || until != c.until {
			t.Errorf("%s resolves to %d, %d; want %d, %d", c.in, from, until, c.from, c.until)
		}
	}
	if got := saturated(1, math.MaxInt64); got != math.MaxInt64 {
		t.Errorf("saturated = %d", got)
	}
}

func TestPositionsByTime(t *testing.T) {
	for text, want := range map[string]int64{
		"@1700000000123456": 1700000000123, "@1700000000123456789": 1700000000123,
		"@1969-12-31T23:59:59.999Z": 0, // -1 would ask for the end
	} {
		if got, err := ParsePosition(text, noon); err != nil || got != (Position{ByTime, want}) {
			t.Errorf("%s: %v, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"@17000000001234", "@20260131", "@-1h:20260131", "@20260131:end"} {
		if got, err := ParseOffsets([]string{text}, noon); err == nil || !strings.Contains(err.Error(), "since 1970") {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestSpanSaysHowItsTimesWereRead(t *testing.T) {
	for _, in := range [][]string{{"@1700000000:2026-01-31"}, {"e@2026-01-31", "s@1700000000"}} {
		if s, err := ParseOffsets(in, noon); err != nil || s.FromTime.Form != "seconds" || s.UntilTime.Form != "without_zone" {
			t.Errorf("%q: %+v, %v", in, s, err)
		}
	}
}

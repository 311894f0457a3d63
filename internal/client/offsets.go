package client

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ottla/internal/timetext"
)

// PositionKind is a kind of position in a partition.
type PositionKind uint8

// The kinds of positions.
const (
	Unset     PositionKind = iota // not given
	Stored                        // the group's committed offset
	Absolute                      // offset N
	FromStart                     // N records after the first
	FromEnd                       // N records before the end
	ByTime                        // the first record at or after N, in ms since 1970
)

// Position is one end of the range to read from a partition.
type Position struct {
	Kind PositionKind
	N    int64
}

// The two ends of a partition.
var (
	AtStart = Position{Kind: FromStart}
	AtEnd   = Position{Kind: FromEnd}
)

// Span is the range [From, Until) to read. Until is Unset for an unbounded read.
type Span struct {
	From, Until Position
	// FromTime and UntilTime say how ParseOffsets has read a time, for a plan.
	FromTime, UntilTime *timetext.Time
}

// ParseOffsets parses ranges such as "-100" or "@-1h:@now". A later value can set the end that an earlier
// one left open, as in kcat's -o s@1 -o e@2. By default reading starts at the first
// record.
func ParseOffsets(values []string, now time.Time) (Span, error) {
	var all Span
	for _, v := range values {
		s, err := parseSpan(v, now)
		if err != nil {
			return Span{}, fmt.Errorf("offset %q: %w", v, err)
		}
		if s.From != (Position{}) && all.From != (Position{}) || s.Until != (Position{}) && all.Until != (Position{}) {
			return Span{}, fmt.Errorf("offset %q: given twice", v)
		}
		if s.From != (Position{}) {
			all.From, all.FromTime = s.From, s.FromTime
		}
		if s.Until != (Position{}) {
			all.Until, all.UntilTime = s.Until, s.UntilTime
		}
	}
	if all.From == (Position{}) {
		all.From = AtStart
	}
	return all, nil
}

// parseSpan parses one value. A time may contain colons, so every colon is tried as
// the separator.
func parseSpan(text string, now time.Time) (Span, error) {
	if strings.HasPrefix(text, "s@") {
		at, how, err := parseEnd(text[1:], now)
		return Span{From: at, FromTime: how}, err
	}
	if strings.HasPrefix(text, "e@") {
		at, how, err := parseEnd(text[1:], now)
		return Span{Until: at, UntilTime: how}, err
	}
	from, how, first := parseEnd(text, now)
	if first == nil {
		return Span{From: from, FromTime: how}, nil
	}
	for i := range len(text) {
		if text[i] != ':' {
			continue
		}
		s, err := parseEnds(text[:i], text[i+1:], now)
		if err == nil {
			return s, nil
		}
		if strings.Count(text, ":") == 1 { // no other colon can be meant, so this is the cause
			first = err
		}
	}
	return Span{}, first
}

// parseEnds reads FROM:UNTIL, each of which may be empty but not both. After a
// time, UNTIL may be a time without @.
func parseEnds(left, right string, now time.Time) (s Span, err error) {
	if left == "" && right == "" {
		return s, errors.New("no offset")
	}
	if left != "" {
		if s.From, s.FromTime, err = parseEnd(left, now); err != nil {
			return s, err
		}
	}
	if right == "" {
		return s, nil
	}
	if right == "stored" {
		return s, errors.New("stored, the group's committed offset, can only be the start of a range, not its end")
	}
	if s.From.Kind == ByTime && !strings.HasPrefix(right, "@") {
		isNumber := strings.Trim(right, "0123456789") == ""
		if s.Until, s.UntilTime, err = parseEnd("@"+right, now); err == nil || isNumber {
			return s, err
		}
	}
	s.Until, s.UntilTime, err = parseEnd(right, now)
	return s, err
}

// ParsePosition reads one end.
func ParsePosition(text string, now time.Time) (Position, error) {
	at, _, err := parseEnd(text, now)
	return at, err
}

// parseEnd also returns how a time was read.
func parseEnd(text string, now time.Time) (Position, *timetext.Time, error) {
	rest, isTime := strings.CutPrefix(text, "@")
	if !isTime {
		at, err := parseOffset(text)
		return at, nil, err
	}
	t, err := timetext.Parse(rest, now)
	return Position{ByTime, t.UnixMilli()}, &t, err
}

func parseOffset(text string) (Position, error) {
	switch text {
	case "beginning", "oldest", "earliest", "start":
		return AtStart, nil
	case "end", "newest", "latest":
		return AtEnd, nil
	case "stored":
		return Position{Kind: Stored}, nil
	}
	digits := strings.TrimLeft(text, "+-")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || len(text)-len(digits) > 1 {
		return Position{}, errors.New("expected a word such as beginning or end, N, -N, +N, @TIME, or two of them joined by a colon")
	}
	switch text[0] {
	case '-':
		return Position{FromEnd, n}, nil
	case '+':
		return Position{FromStart, n}, nil
	}
	return Position{Absolute, n}, nil
}

// Boundary is a position before which records are deleted or passed over.
type Boundary struct {
	Position
	// Time says how a time was read, for the plan. It is nil for other positions.
	Time *timetext.Time
}

// ParseBoundary is ParsePosition for a Boundary. It refuses a time that is in the future by mistake.
func ParseBoundary(text string, now time.Time) (Boundary, error) {
	if rest, ok := strings.CutPrefix(text, "@"); ok {
		return timeBoundary(timetext.Parse(rest, now))
	}
	at, err := ParsePosition(text, now)
	if err != nil || at.Kind == Stored {
		return Boundary{}, fmt.Errorf("%q is neither an offset, end, nor @TIME", text)
	}
	return Boundary{Position: at}, nil
}

func timeBoundary(t timetext.Time, err error) (Boundary, error) {
	return Boundary{Position{ByTime, t.UnixMilli()}, &t}, cmp.Or(err, t.CheckPast())
}

// times returns the timestamps that need an offset lookup.
func (s Span) times() []int64 {
	var list []int64
	for _, p := range []Position{s.From, s.Until} {
		if p.Kind == ByTime {
			list = append(list, p.N)
		}
	}
	return list
}

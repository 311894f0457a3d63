// Package header reads and writes the headers by which a record of a delay topic says when it is due.
package header

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"ottla/internal/record"
)

// The names of the headers. All values are text.
const (
	DelayMs   = "ottla-delay-ms"
	DeliverAt = "ottla-deliver-at"
	ID        = "ottla-delay-id"
	Cancel    = "ottla-delay-cancel"
	// Source is set on delivery, as TOPIC:PARTITION:OFFSET.
	Source = "ottla-delay-source"
	// Done has a Checkpoint, and Skip a Place. Only a leader writes the first, and an operator the second.
	Done = "ottla-delay-checkpoint"
	Skip = "ottla-delay-skip"
)

var names = []string{DelayMs, DeliverAt, ID, Cancel, Done, Skip, Source}

// Absent is the value of a time whose header is missing.
const Absent = -1

// Values are the headers of one record.
type Values struct {
	DelayMs, DeliverAt int64
	// ID is the record's own id, or with Cancels that of the record to cancel.
	ID      []byte
	Cancels bool
	// Checkpoint and Skip are nil for all other records.
	Checkpoint *Checkpoint
	Skip       *Place
}

// Delivers tells whether the record is meant for the target.
func (v *Values) Delivers() bool { return !v.Cancels && v.Checkpoint == nil && v.Skip == nil }

// Rank returns the order of a record that has its append time, and its place there.
func (v *Values) Rank(r *record.Record) (order int, rank Rank) {
	switch {
	case v.DelayMs != Absent:
		return ByDue, Rank{r.Timestamp + v.DelayMs, r.Offset}
	case v.DeliverAt != Absent:
		return ByDue, Rank{max(r.Timestamp, v.DeliverAt), r.Offset} // a time in the past overtakes nothing
	}
	return ByAppend, Rank{r.Timestamp, r.Offset}
}

// Is tells whether a name is one of the headers, or may be a misspelling of one.
func Is(name []byte) bool {
	const prefix = "ottla"
	name = bytes.TrimSpace(name)
	return len(name) >= len(prefix) && bytes.EqualFold(name[:len(prefix)], []byte(prefix))
}

// Parse reads the headers of a record. ID refers to the record's memory.
func Parse(r *record.Record) (Values, error) {
	v, seen := Values{DelayMs: Absent, DeliverAt: Absent}, 0
	for _, h := range r.Headers {
		if !Is(h.Key) {
			continue
		}
		i := slices.IndexFunc(names, func(name string) bool { return name == string(h.Key) })
		switch {
		case i < 0:
			return v, fmt.Errorf("the header %.80q is unknown: use %s, %s, %s or %s", h.Key, DelayMs, DeliverAt, ID, Cancel)
		case names[i] == Source: // a delivered record may be sent again
			continue
		case seen&(1<<i) != 0:
			return v, fmt.Errorf("the header %s is repeated: give it once", h.Key)
		}
		seen |= 1 << i
		if err := v.set(names[i], h.Value); err != nil {
			return v, fmt.Errorf("the header %s has the value %.80q: %w", h.Key, h.Value, err)
		}
	}
	switch several := seen&(seen-1) != 0; {
	case several && !v.Delivers():
		return v, fmt.Errorf("a record with %s, %s or %s can have no other header of delays", Cancel, Skip, Done)
	case v.DelayMs != Absent && v.DeliverAt != Absent:
		return v, fmt.Errorf("the record has both %s and %s: give one", DelayMs, DeliverAt)
	case v.ID != nil && len(r.Key) == 0:
		return v, fmt.Errorf("%s and %s need a key, so that all records with an id reach one partition", ID, Cancel)
	}
	return v, nil
}

// firstMilliseconds is in 1973. Lower numbers are seconds, and would be due at once.
const firstMilliseconds = 100_000_000_000

func (v *Values) set(name string, value []byte) (err error) {
	switch name {
	case DelayMs:
		v.DelayMs, err = milliseconds(value)
	case DeliverAt:
		if v.DeliverAt, err = milliseconds(value); err == nil && v.DeliverAt < firstMilliseconds {
			err = errors.New("give milliseconds since 1970, not seconds or a delay")
		}
	case Done:
		v.Checkpoint, err = parseCheckpoint(string(value))
	case Skip:
		v.Skip, err = parsePlace(string(value))
	default:
		if v.ID, v.Cancels = value, v.Cancels || name == Cancel; len(value) == 0 {
			err = errors.New("an id must not be empty")
		}
	}
	return err
}

func milliseconds(value []byte) (int64, error) {
	const bits = 60 // so that no sum overflows
	n, err := strconv.ParseUint(string(value), 10, bits)
	if err != nil {
		return Absent, errors.New("give milliseconds as decimal digits, such as 60000")
	}
	return int64(n), nil
}

package column

import (
	"slices"
	"strings"
	"time"
)

var (
	localLayouts = []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "20060102T150405"}
	timeLayouts  = map[Kind][]string{
		Date:        {time.DateOnly},
		Time:        {time.TimeOnly, "15:04"},
		Timestamp:   slices.Concat(localLayouts, zonedLayouts()),
		TimestampTZ: zonedLayouts(),
	}
)

func zonedLayouts() (all []string) {
	for _, local := range localLayouts {
		all = append(all, local+"Z07:00", local+"Z0700", local+"Z07", local+"Z07:00:00")
	}
	return all
}

// ParseTime reads the usual forms of ISO 8601 as a Date, Time, Timestamp or TimestampTZ. Other text is null.
// A Timestamp whose text has a zone is in UTC.
func ParseTime(kind Kind, text string) Value {
	text = strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, layout := range timeLayouts[kind] {
		switch t, err := time.Parse(layout, text); {
		case err != nil:
		case kind == Date:
			return DateValue(t)
		case kind == Time: // t is in the year 0
			return IntValue(t.AddDate(1970, 0, 0).UnixMicro())
		default:
			return IntValue(t.UnixMicro())
		}
	}
	return Value{}
}

// Far reports whether a value is a date or timestamp outside the years 1 to 9999.
// One such value makes Python refuse its whole column.
func (v Value) Far(kind Kind) bool {
	year := 1970
	switch kind {
	case Date:
		year = v.Date().Year()
	case Timestamp, TimestampTZ:
		year = time.UnixMicro(v.Int).UTC().Year()
	}
	return year < 1 || year > 9999
}

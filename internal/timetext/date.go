package timetext

import (
	"strings"
	"time"
)

// ParseDate reads a date of ISO 8601, with or without a time and a zone. A space may stand for the T.
// Without a zone it is UTC. It knows no name of a zone but UTC, because names such as CST have several meanings.
func ParseDate(text string) (_ time.Time, _ Form, ok bool) {
	const date = len(time.DateOnly)
	if len(text) < date || text[len("2006")] != '-' { // filters ask this of each record
		return time.Time{}, "", false
	}
	if len(text) == date {
		at, err := time.Parse(time.DateOnly, text)
		return at, WithoutZone, err == nil
	}
	text = strings.ToUpper(text)
	if text[date] == ' ' {
		text = text[:date] + "T" + strings.TrimLeft(text[date:], " ")
	}
	for _, clock := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, zone := range []string{"Z07:00", "", "Z0700", "Z07", " Z07:00", " Z0700", " UTC", " Z0700 UTC"} {
			switch at, err := time.Parse(clock+zone, text); {
			case err != nil:
			case zone == "":
				return at, WithoutZone, true
			default:
				return at, WithZone, true
			}
		}
	}
	return time.Time{}, "", false
}

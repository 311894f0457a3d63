package redrive

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
	"ottla/internal/former"
)

func TestDecisionOnALetter(t *testing.T) {
	gone, denied := missingError("it is gone"), kerr.TopicAuthorizationFailed
	plan, execute := Options{}, Options{Execute: true}
	skip := Options{Execute: true, SkipMissing: true, SkipUntrusted: true}
	unverified := letterFacts{believed: true, hasData: true, absent: gone, amongTransactions: true}
	for name, row := range map[string]struct {
		facts letterFacts
		o     Options
		want  outcome
		why   string
	}{
		"found":               {letterFacts{believed: true}, execute, letterToCopy, ""},
		"aborted":             {letterFacts{transaction: "aborted", noTarget: denied}, execute, letterAborted, ""},
		"compacted":           {letterFacts{compactedAway: true, absent: gone}, execute, letterReplaced, ""},
		"gone":                {letterFacts{absent: gone}, execute, letterStops, "--skip-missing"},
		"gone, in a plan":     {letterFacts{absent: gone}, plan, letterMissing, "no key and value"},
		"gone, given up":      {letterFacts{absent: gone}, skip, letterMissing, "no key and value"},
		"gone, but mirrored":  {letterFacts{absent: gone, mirrored: true}, skip, letterStops, "it is gone"},
		"not readable":        {letterFacts{absent: denied}, skip, letterStops, "AUTHORIZATION"},
		"gone, with a copy":   {letterFacts{believed: true, hasData: true, absent: gone}, execute, letterToCopy, ""},
		"gone while open":     {letterFacts{believed: true, hasData: true, absent: gone, transaction: "open"}, execute, letterStops, "may have been aborted"},
		"unverified":          {unverified, execute, letterStops, "--allow-aborted"},
		"unverified, allowed": {unverified, Options{Execute: true, AllowAborted: true}, letterToCopy, ""},
		"confirmed":           {letterFacts{groupHasRead: true}, execute, letterToCopy, ""},
		"not confirmed":       {letterFacts{}, execute, letterStops, "--allow-untrusted"},
		"claims a commit":     {letterFacts{hasData: true, absent: gone, transaction: "committed"}, skip, letterUntrusted, "it is gone"},
		"no target":           {letterFacts{believed: true, noTarget: denied}, skip, letterStops, "--to"},
		"user may not write":  {letterFacts{believed: true, denied: denied}, skip, letterStops, "AUTHORIZATION"},
	} {
		got, why := row.facts.decide(&row.o, origin{})
		if got != row.want || (why == nil) != (row.why == "") || !strings.Contains(fmt.Sprint(why), row.why) {
			t.Errorf("%s: got %d (%v), want %d (%s)", name, got, why, row.want, row.why)
		}
	}
}

func TestDoubtOfAFirstLetter(t *testing.T) {
	promoted := []former.Topic{{Promoted: true, Ends: []int64{6}}}
	withProgress := []former.Topic{{Promoted: true, Ends: []int64{6}, AllRedrives: true}}
	for name, row := range map[string]struct {
		facts startFacts
		was   []former.Topic
		want  string
	}{
		"a first redrive":             {startFacts{}, nil, ""},
		"lost progress":               {startFacts{lostBelow: 6, inherited: true}, nil, "redriven before"},
		"after the lost progress":     {startFacts{lostBelow: 5}, nil, ""},
		"old":                         {startFacts{age: time.Hour}, withProgress, "older than"},
		"old, with a copy's progress": {startFacts{age: time.Hour, inherited: true}, nil, ""},
		"mirrored":                    {startFacts{mirrored: true}, withProgress, "another cluster"},
		"promoted":                    {startFacts{}, promoted, "another cluster"},
		"promoted without a trace":    {startFacts{foreignOrigin: true}, nil, "another cluster"},
		"promoted with its progress":  {startFacts{foreignOrigin: true}, withProgress, ""},
		"promoted twice":              {startFacts{}, slices.Concat(promoted, withProgress), "another cluster"},
		"written after a promotion":   {startFacts{}, []former.Topic{{Promoted: true, Ends: []int64{5}}}, ""},
	} {
		f := row.facts
		f.Offset, f.remembered, f.topic = 5, time.Hour, new(client.TopicIdentity)
		f.topic.Former = row.was
		if got := f.doubt("g"); (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

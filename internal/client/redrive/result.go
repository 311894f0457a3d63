package redrive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// Result is the plan of a redrive, or what it has committed.
type Result struct {
	Group    string `json:"group"`
	Topic    string `json:"dead_letter_topic"`
	Executed bool   `json:"executed"`
	Letters  int64  `json:"letters"` // that are copied
	// Earlier counts the letters that were read, and that an earlier redrive has done.
	Earlier int64 `json:"done_earlier"`
	// Others counts the records that were read, and that are no letters of the group.
	Others int64 `json:"other_records"`
	// Missing counts the letters whose record cannot be had.
	Missing      int64  `json:"missing"`
	FirstMissing string `json:"first_missing,omitempty"`
	// Untrusted counts the letters that a producer may have invented.
	Untrusted      int64  `json:"untrusted,omitempty"`
	FirstUntrusted string `json:"first_untrusted,omitempty"`
	// Aborted counts the letters whose record belongs to an aborted transaction. They are not copied.
	Aborted int64 `json:"aborted"`
	// Replaced counts the letters whose key has a newer record in a compacted target. They are not copied.
	Replaced int64 `json:"replaced"`
	// Refused counts the letters that were given up because the target refuses them. A plan has none.
	Refused int64 `json:"refused"`
	// Vanished counts the offsets of the dead-letter topic that were deleted before a redrive reached them.
	// Some may have had letters of other groups.
	Vanished int64 `json:"vanished"`
	// Doubt says why letters of the plan may have been copied before.
	Doubt    string   `json:"doubt,omitempty"`
	Routes   []*Route `json:"routes"`
	Causes   []*Cause `json:"causes"`
	Warnings []string `json:"warnings"`
}

// Route counts the letters that failed in one topic.
type Route struct {
	Source  string `json:"source"`
	Target  string `json:"target"`
	Letters int64  `json:"letters"`
	// Groups are the other groups with offsets in Target, as far as the caller may see them. Only a plan has them.
	Groups []string `json:"other_groups,omitempty"`

	hasKeys bool
	// revivals counts the letters with mayRevive.
	revivals int64
	// unverified counts the letters whose record may have been aborted.
	unverified int64
}

// Cause counts the letters with one text in LetterCause.
type Cause struct {
	Cause   string `json:"cause"`
	Letters int64  `json:"letters"`
}

const (
	maxKinds      = 100 // of sources, and of causes
	otherKinds    = "(others)"
	maxCauseBytes = 200
	// maxRefusals is the number of refused letters that a result names.
	maxRefusals = 100
)

func causeOf(letter *kgo.Record) string {
	text := client.LastHeader(letter, LetterCause)
	return string(text[:min(len(text), maxCauseBytes)])
}

func (r *Result) count(l *letter) {
	switch l.outcome {
	case letterMissing:
		r.Missing++
		r.FirstMissing = cmp.Or(r.FirstMissing, l.problem().Error())
	case letterUntrusted:
		r.Untrusted++
		r.FirstUntrusted = cmp.Or(r.FirstUntrusted, l.problem().Error())
	case letterAborted:
		r.Aborted++
	case letterReplaced:
		r.Replaced++
	case letterRefused:
		r.Refused++
		if r.Refused <= maxRefusals {
			r.Warnings = append(r.Warnings, "given up: "+l.problem().Error())
		}
	default:
		r.countCopy(l)
	}
}

func (r *Result) countCopy(l *letter) {
	r.Letters++
	k := struct{ source, target, cause string }{l.from.Topic, l.again.Topic, l.cause}
	route := func(x *Route) bool { return x.Source == k.source }
	if len(r.Routes) >= maxKinds && !slices.ContainsFunc(r.Routes, route) {
		k.source, k.target = otherKinds, otherKinds
	}
	if !slices.ContainsFunc(r.Routes, route) {
		r.Routes = append(r.Routes, &Route{Source: k.source, Target: k.target})
	}
	taken := r.Routes[slices.IndexFunc(r.Routes, route)]
	taken.Letters++
	taken.hasKeys = taken.hasKeys || l.again.Key != nil
	if l.mayRevive {
		taken.revivals++
	}
	if l.unverified {
		taken.unverified++
	}
	cause := func(x *Cause) bool { return x.Cause == k.cause }
	if len(r.Causes) >= maxKinds && !slices.ContainsFunc(r.Causes, cause) {
		k.cause = otherKinds
	}
	if !slices.ContainsFunc(r.Causes, cause) {
		r.Causes = append(r.Causes, &Cause{Cause: k.cause})
	}
	r.Causes[slices.IndexFunc(r.Causes, cause)].Letters++
}

// Changes tells whether the redrive copies letters, or makes some count as done.
func (r *Result) Changes() bool {
	return r.Letters+r.Missing+r.Untrusted+r.Aborted+r.Replaced+r.Vanished > 0
}

// Summary has the numbers in one sentence.
func (r *Result) Summary() string {
	parts := []string{fmt.Sprintf("letters of group %s in %s: %d to copy", r.Group, r.Topic, r.Letters)}
	missing := "without their record"
	if r.Executed {
		parts[0], missing = fmt.Sprintf("letters of group %s in %s: %d copied", r.Group, r.Topic, r.Letters), "skipped without their record"
	}
	for _, part := range []struct {
		letters int64
		text    string
	}{
		{r.Missing, missing},
		{r.Untrusted, "left out because any producer may have written them"},
		{r.Aborted, "left out because their transaction was aborted"},
		{r.Replaced, "left out because their key has a newer record"},
		{r.Refused, "refused by the target"},
		{r.Earlier, "left out because they were redriven before"},
	} {
		if part.letters > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.letters, part.text))
		}
	}
	text := strings.Join(parts, ", ")
	if r.Vanished > 0 {
		text += fmt.Sprintf("; deleted before their turn: up to %d", r.Vanished)
	}
	if r.Others > 0 {
		text += fmt.Sprintf("; records of other groups: %d", r.Others)
	}
	return text
}

func (r *run) warn(format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
}

// describeReaders adds to a plan who will see the copies.
func (r *run) describeReaders(ctx context.Context) {
	if r.Execute || r.result.Letters == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	level, err := client.ConfigValue(ctx, r.client, kmsg.ConfigResourceTypeGroupConfig, r.Group, client.ShareIsolation)
	if err == nil && level != client.ReadCommitted {
		r.readsUncommitted = true
		r.warn("group %s does not have %s=%s, so it may get a letter twice if a redrive fails halfway", r.Group, client.ShareIsolation, client.ReadCommitted)
	}
	s, err := client.Summarize(ctx, r.client)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		r.readersUnknown = err
		r.warn("the other groups of the targets are not known: %s", client.Explain(err))
		return
	}
	for _, target := range slices.Sorted(maps.Keys(r.targets)) {
		if !slices.ContainsFunc(r.result.Routes, func(route *Route) bool { return route.Target == target }) {
			continue
		}
		readers := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Groups)), func(name string) bool {
			_, reads := s.Groups[name].TopicLags[target]
			return !reads
		})
		if !slices.Contains(readers, r.Group) {
			r.warn("group %s has no offsets in %s, so it may not get the copies", r.Group, target)
		}
		readers = slices.DeleteFunc(readers, func(name string) bool { return name == r.Group })
		for _, route := range r.result.Routes {
			if route.Target == target {
				route.Groups = readers
			}
		}
	}
}

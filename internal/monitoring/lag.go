package monitoring

import (
	"context"
	"slices"
	"time"

	"ottla/internal/metadata"
)

// lookupsTimeout limits the log lookups of one scrape.
const lookupsTimeout = 2 * time.Second

// lagTimes tracks the timestamp of a group's first unread record. It is exact and
// cheap:
//
//  1. A result is cached for as long as scrapes need it. The key is the topic id (the
//     name is ambiguous), partition, leader epoch and offset. A stalled group costs
//     nothing, and groups at the same position share an entry.
//  2. A cache miss reads one batch, found through the log's index. A scrape stops after
//     lookupsTimeout. The remaining partitions get no value, and the next scrape begins further on.
//  3. Unused entries are dropped, so the cache never exceeds the partitions of one
//     scrape.
//
// Results from compacted logs are not cached, because compaction may remove the
// record. Nor are those beyond the last stable offset, which may be aborted yet. lagTimes is not safe for concurrent use.
//
// Rejected: interpolating between offsets sampled at known times, as an external
// exporter must. That is wrong whenever producers pause, and has no data after a
// restart.
type lagTimes struct {
	known map[place]int64
	next  int // index of the cache miss to look up first
}

// place is a group's next read position.
type place struct {
	topic     metadata.UUID
	partition int32
	epoch     int32
	from      int64
}

// Lookup asks for the first record of a partition with an offset in [From, End), unless it is aborted.
type Lookup struct {
	TopicID   metadata.UUID
	Partition int32
	From, End int64
	// Since is the answer: the record's timestamp in ms, or one of the values below.
	Since int64 `json:"-"`
}

// Special values of Lookup.Since and GroupLag.since.
const (
	sinceUnknown int64 = -1
	sinceNothing int64 = -2 // no unread records
)

// fill sets since for every partition of the groups. lookUp is Node.FirstRecords.
func (t *lagTimes) fill(ctx context.Context, groups []Group, lookUp func(context.Context, []*Lookup)) {
	missing := t.fromCache(groups)
	if len(missing) == 0 {
		return
	}
	t.next %= len(missing)
	var lookups []*Lookup
	asked := map[place]*Lookup{}
	ask := func(l *GroupLag, from, end int64) *Lookup {
		at := place{l.TopicID, l.Partition, l.Epoch, from}
		if from >= end {
			return &Lookup{Since: sinceNothing}
		}
		if asked[at] == nil {
			asked[at] = &Lookup{TopicID: l.TopicID, Partition: l.Partition, From: from, End: end, Since: sinceUnknown}
			lookups = append(lookups, asked[at])
		}
		return asked[at]
	}
	missing = slices.Concat(missing[t.next:], missing[:t.next])
	stable, unstable := make([]*Lookup, len(missing)), make([]*Lookup, len(missing))
	for i, l := range missing {
		border := max(l.from(), l.End-l.Unstable)
		stable[i], unstable[i] = ask(l, l.from(), border), ask(l, border, l.End)
	}
	lookUp(ctx, lookups)
	for i, l := range missing {
		l.since, l.blocked = stable[i].Since, stable[i].Since == sinceNothing && l.Unstable > 0 && l.from() <= l.End-l.Unstable
		if l.since == sinceNothing {
			l.since = unstable[i].Since
		} else if l.since >= 0 && !l.Compacted { // after only control records, a record may follow
			t.known[l.place()] = l.since
		}
		if l.since != sinceUnknown {
			t.next++
		}
	}
}

// fromCache sets since where no lookup is needed, drops the unused entries, and returns the other partitions.
func (t *lagTimes) fromCache(groups []Group) (missing []*GroupLag) {
	known := make(map[place]int64, len(t.known))
	for _, g := range groups {
		for i := range g.Partitions {
			l := &g.Partitions[i]
			switch since, ok := t.known[l.place()]; {
			case l.End < 0:
				l.since = sinceUnknown
			case l.Committed >= l.End:
				l.since = sinceNothing
			case ok && !l.Compacted:
				l.since, known[l.place()] = since, since
			default:
				missing = append(missing, l)
			}
		}
	}
	t.known = known
	return missing
}

// from returns the offset at which the group resumes. It skips records removed by
// retention.
func (l *GroupLag) from() int64 { return max(l.Committed, l.Start) }

func (l *GroupLag) place() place { return place{l.TopicID, l.Partition, l.Epoch, l.from()} }

// seconds returns the age of the first unread record, or false if it is unknown.
func (l *GroupLag) seconds(now time.Time) (float64, bool) {
	switch l.since {
	case sinceUnknown:
		return 0, false
	case sinceNothing:
		return 0, true
	}
	return max(0, float64(now.UnixMilli()-l.since)/1000), true
}

package monitoring

import (
	"context"
	"testing"
	"time"
)

// answerWith makes a Node.FirstRecords.
func answerWith(since func(*Lookup) int64) func(context.Context, []*Lookup) {
	return func(_ context.Context, lookups []*Lookup) {
		for _, l := range lookups {
			l.Since = since(l)
		}
	}
}

// TestLagTimes: what a group waits for is looked up once for each place where it
// stands, in each leader epoch; what lies below the start counts as lost; what
// compaction may take is looked up each time.
func TestLagTimes(t *testing.T) {
	var times lagTimes
	for i, c := range []struct {
		lag     GroupLag
		asked   int
		seconds float64
		known   bool
	}{
		{GroupLag{Committed: 3, End: 9}, 1, 97, true},
		{GroupLag{Committed: 3, End: 12}, 0, 97, true},
		{GroupLag{Committed: 4, End: 12}, 1, 96, true},
		{GroupLag{Committed: 4, Start: 6, End: 12}, 1, 94, true},
		{GroupLag{Committed: 4, Start: 6, End: 12, Epoch: 2}, 1, 94, true},
		{GroupLag{Committed: 12, Start: 6, End: 12, Epoch: 2}, 0, 0, true},
		{GroupLag{Committed: 13, Start: 6, End: 12, Epoch: 2}, 0, 0, true},
		{GroupLag{Committed: 4, Start: 6, End: 12, Epoch: 2}, 1, 94, true}, // forgotten, for nobody asked
		{GroupLag{Committed: 4, End: -1}, 0, 0, false},
		{GroupLag{Committed: 7, End: 9}, 1, 93, true},
		{GroupLag{Committed: 7, End: 9, Compacted: true}, 1, 93, true},
		{GroupLag{Committed: 7, End: 9, Compacted: true}, 1, 93, true},
		{GroupLag{Committed: 200, End: 209}, 1, 0, true}, // of the future
	} {
		asked := 0
		groups := []Group{{ID: "g", Partitions: []GroupLag{c.lag}}, {ID: "h", Partitions: []GroupLag{c.lag}}}
		times.fill(t.Context(), groups, answerWith(func(l *Lookup) int64 { asked++; return 1000 * l.From }))
		for k := range groups {
			seconds, known := groups[k].Partitions[0].seconds(time.UnixMilli(100_000))
			if seconds != c.seconds || known != c.known {
				t.Errorf("row %d, group %d: %v %t", i, k, seconds, known)
			}
		}
		if asked != c.asked {
			t.Errorf("row %d: %d lookups", i, asked)
		}
	}
	// Control records alone are nothing to wait for; what fails has no metric. Neither is cached.
	for _, since := range []int64{sinceNothing, sinceUnknown, sinceNothing} {
		groups := []Group{{Partitions: []GroupLag{{Committed: 50, End: 60}}}}
		times.fill(t.Context(), groups, answerWith(func(*Lookup) int64 { return since }))
		if seconds, known := groups[0].Partitions[0].seconds(time.UnixMilli(100_000)); seconds != 0 || known != (since == sinceNothing) {
			t.Errorf("%d: %v %t", since, seconds, known)
		}
	}
}

// TestLagTimesTakeTurns: the lookups for which a scrape has no time come first in the next one,
// however often all of them move.
func TestLagTimesTakeTurns(t *testing.T) {
	var times lagTimes
	const inTime, partitions = 10, 25
	seen := map[int32]int{}
	for round := range int64(5) {
		list := make([]GroupLag, partitions)
		for i := range list {
			list[i] = GroupLag{Topic: "t", Partition: int32(i), Committed: 10 + round, End: 1000}
		}
		times.fill(t.Context(), []Group{{Partitions: list}}, func(ctx context.Context, lookups []*Lookup) {
			answerWith(func(*Lookup) int64 { return 1 })(ctx, lookups[:inTime])
		})
		if len(times.known) > inTime {
			t.Fatalf("round %d: %d kept", round, len(times.known))
		}
		for i := range list {
			if _, ok := list[i].seconds(time.UnixMilli(100_000)); ok {
				seen[list[i].Partition]++
			}
		}
	}
	for p := range int32(partitions) {
		if n := seen[p]; n != 2 {
			t.Fatalf("partition %d was told %d times of 5, want 2", p, n)
		}
	}
}

package share

import (
	"slices"
	"testing"
	"time"
)

func TestALeaderReportsItsPollsOnceInAPeriod(t *testing.T) {
	var c pollCounts
	var got []int64
	for _, tenths := range []int{0, 1, 2, 10, 11, 20, 40, 50} {
		got = append(got, c.gave("g", time.Duration(tenths)*pollsPeriod/10))
	}
	if want := []int64{0, 0, 0, 3, 0, 2, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("it reports %v, want %v", got, want)
	}
}

func TestOnlyALeaderWithFarFewerPollsShortensItsWaits(t *testing.T) {
	for _, c := range []struct {
		here, elsewhere int64
		later           time.Duration
		want            bool
	}{{0, 2, 0, true}, {1, 8, pollsPeriod, true}, {4, 8, 0, false}, {8, 8, pollsPeriod, false}, {0, 0, 0, false}, {0, 8, 2 * pollsPeriod, false}} {
		var counts pollCounts
		for range c.here {
			counts.gave("g", 0)
		}
		counts.heard(pollsReport{"g", c.elsewhere}, 0)
		if counts.busierElsewhere("g", c.later) != c.want || counts.busierElsewhere("other", c.later) {
			t.Errorf("wrong for %+v", c)
		}
		counts.advance(time.Hour)
		if len(counts.now)+len(counts.before) > 0 {
			t.Error("a quiet group is not forgotten")
		}
	}
}

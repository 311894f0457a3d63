package facts

import (
	"slices"
	"testing"
	"time"
)

func TestLagSeriesKeepsAnHour(t *testing.T) {
	var busy, quiet LagSeries
	for at := int64(0); at <= 7200; at += 10 {
		busy.Add(LagPoint{Unix: at, Lag: at})
		quiet.Add(LagPoint{Unix: at, Lag: 5})
	}
	if len(busy) != 361 || busy[0].Unix != 3600 {
		t.Errorf("a busy group has %d points from %d on", len(busy), busy[0].Unix)
	}
	if want := (LagSeries{{3600, 5, 0}, {7200, 5, 0}}); !slices.Equal(quiet, want) {
		t.Errorf("a quiet group has %v, want %v", quiet, want)
	}
	busy.Add(LagPoint{Unix: 3605})
	if len(busy) != 2 {
		t.Errorf("after the clock has gone back, there are %d points", len(busy))
	}
}

func TestSumSeriesKeepsUnknownLags(t *testing.T) {
	got := SumSeries([]LagSeries{{{0, 1, 0}, {40, 1, 0}}, {{12, 2, 0}, {22, Unknown, 0}, {32, 4, 0}}})
	if want := (LagSeries{{12, 3, 0}, {22, Unknown, 0}, {32, 5, 0}}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLagWithoutAnEndIsUnknown(t *testing.T) {
	var h LagHistory
	h.Add(time.Unix(10, 0), LagInterval, true, []GroupOffsets{{Topic: "a", End: 7}, {Topic: "b", End: Unknown}})
	if h.Lag[0].Lag != Unknown {
		t.Errorf("the lag is %d", h.Lag[0].Lag)
	}
}

package facts

import (
	"cmp"
	"slices"
)

// LagSeries is a lag over the last hour, the oldest point first. Of a time in which nothing
// has changed, it keeps only the first point and the last one.
type LagSeries []LagPoint

// LagPoint is one sample of a lag.
type LagPoint struct {
	Unix int64 `json:"time"` // seconds since 1970
	Lag  int64 `json:"lag"`  // records, or Unknown
	// Read is how far the committed offsets have advanced since the point before.
	Read int64 `json:"read,omitempty"`
}

// Add appends a point, and reports whether it differs from the point before.
func (s *LagSeries) Add(p LagPoint) (changed bool) {
	points := *s
	for len(points) > 0 && points[len(points)-1].Unix >= p.Unix { // the clock has gone back
		points = points[:len(points)-1]
	}
	repeats := func(p, before LagPoint) bool { return p.Read == 0 && p.Lag == before.Lag }
	n := len(points)
	changed = n > 0 && !repeats(p, points[n-1])
	if !changed && n > 1 && repeats(points[n-1], points[n-2]) {
		points = points[:n-1]
	}
	points = append(points, p)

	oldest := p.Unix - int64(lagHistoryLength.Seconds())
	for len(points) > 1 && points[1].Unix <= oldest {
		points = points[1:]
		if len(points) == 2 { // a group that has gone quiet gives its memory back
			points = slices.Clone(points)
		}
	}
	points[0].Unix = max(points[0].Unix, oldest)
	*s = points
	return changed
}

// SumSeries adds the series of several nodes. It begins when the last of them begins.
func SumSeries(all []LagSeries) (sum LagSeries) {
	if len(all) == 0 {
		return nil
	}
	var first, last int64
	for _, s := range all {
		if len(s) == 0 {
			return nil
		}
		first, last = max(first, s[0].Unix), max(last, s[len(s)-1].Unix)
	}
	first = max(first, last-int64(lagHistoryLength.Seconds()))
	for at := first; at <= last; at += int64(LagInterval.Seconds()) {
		p := LagPoint{Unix: at}
		for _, s := range all {
			after, _ := slices.BinarySearchFunc(s, at+1, func(p LagPoint, at int64) int { return cmp.Compare(p.Unix, at) })
			p.Lag = AddLags(p.Lag, s[max(0, after-1)].Lag)
		}
		sum.Add(p)
	}
	return sum
}

// AddLags returns Unknown if one of the lags is unknown.
func AddLags(a, b int64) int64 {
	if a == Unknown || b == Unknown {
		return Unknown
	}
	return a + b
}

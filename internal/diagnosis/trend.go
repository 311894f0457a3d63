package diagnosis

import (
	"slices"
	"time"

	"ottla/internal/facts"
)

// trend is a steady change of a lag up to now. It is zero if there is none.
type trend struct {
	span time.Duration
	// growth and read are records per second.
	growth, read float64
}

// trendOf tries short steps first, because they show a turn soonest. Longer steps find a slow
// change that the short ones lose in noise.
func trendOf(s facts.LagSeries) trend {
	for _, step := range []time.Duration{facts.LagInterval, time.Minute, 5 * time.Minute} {
		if t := steadyChange(atCommits(s, step)); t.span > 0 {
			return t
		}
	}
	return trend{}
}

// atCommits returns the latest points at which the group has committed, at least a step apart and the newest
// first. In the result, Read counts up to now. Between two commits every lag grows, so those points say nothing.
// The result is empty if the group has stopped committing.
func atCommits(s facts.LagSeries, step time.Duration) (points []facts.LagPoint) {
	const maxPoints = 30
	var read int64
	for _, p := range slices.Backward(s) {
		if p.Lag == facts.Unknown || len(points) == maxPoints {
			break
		}
		if p.Read > 0 && (len(points) == 0 || points[len(points)-1].Unix-p.Unix >= int64(step.Seconds())) {
			points = append(points, facts.LagPoint{Unix: p.Unix, Lag: p.Lag, Read: read})
		}
		read += p.Read
	}
	if len(points) < 2 || s[len(s)-1].Unix-points[0].Unix > 2*(points[0].Unix-points[1].Unix) {
		return nil
	}
	return points
}

// steadyChange follows the points of atCommits back for as long as the lag has moved in one direction.
func steadyChange(points []facts.LagPoint) trend {
	const minSteps = 3
	var steps int
	var largest int64
	for ; steps+1 < len(points); steps++ {
		change := points[steps].Lag - points[steps+1].Lag
		if change == 0 || (change > 0) != (points[0].Lag > points[1].Lag) {
			break
		}
		largest = max(largest, change, -change)
	}
	if steps < minSteps {
		return trend{}
	}
	newest, oldest := points[0], points[steps]
	seconds, change := float64(newest.Unix-oldest.Unix), newest.Lag-oldest.Lag
	t := trend{span: time.Duration(seconds) * time.Second, growth: float64(change) / seconds, read: float64(oldest.Read) / seconds}

	// A sample comes up to an interval after its commit, so it may count the writes of that time or not.
	// The largest step is left out, because one burst of writes is no trend.
	noise := 10 + 1.5*facts.LagInterval.Seconds()*max(0, t.growth+t.read)
	if float64(max(change, -change)-largest) < noise {
		return trend{}
	}
	return t
}

// gainsNothing reports whether a group has been reading for a quarter of an hour without lowering its lag by
// a thousandth. That includes a lag that grows too slowly or too unevenly for a trend.
func gainsNothing(s facts.LagSeries) bool {
	points := atCommits(s, 15*time.Minute)
	return len(points) > 1 && points[0].Lag >= points[1].Lag-points[1].Lag/1000
}

package placement

import "slices"

// gauge is a load, and how much of it a broker can have. Plans even out the quotient, its level.
type gauge struct{ load, capacity float64 }

func (g gauge) level() float64 { return g.with(0) }

// with returns the level with one more weight.
func (g gauge) with(weight float64) float64 { return (g.load + weight) / g.capacity }

// surplus returns the weight that must pass between two gauges to give them the same level.
func surplus(from, to gauge) float64 {
	return (from.level() - to.level()) / (1/from.capacity + 1/to.capacity)
}

// narrows tells whether a weight that passes between two gauges brings them closer. One that would
// nearly exchange them does not, or a small change of the load could send it back.
func narrows(weight float64, from, to gauge) bool { return weight <= 1.5*surplus(from, to) }

// band is the range of levels at which a plan aims.
type band struct{ low, high float64 }

// aim returns the band around the mean, and whether a broker is so far from it that a plan begins.
func aim(brokers []*broker, of func(*broker) gauge, tolerance float64) (_ band, uneven bool) {
	var all gauge
	for _, b := range brokers {
		all.load, all.capacity = all.load+of(b).load, all.capacity+of(b).capacity
	}
	mean := all.level()
	far := mean * tolerance
	uneven = slices.ContainsFunc(brokers, func(b *broker) bool { return of(b).level() > mean+far || of(b).level() < mean-far })
	return band{mean - far/2, mean + far/2}, uneven
}

// lacks returns the weight that must pass between two gauges to bring both into the band. It is 0 for
// levels that are close to each other, as in a rack with fewer brokers than the others.
func (a band) lacks(from, to gauge) float64 {
	if from.level()-to.level() <= (a.high-a.low)/2 {
		return 0
	}
	return max(0, (from.level()-a.high)*from.capacity, (a.low-to.level())*to.capacity)
}

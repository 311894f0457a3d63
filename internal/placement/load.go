package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// Load is what the plans by load know of a partition.
type Load struct {
	// Bytes is the size of one replica. Traffic is what producers write in a second.
	Bytes, Traffic int64
	// Fixed partitions count, but stay as they are.
	Fixed bool
}

// Reason is why a plan by load moves a partition.
type Reason string

// The reasons, the most urgent first.
const (
	BrokerGone    Reason = "broker_gone"
	RackSpread    Reason = "rack_spread"
	DiskUse       Reason = "disk_use"
	LeaderTraffic Reason = "leader_traffic"
)

// Reasons lists all reasons.
var Reasons = []Reason{BrokerGone, RackSpread, DiskUse, LeaderTraffic}

// Step is a move of a plan by load. Its Load is that of the partition.
type Step struct {
	Move
	Reason Reason `json:"reason"`
}

const (
	// An empty replica and an idle leader count as this much, so that they are spread too.
	replicaBytes  = 1 << 20
	leaderTraffic = 16 << 10
	// A plan begins when a broker is this many percent from the mean, and aims at half of that.
	// The gap keeps small changes of the load from causing moves.
	bytesTolerance   = 10
	trafficTolerance = 20
	// maxPasses bounds the time of a plan. The next plan does what is left.
	maxPasses = 16
)

// DefaultDiskPercent is how full a move may make a disk, unless the cluster says otherwise.
const DefaultDiskPercent = 85

// Room returns the bytes that a disk takes until it is so many percent full. Beyond that it is negative.
func Room(total, free int64, percent int) int64 { return free - total/100*int64(100-percent) }

// Replace gives the replicas of gone brokers to the brokers with the fewest bytes, in other racks
// first. Unlike Drain it leaves a replica for which no broker has room.
func (c Cluster) Replace(gone ...int32) []Step {
	p := newLoadPlanner(c)
	for _, part := range p.partitions {
		for _, id := range part.Replicas {
			if part.Load.Fixed || !slices.Contains(gone, id) {
				continue
			}
			if to := p.best(part); to != nil {
				part.remove(part.on[slices.IndexFunc(part.on, func(b *broker) bool { return b.ID == id })])
				part.add(to)
				part.reason = BrokerGone
			}
		}
	}
	return p.steps()
}

// Even is Balance by load: it spreads partitions over the racks, and then evens out the bytes and
// the leaders' traffic of the brokers that are not cordoned. No broker gets more than its Room.
func (c Cluster) Even() []Step {
	p := newLoadPlanner(c)
	if len(p.targets) == 0 {
		return nil
	}
	free := slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool { return !part.free() })
	p.spreadCrowded(free)
	p.evenBytes()
	p.evenTraffic(free)
	return p.steps()
}

func newLoadPlanner(c Cluster) *planner {
	return buildPlanner(c, nil, func(l Load) int64 { return l.Bytes + replicaBytes })
}

func (part *partition) free() bool { return !part.Load.Fixed && part.movable() }

// fits tells whether a broker can take a replica. A plan by numbers knows no sizes.
func (part *partition) fits(b *broker) bool {
	return !slices.Contains(part.on, b) && (part.weight == 0 || b.received+part.Load.Bytes < b.Room)
}

// spreadCrowded searches all brokers only for the partitions that some rack could relieve.
func (p *planner) spreadCrowded(free []*partition) {
	racks := slices.SortedFunc(slices.Values(p.targets), func(a, b *broker) int { return cmp.Compare(a.Rack, b.Rack) })
	racks = slices.CompactFunc(racks, func(a, b *broker) bool { return a.Rack == b.Rack })
	for _, part := range free {
		most := 0
		for _, b := range part.on {
			most = max(most, part.inRack(b))
		}
		if most < 2 || !slices.ContainsFunc(racks, func(b *broker) bool { return most-part.inRack(b) >= 2 }) {
			continue
		}
		if p.spread(part); part.changed() {
			part.reason = RackSpread
		}
	}
}

// band is the range of loads at which a plan aims.
type band struct{ low, high int64 }

// aim returns the band around the mean, and whether a broker is so far from it that a plan begins.
func aim(brokers []*broker, load func(*broker) int64, tolerance int64) (_ band, uneven bool) {
	var mean int64
	for _, b := range brokers {
		mean += load(b) / int64(len(brokers))
	}
	far := mean / 100 * tolerance
	uneven = slices.ContainsFunc(brokers, func(b *broker) bool { return load(b) > mean+far || load(b) < mean-far })
	return band{mean - far/2, mean + far/2}, uneven
}

// lacks returns how much must pass between two loads to bring both into the band. It is 0 for
// loads that are close to each other, as in a rack with fewer brokers than the others.
func (a band) lacks(from, to int64) int64 {
	if from-to <= (a.high-a.low)/2 {
		return 0
	}
	return max(0, from-a.high, a.low-to)
}

// narrows tells whether a weight that passes between two loads brings them closer. One that would
// nearly exchange them does not, or a small change of the load could send it back.
func narrows(weight, from, to int64) bool { return weight <= (from-to)/4*3 }

// evenBytes lets the fullest broker give to the emptiest one that it can.
func (p *planner) evenBytes() {
	goal, uneven := aim(p.targets, func(b *broker) int64 { return b.bytes }, bytesTolerance)
	if !uneven {
		return
	}
	// In this order a broker gives a share of each topic. The seed is fixed, so the plan is too.
	random := rand.New(rand.NewPCG(1, 1))
	for _, b := range p.targets {
		random.Shuffle(len(b.holds), func(i, j int) { b.holds[i], b.holds[j] = b.holds[j], b.holds[i] })
	}
	slices.SortStableFunc(p.targets, byBytes)
	for pass, moved := 0, true; moved && pass < maxPasses; pass++ {
		moved = false
		stuck := map[[2]*broker]bool{}
		for givers := slices.Clone(p.targets); len(givers) > 0; {
			if from := slices.MaxFunc(givers, byBytes); p.give(from, goal, stuck) {
				moved = true
			} else {
				givers = without(givers, from)
			}
		}
	}
}

// give moves one replica away from a broker. The targets are sorted by their bytes.
func (p *planner) give(from *broker, goal band, stuck map[[2]*broker]bool) bool {
	for _, to := range p.targets {
		if goal.lacks(from.bytes, to.bytes) == 0 {
			return false
		}
		if stuck[[2]*broker{from, to}] {
			continue
		}
		if part := pickBySize(from, to, goal); part != nil {
			part.remove(from)
			part.add(to)
			part.reason = cmp.Or(part.reason, DiskUse)
			p.resort(from, to)
			return true
		}
		stuck[[2]*broker{from, to}] = true
	}
	return false
}

func byBytes(a, b *broker) int { return cmp.Compare(a.bytes, b.bytes) }

// resort gives two targets whose bytes have changed their new places.
func (p *planner) resort(a, b *broker) {
	p.targets = without(without(p.targets, a), b)
	for _, changed := range [...]*broker{a, b} {
		i, _ := slices.BinarySearchFunc(p.targets, changed, byBytes)
		p.targets = slices.Insert(p.targets, i, changed)
	}
}

// pickBySize returns the first partition that copies no more than is needed, or else the smallest that helps.
func pickBySize(from, to *broker, goal band) (smallest *partition) {
	needed := min(goal.lacks(from.bytes, to.bytes)+(goal.high-goal.low)/8, (from.bytes-to.bytes)/2)
	for _, part := range from.holds {
		if !narrows(part.weight, from.bytes, to.bytes) || smallest != nil && part.weight >= smallest.weight {
			continue
		}
		if !part.fits(to) || !part.free() || !part.keepsSpread(from, to) {
			continue
		}
		if smallest = part; part.weight <= needed {
			break
		}
	}
	return smallest
}

// evenTraffic reorders replicas, which copies nothing.
func (p *planner) evenTraffic(free []*partition) {
	weight := func(part *partition) int64 { return part.Load.Traffic + leaderTraffic }
	for _, part := range p.partitions {
		if len(part.on) > 0 {
			part.on[0].traffic += weight(part)
		}
	}
	goal, passed := aim(p.targets, func(b *broker) int64 { return b.traffic }, trafficTolerance)
	for pass := 0; passed && pass < maxPasses; pass++ {
		passed = false
		for _, part := range free {
			from, to := part.on[0], part.on[0]
			for _, b := range part.on {
				if !b.Cordoned && b.traffic < to.traffic {
					to = b
				}
			}
			if from.Cordoned || goal.lacks(from.traffic, to.traffic) == 0 || !narrows(weight(part), from.traffic, to.traffic) {
				continue
			}
			part.on = slices.Insert(without(part.on, to), 0, to)
			from.traffic, to.traffic = from.traffic-weight(part), to.traffic+weight(part)
			part.reason, passed = cmp.Or(part.reason, LeaderTraffic), true
		}
	}
}

// steps returns the changes, the most urgent first.
func (p *planner) steps() (steps []Step) {
	changed := p.changed()
	for _, reason := range Reasons {
		for _, part := range changed {
			if part.reason == reason {
				steps = append(steps, Step{part.move(), reason})
			}
		}
	}
	return steps
}

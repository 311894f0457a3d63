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
	DiskLimit     Reason = "disk_limit"
	RackSpread    Reason = "rack_spread"
	DiskUse       Reason = "disk_use"
	LeaderTraffic Reason = "leader_traffic"
)

// Reasons lists all reasons.
var Reasons = []Reason{BrokerGone, DiskLimit, RackSpread, DiskUse, LeaderTraffic}

// Urgent tells whether a partition is in danger without the move.
func (r Reason) Urgent() bool { return r == BrokerGone || r == DiskLimit }

// Step is a move of a plan by load. Its Load is that of the partition.
type Step struct {
	Move
	Reason Reason `json:"reason"`
}

const (
	// An empty replica and an idle leader count as this much, so that they are spread too.
	replicaBytes  = 1 << 20
	leaderTraffic = 16 << 10
	// A plan begins when a broker differs from the mean by this part of it, and aims at half of that.
	// The gap keeps small changes of the load from causing moves.
	bytesTolerance   = 0.1
	trafficTolerance = 0.2
	// headroom is the part of a broker's capacity that only urgent moves fill.
	// Otherwise a little growth would send a replica back.
	headroom = 0.1
	// maxPasses bounds the time of a plan. The next plan does what is left.
	maxPasses = 16
)

// DefaultDiskPercent is how full a move may make a disk, unless the cluster says otherwise.
const DefaultDiskPercent = 85

// Room returns the bytes that a disk takes until it is so many percent full. Beyond that it is negative.
func Room(total, free int64, percent int) int64 { return free - total/100*int64(100-percent) }

// Replace gives the replicas of gone brokers to the emptiest brokers, in other racks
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

// Relieve takes replicas from the brokers that are beyond their limit, until they are below it.
// If only a crowded rack has room, it takes that: a full disk would stop the replica altogether.
func (c Cluster) Relieve() []Step {
	p := newLoadPlanner(c)
	p.relieve()
	return p.steps()
}

// Even is Balance by load. After Relieve it spreads partitions over the racks. It then evens out how full
// the brokers are that are not cordoned, and their leaders' traffic. No broker gets more than its Room.
func (c Cluster) Even() []Step {
	p := newLoadPlanner(c)
	if len(p.targets) == 0 {
		return nil
	}
	p.relieve()
	for _, b := range p.targets {
		b.Room = min(b.Room, b.allRoom()-int64(headroom*b.bytes.capacity))
	}
	free := slices.DeleteFunc(slices.Clone(p.partitions), func(part *partition) bool { return !part.free() })
	p.spreadCrowded(free)
	p.evenBytes()
	p.evenTraffic(free)
	return p.steps()
}

// newLoadPlanner takes for a broker's capacity what its replicas may fill. So other files on its disks
// make it smaller, and brokers that share a disk end with equal bytes.
func newLoadPlanner(c Cluster) *planner {
	p := buildPlanner(c, nil, func(l Load) float64 { return float64(l.Bytes + replicaBytes) })
	for _, b := range p.online {
		held := b.bytes.load - float64(len(b.holds)*replicaBytes)
		b.bytes.capacity = max(1, held+float64(b.allRoom()))
		if b.Spare < 0 { // the roomy disk has to relieve the others
			b.Room, b.Spare = b.allRoom(), 0
		}
	}
	return p
}

func (b *broker) allRoom() int64 { return b.Room + b.Spare }

func (part *partition) free() bool { return !part.Load.Fixed && part.movable() }

// relieve copies little: it takes the largest replicas that are not too large, and then the smallest.
func (p *planner) relieve() {
	for _, from := range p.online {
		excess := -from.allRoom()
		if excess <= 0 {
			continue
		}
		held := slices.DeleteFunc(slices.Clone(from.holds), func(part *partition) bool { return !part.free() || part.Load.Bytes == 0 })
		slices.SortStableFunc(held, func(a, b *partition) int { return cmp.Compare(a.Load.Bytes, b.Load.Bytes) })
		for _, part := range slices.Backward(held) {
			if part.Load.Bytes <= excess && p.moveAway(part, from) {
				excess -= part.Load.Bytes
			}
		}
		for _, part := range held {
			if excess > 0 && p.moveAway(part, from) {
				excess -= part.Load.Bytes
			}
		}
	}
}

// moveAway gives the replica of a broker without room to the best one with room, if there is one.
func (p *planner) moveAway(part *partition, from *broker) bool {
	was := part.on
	if !slices.Contains(was, from) {
		return false
	}
	part.on = without(slices.Clone(was), from) // its rack is free for the new replica
	to := p.best(part)
	if part.on = was; to == nil {
		return false
	}
	part.remove(from)
	part.add(to)
	part.reason = DiskLimit
	return true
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
		p.spread(part)
		if part.changed() {
			part.reason = cmp.Or(part.reason, RackSpread)
		}
	}
}

// evenBytes lets the fullest broker give to the emptiest one that it can.
func (p *planner) evenBytes() {
	goal, uneven := aim(p.targets, func(b *broker) gauge { return b.bytes }, bytesTolerance)
	if !uneven {
		return
	}
	// In this order a broker gives a share of each topic. The seed is fixed, so the plan is too.
	random := rand.New(rand.NewPCG(1, 1))
	for _, b := range p.targets {
		random.Shuffle(len(b.holds), func(i, j int) { b.holds[i], b.holds[j] = b.holds[j], b.holds[i] })
	}
	slices.SortStableFunc(p.targets, byLevel)
	for pass, moved := 0, true; moved && pass < maxPasses; pass++ {
		moved = false
		stuck := map[[2]*broker]bool{}
		for givers := slices.Clone(p.targets); len(givers) > 0; {
			if from := slices.MaxFunc(givers, byLevel); p.give(from, goal, stuck) {
				moved = true
			} else {
				givers = without(givers, from)
			}
		}
	}
}

// give moves one replica away from a broker. The targets are sorted by their levels.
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

func byLevel(a, b *broker) int { return cmp.Compare(a.bytes.level(), b.bytes.level()) }

// resort gives two targets whose bytes have changed their new places.
func (p *planner) resort(a, b *broker) {
	p.targets = without(without(p.targets, a), b)
	for _, changed := range [...]*broker{a, b} {
		i, _ := slices.BinarySearchFunc(p.targets, changed, byLevel)
		p.targets = slices.Insert(p.targets, i, changed)
	}
}

// pickBySize returns the first partition that copies no more than is needed, or else the smallest that helps.
func pickBySize(from, to *broker, goal band) (smallest *partition) {
	slack := (goal.high - goal.low) / 8 * min(from.bytes.capacity, to.bytes.capacity)
	needed := min(goal.lacks(from.bytes, to.bytes)+slack, surplus(from.bytes, to.bytes))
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
	weight := func(part *partition) float64 { return float64(part.Load.Traffic + leaderTraffic) }
	for _, part := range p.partitions {
		if len(part.on) > 0 {
			part.on[0].traffic.load += weight(part)
		}
	}
	goal, passed := aim(p.targets, func(b *broker) gauge { return b.traffic }, trafficTolerance)
	for pass := 0; passed && pass < maxPasses; pass++ {
		passed = false
		for _, part := range free {
			from, to := part.on[0], part.on[0]
			for _, b := range part.on {
				if !b.Cordoned && b.traffic.load < to.traffic.load {
					to = b
				}
			}
			if from.Cordoned || goal.lacks(from.traffic, to.traffic) == 0 || !narrows(weight(part), from.traffic, to.traffic) {
				continue
			}
			part.on = slices.Insert(without(part.on, to), 0, to)
			from.traffic.load, to.traffic.load = from.traffic.load-weight(part), to.traffic.load+weight(part)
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

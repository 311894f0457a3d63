package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Profile is a kind of plan.
type Profile string

// The profiles.
const (
	Mixed    Profile = "mixed"    // any faults, which overlap
	Sick     Profile = "sick"     // one sick node of three at a time; writes must go on (N1)
	Overload Profile = "overload" // no sick node; none may be demoted (N2)
	Volumes  Profile = "volumes"  // many partitions on slow, equal volumes; latency must return to normal
	Pauses   Profile = "pauses"   // nodes fail while a disk pauses; no election may be unclean (R22)
	Recovery Profile = "recovery" // events coincide, and an operator follows the remedies; no intact record may be lost
)

// Profiles lists all profiles.
var Profiles = []Profile{Mixed, Sick, Overload, Volumes, Pauses, Recovery}

// The parts of an overload. They are planned like faults.
const (
	LimitDisk Kind = "limit-disk" // a disk writes few bytes a second
	LimitLink Kind = "limit-link" // a node sends few bytes a second
	Flood     Kind = "flood"      // a producer offers more than that
)

// LoadKinds lists the parts of an overload.
var LoadKinds = []Kind{LimitDisk, LimitLink, Flood}

// sickKinds are the faults that two healthy nodes must make up for. Those that leave a node
// half alive are listed more often.
var sickKinds = []Kind{
	LateSyncs, LateSyncs, BurstyDisk, BurstyDisk, StallDisk, StallMetadata, WrongMTU, WrongMTU, Flap, Flap, Cut, Deaf, Mute,
}

// ProfileOf returns the usual profile of a seed. Volumes takes too long to be one.
func ProfileOf(seed uint64) Profile {
	return cmp.Or(map[uint64]Profile{3: Sick, 5: Pauses, 7: Overload}[seed%10], Mixed)
}

// DrawProfile replaces the cluster and the faults of a mixed plan. Most settings and clients stay.
func (p *Plan) DrawProfile(profile Profile) {
	if profile == Mixed {
		return
	}
	p.Profile, p.Roles = profile, []string{combined, combined, combined}
	p.Faults, p.Operations, p.Lasting, p.Early, p.Lossy, p.Duration = nil, nil, nil, false, 0, 0
	switch r := rand.New(rand.NewPCG(p.Seed, 6)); profile {
	case Sick:
		p.drawSick(r)
	case Volumes:
		p.drawVolumes(r)
	case Pauses:
		p.drawPauses(r)
	case Recovery:
		p.drawRecovery(r)
	default:
		p.drawOverload(r)
	}
}

// drawSick makes one node sick, or two in turn. The first may still be demoted when the second fails.
func (p *Plan) drawSick(r *rand.Rand) {
	delete(p.Settings, "replica.lag.time.max.ms") // a short one would hide that nobody is demoted
	for range 1 + r.IntN(2) {
		node := 1 + r.IntN(3)
		f := Fault{
			Kind: pick(r, sickKinds...), At: p.Duration + between(r, 100*time.Millisecond, 3*time.Second),
			For: between(r, 16*time.Second, 50*time.Second), Node: pick(r, node, node, Controller), Peer: node%3 + 1, Seed: uint64(r.Uint32()),
		}
		if len(p.Faults) > 0 {
			f.At += between(r, 5*time.Second, 20*time.Second) // the first one catches up
		}
		p.Faults, p.Duration = append(p.Faults, f), f.At+f.For
	}
}

// drawOverload slows down all nodes alike, and floods one partition, one broker or all.
func (p *Plan) drawOverload(r *rand.Rand) {
	limits := [][]Kind{{LimitDisk}, {LimitDisk}, {LimitLink}, {LimitLink}, {LimitDisk, LimitLink}, {LateSyncs}, {BurstyDisk}, {SlowDisk}}
	for _, kind := range append(pick(r, limits...), Flood) {
		f := Fault{
			Kind: kind, At: between(r, 100*time.Millisecond, 5*time.Second), For: between(r, 15*time.Second, 30*time.Second),
			Node: All, Seed: uint64(r.Uint32()),
		}
		if kind == Flood {
			f.Node = pick(r, 1+r.IntN(3), Controller)
		}
		p.Faults, p.Duration = append(p.Faults, f), max(p.Duration, f.At+f.For)
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

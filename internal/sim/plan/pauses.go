package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// The faults of the profile Pauses.
const (
	PauseSyncs    Kind = "pause-syncs"    // no fsync of a partition or the journal ends, but the page cache takes writes
	LateProposals Kind = "late-proposals" // no AlterPartition leaves any node, so partitions keep their last ISR
	TwoReplicas   Kind = "two-replicas"   // the first partition is reassigned to two of its replicas, and back
	// LastingBlackout is a power loss of all nodes, after which one stays down.
	LastingBlackout Kind = "lasting-blackout"
)

// PauseKinds lists them.
var PauseKinds = []Kind{PauseSyncs, LateProposals, TwoReplicas, LastingBlackout}

// drawPauses lets nodes fail while a disk pauses, because only then has a replica committed records that it has not flushed.
func (p *Plan) drawPauses(r *rand.Rand) {
	p.Roles = slices.Clone(pick(r, shapes[1], shapes[1], shapes[len(shapes)-2], shapes[len(shapes)-1], shapes[len(shapes)-1]))
	p.Settings["ottla.durability"], p.Pace = "fsync", min(p.Pace, 100*time.Millisecond)
	p.Clients = slices.DeleteFunc(p.Clients, func(c string) bool { return c == durabilityChanger })
	node := func() int { return len(p.Roles) - r.IntN(3) } // a broker
	second := []Kind{Kill, PowerLoss, Stop, Isolate, Blackout}
	switch r.IntN(4) {
	case 0:
		p.Lossy, second = node(), append(second, Wipe)
	case 1:
		second = append(second, TwoReplicas)
	default:
		p.Lasting = &Fault{Kind: LastingBlackout, Node: node(), Seed: uint64(r.Uint32())}
	}
	for range 4 {
		at := p.Duration + between(r, time.Second, 3*time.Second)
		add := func(kind Kind, node int, lasts time.Duration) {
			p.Faults = append(p.Faults, Fault{Kind: kind, At: at, For: lasts, Node: node, Seed: uint64(r.Uint32())})
			p.Duration, at = max(p.Duration, at+lasts), at+between(r, 20*time.Millisecond, 600*time.Millisecond)
		}
		if r.IntN(2) == 0 {
			add(LateProposals, 1, between(r, time.Second, 6*time.Second))
		}
		add(PauseSyncs, node(), between(r, 500*time.Millisecond, 4*time.Second))
		for range 1 + r.IntN(2) {
			add(pick(r, second...), pick(r, node(), Leader), between(r, 200*time.Millisecond, 5*time.Second))
		}
		if r.IntN(2) == 0 {
			add(Blackout, 1, time.Second)
		}
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Mirror is a second cluster, which copies the first.
type Mirror struct {
	// Cluster has its nodes, its settings, and its faults with those of the link. It has no clients.
	Cluster Plan
	// Latency is the usual time of a packet on the link.
	Latency time.Duration
	// CreateAt is the time after the start of the faults at which the mirror is created.
	CreateAt time.Duration
	// FailoverAfter is the time from its creation to a failover. With 0 it is promoted at the end.
	FailoverAfter time.Duration `json:",omitempty"`
	// SourceLost cuts the link until the failover has ended.
	SourceLost bool `json:",omitempty"`
	// Promoting are the faults of the cluster that begin with its promotion or failover.
	// PromotingSource are those of the source during a promotion.
	Promoting, PromotingSource []Fault
}

// PromotingDuration is the time by which the faults of a promotion have ended.
const PromotingDuration = 10 * time.Second

// The kinds of fault of the link between two clusters. Each hits one node of the mirror or all.
const (
	LinkCut   Kind = "link-cut"   // no packets to the source, or from it, or both
	LinkStall Kind = "link-stall" // the same for the connections that are open
	LinkReset Kind = "link-reset" // these connections break
)

// LinkKinds lists them.
var LinkKinds = []Kind{LinkCut, LinkStall, LinkReset}

// DrawMirror adds a mirror of three nodes. The first cluster keeps its plan, but for the client that
// changes a topic's durability: the clients move to the mirror, whose checks rely on its own mode.
func (p *Plan) DrawMirror() {
	r := rand.New(rand.NewPCG(p.Seed, 30))
	p.Clients = slices.DeleteFunc(p.Clients, func(kind string) bool { return kind == durabilityChanger })
	m := &Mirror{
		Cluster: p.drawSecond(r), Latency: between(r, time.Millisecond, 25*time.Millisecond), CreateAt: between(r, 10*time.Millisecond, 15*time.Second),
		Promoting: drawPromoting(r, Kill, Stop, Pause, PowerLoss, PowerSync, Blackout, Isolate, StallDisk, SlowDisk, LostAcks, LinkCut, LinkReset),
	}
	if p.Mirror = m; r.IntN(2) == 0 {
		m.FailoverAfter, m.SourceLost = between(r, 3*time.Second, 30*time.Second), r.IntN(2) == 0
	} else if r.IntN(2) == 0 {
		m.PromotingSource = drawPromoting(r, Kill, Stop, Pause, Isolate, Reset)
	}
}

// drawSecond returns the Cluster of a Mirror.
func (p *Plan) drawSecond(r *rand.Rand) Plan {
	c := Plan{
		Seed: p.Seed, Roles: []string{combined, combined, combined}, Settings: map[string]string{}, Pace: p.Pace, Backoff: p.Backoff,
		SyncLatency: between(r, 200*time.Microsecond, 10*time.Millisecond), Early: p.Early, Duration: 40 * time.Second, Lossy: 1 + r.IntN(3),
	}
	for _, knob := range subset(r, knobs, 0.6) {
		c.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	c.drawFaults(r)
	c.Lasting = nil
	for range r.IntN(6) {
		c.Faults = append(c.Faults, Fault{
			Kind: pick(r, LinkKinds...), At: time.Duration(r.Int64N(int64(c.Duration))), For: between(r, 200*time.Millisecond, 15*time.Second),
			Node: pick(r, All, All, Leader, 1+r.IntN(3)), Seed: uint64(r.Uint32()),
		})
	}
	slices.SortStableFunc(c.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return c
}

// drawPromoting returns faults that begin soon: the steps of a promotion take milliseconds.
func drawPromoting(r *rand.Rand, kinds ...Kind) (faults []Fault) {
	var at time.Duration
	for range 1 + r.IntN(3) {
		at += between(r, 5*time.Millisecond, time.Second)
		faults = append(faults, Fault{
			Kind: pick(r, kinds...), At: at, For: between(r, 50*time.Millisecond, 6*time.Second),
			Node: pick(r, 1+r.IntN(3), Controller, Leader), Seed: uint64(r.Uint32()),
		})
	}
	return faults
}

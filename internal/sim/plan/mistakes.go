package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// FarClock makes a wall clock wrong by 2 to 30 days.
const FarClock Kind = "far-clock"

// DrawMistakes adds a client that sets wrong configs, and clocks that are wrong by more than
// the retention. It has no smaller jumps, because nodes accept those of less than a minute.
func (p *Plan) DrawMistakes() {
	if slices.Contains(p.Clients, "configurer") {
		return
	}
	r := rand.New(rand.NewPCG(p.Seed, 4))
	p.Clients = append(p.Clients, "configurer")
	for i := range p.Faults {
		if p.Faults[i].Kind == ClockJump {
			p.Faults[i].Kind = FarClock
		}
	}
	for range 1 + r.IntN(3) {
		p.Faults = append(p.Faults, Fault{
			Kind: FarClock, At: time.Duration(r.Int64N(int64(p.Duration))), For: between(r, time.Second, 30*time.Second),
			Node: pick(r, 1+r.IntN(len(p.Roles)), Controller, Leader), Seed: uint64(r.Uint32()),
		})
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

package plan

import (
	"math/rand/v2"
	"slices"
	"time"
)

// DrawDurabilities adds a client whose transactions write to a durable topic and to one with
// page-cache, and makes half of the faults power losses. In half of the clusters that topic also
// allows unclean elections.
//
// After a power loss of all nodes such a topic waits for each replica. So no node fails for
// good, and none loses its disk.
func (p *Plan) DrawDurabilities() {
	r := rand.New(rand.NewPCG(p.Seed, 21))
	p.Settings["ottla.durability"], p.Lasting, p.Operations, p.Lossy = "fsync", nil, nil, 0
	p.Clients = slices.DeleteFunc(p.Clients, func(kind string) bool { return kind == durabilityChanger || kind == "unclean-producer" })
	mixer, losses := "mixer", []Kind{Blackout, Blackout, PowerLoss, PowerSync}
	if len(p.Roles) > 1 && r.IntN(2) == 0 {
		mixer, losses = "unclean-mixer", append(losses, LastReplica, LastReplica, LastReplica)
		p.Settings["replica.lag.time.max.ms"], p.Settings["unclean.leader.election.interval.ms"] = "1000", "1000"
	}
	p.Clients = append(p.Clients, mixer)
	for i := range p.Faults {
		f := &p.Faults[i]
		if slices.Contains([]Kind{Wipe, BitFlip, LastReplica}, f.Kind) || slices.Contains(Kinds, f.Kind) && r.IntN(2) == 0 {
			f.Kind, f.For = pick(r, losses...), between(r, 50*time.Millisecond, 5*time.Second)
		}
	}
}

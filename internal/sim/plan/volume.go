package plan

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Volume gives each node an equal cloud volume, and the cluster a steady load that they can carry.
type Volume struct {
	// Slow divides the limits of the volume and the rate of the load, as in `make bench-cloud`.
	// At 1 the volume has 3,000 operations and 125 MiB a second, and the load 10 MB/s.
	Slow int
	// Partitions is the number of partitions of the load. Each has three replicas.
	Partitions int
	// Uncounted hides the counter of the block device from the nodes, as ZFS and NFS do.
	Uncounted bool
}

// The changes of the steady load. They are planned like faults.
const (
	Silence Kind = "silence" // it pauses
	Burst   Kind = "burst"   // it offers three times its rate
	Surge   Kind = "surge"   // it offers twice the bandwidth of a volume
)

// RateKinds lists the changes of the steady load.
var RateKinds = []Kind{Silence, Burst, Surge}

// drawVolumes has the default settings and one disturbance. Its volumes are small ones, with 500 operations a second.
func (p *Plan) drawVolumes(r *rand.Rand) {
	p.Volume = &Volume{Slow: 6, Partitions: pick(r, 100, 1000, 1000, 1000), Uncounted: p.Seed%2 == 1}
	p.Settings, p.Clients, p.Backoff = map[string]string{}, []string{"producer", "reader"}, 0
	p.SyncLatency, p.NapOdds = 200*time.Microsecond, 0
	node := pick(r, 1+r.IntN(3), Controller)
	steps := pick(r, [][]Fault{
		{{Kind: Silence, Node: 1}, {Kind: Burst, Node: 1}},
		{{Kind: Surge, Node: 1}},
		{{Kind: pick(r, StallDisk, LateSyncs), Node: All}},
		{{Kind: pick(r, Kill, PowerLoss), Node: node}},
		{{Kind: Stop, Node: 1}, {Kind: Stop, Node: 2}, {Kind: Stop, Node: 3}},
		{{Kind: pick(r, sickKinds...), Node: node, Peer: 1 + r.IntN(3)}},
	}...)
	p.Duration = between(r, 10*time.Second, 20*time.Second)
	for _, f := range steps {
		f.At, f.For, f.Seed = p.Duration, between(r, 4*time.Second, 12*time.Second), uint64(r.Uint32())
		p.Faults, p.Duration = append(p.Faults, f), f.At+f.For
		if f.Kind == Stop {
			p.Duration += 10 * time.Second // the node catches up
		}
	}
}

// HasEqualNodes reports whether no fault makes one node sicker than the others.
func (p *Plan) HasEqualNodes() bool {
	sickens := func(f Fault) bool { return f.Node != All && slices.Contains(sickKinds, f.Kind) }
	return p.Profile == Overload || p.Profile == Volumes && !slices.ContainsFunc(p.Faults, sickens)
}

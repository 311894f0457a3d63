package plan

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The operations that stop a node, damage one of its files, and start it again.
const (
	DamageStopped   Kind = "damage-after-stop"
	DamageKilled    Kind = "damage-after-kill"
	DamagePowerless Kind = "damage-after-power-loss"
	DamageLast      Kind = "damage-after-all-stop" // the others stop first, so this node is the last leader
)

// DamageKinds lists those operations.
var DamageKinds = []Kind{DamageStopped, DamageKilled, DamagePowerless, DamageLast}

// Damage limits what the operations draw from the disk. An empty field allows all.
type Damage struct {
	// File is a kind of file and Fault a fault, as package damage names them.
	File, Fault string `json:",omitempty"`
}

// damageKnobs give a short run closed segments, entries in indexes, and checkpoints.
var damageKnobs = [][]string{
	{"log.roll.ms", "2000", "10000", "30000"},
	{"log.index.interval.bytes", "100", "4096"},
	{"log.flush.offset.checkpoint.interval.ms", "2000", "60000"},
	{"log.flush.start.offset.checkpoint.interval.ms", "2000", "60000"},
}

// DrawDamage replaces the operations with damage to one node after the other. Half of the plans keep their
// faults. It removes all else that may lose records, because the cluster tolerates only one such node.
func (p *Plan) DrawDamage() {
	r := rand.New(rand.NewPCG(p.Seed, 22))
	if len(p.Roles) == 1 {
		p.Roles = []string{combined, combined, combined}
	}
	p.Damage, p.Operations, p.Lossy, p.Early = &Damage{}, nil, 0, false
	for range 2 + r.IntN(3) {
		node := pick(r, 1+r.IntN(len(p.Roles)), Controller, Leader)
		p.Operations = append(p.Operations, Operation{Kind: pick(r, DamageKinds...), Node: node, Down: between(r, 50*time.Millisecond, 10*time.Second), Seed: uint64(r.Uint32())})
	}
	calm := r.IntN(2) == 0
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool {
		return calm && f.Kind != Lull || slices.Contains([]Kind{Wipe, BitFlip, LastReplica, ObjectsLost, BucketLost}, f.Kind)
	})
	p.Clients = slices.DeleteFunc(p.Clients, func(kind string) bool { return kind == "unclean-producer" })
	for _, kind := range []string{"keeper", "transactor"} {
		if !slices.Contains(p.Clients, kind) {
			p.Clients = append(p.Clients, kind)
		}
	}
	for _, knob := range damageKnobs {
		p.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	if p.Bucket != nil {
		p.Bucket.LosesCatalog, p.Bucket.Disaster = false, nil
		p.Bucket.Tiered = append(p.Bucket.Tiered, subset(r, []string{"unique", "trimmed"}, 0.5)...)
	}
}

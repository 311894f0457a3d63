package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Operation is maintenance of the cluster.
type Operation struct {
	Kind Kind
	// Node is a node id, Controller or Leader.
	Node int
	// Down is how long a stopped node stays so. Seed decides the details.
	Down time.Duration
	Seed uint64
	// Damage limits a DamageFile.
	Damage
}

func (o Operation) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s of %s %s %s", o.Kind, targetName(o.Node), o.Fault, o.File))
}

// The kinds of operation.
const (
	Roll         Kind = "roll"          // each node is restarted
	ReplaceDisk  Kind = "replace-disk"  // a node gets an empty disk
	LoseMetadata Kind = "lose-metadata" // its metadata folder is removed
	Restore      Kind = "restore"       // it gets an older copy of its disk
	AddNode      Kind = "add-node"      // a node with the same roles joins
	ReplaceNode  Kind = "replace-node"  // AddNode; then the old one is drained and removed
	Recover      Kind = "recover"       // after the faults all nodes die, and one makes a new quorum
)

// OperationKinds lists all kinds of operation.
var OperationKinds = []Kind{Roll, ReplaceDisk, LoseMetadata, Restore, AddNode, ReplaceNode, Recover}

// drawOperations adds an operator. No fault loses data then, only the operations do.
func (p *Plan) drawOperations(r *rand.Rand) {
	kinds := []Kind{AddNode, AddNode, Roll}
	if len(p.Roles) > 1 {
		kinds = kinds[:0]
		for range 1 + r.IntN(4) {
			kinds = append(kinds, pick(r, Roll, ReplaceDisk, ReplaceDisk, LoseMetadata, Restore, Restore))
		}
		if kind := pick(r, AddNode, ReplaceNode, ReplaceNode, "", "", ""); kind != "" {
			kinds = slices.Insert(kinds, r.IntN(len(kinds)), kind)
		}
		if r.IntN(4) == 0 {
			kinds = append(kinds, Recover)
		}
	}
	for _, kind := range kinds {
		node := 1 + r.IntN(len(p.Roles))
		p.Operations = append(p.Operations, Operation{Kind: kind, Node: pick(r, node, node, Controller, Leader), Down: between(r, 10*time.Millisecond, 5*time.Second), Seed: uint64(r.Uint32())})
	}
	p.Lossy, p.Settings["ottla.durability"] = 0, "fsync"
	if len(p.Roles) == 1 || slices.Contains(kinds, ReplaceNode) { // these would assign replicas to the first brokers again
		p.Clients = slices.DeleteFunc(p.Clients, func(kind string) bool { return kind == "mover" })
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind == Seesaw })
	}
}

// drawUnclean adds a topic that prefers availability to its records.
func (p *Plan) drawUnclean(r *rand.Rand) {
	p.Clients = append(p.Clients, "unclean-producer")
	p.Settings["replica.lag.time.max.ms"], p.Settings["unclean.leader.election.interval.ms"] = "1000", "1000"
	for i := range p.Faults {
		if p.Faults[i].Kind != Lull && r.IntN(6) == 0 {
			p.Faults[i].Kind = LastReplica
		}
	}
}

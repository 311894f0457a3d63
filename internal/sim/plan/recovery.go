package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The steps of the profile Recovery, besides Stop, Kill, PowerLoss and LoseMetadata. They are planned like
// operations. A node that a step has ended stays down until a Start, or until the last step.
const (
	Write        Kind = "write"          // each topic gets some records
	Trim         Kind = "trim"           // each topic loses its older records, or all
	Start        Kind = "start"          // a node starts
	CrashInStart Kind = "crash-in-start" // it starts, and crashes at one of its first fsyncs
	StayAway     Kind = "stay-away"      // it returns only when the operator has done all that it can
	DamageFile   Kind = "damage"         // a file is damaged; of a partition's files, one in each folder
	RaiseStart   Kind = "raise-start"    // a flipped bit raises a start in log-start-offset-checkpoint
	LoseFolder   Kind = "lose-folder"    // the folder of a partition is removed
	DropEmpty    Kind = "drop-empty"     // all empty files are removed, as some tools do when they copy
	AddLogDir    Kind = "add-log-dir"    // a node gets another log dir
	MoveFolders  Kind = "move-folders"   // the folders of its partitions move to another log dir, or to a new one
)

// RecoveryKinds lists the steps of the profile Recovery.
var RecoveryKinds = []Kind{Write, Trim, Stop, Kill, PowerLoss, Start, CrashInStart, StayAway, DamageFile, RaiseStart, LoseFolder, LoseMetadata, DropEmpty, AddLogDir, MoveFolders}

// SnapshotBytes is the key that gives a short run a snapshot of the metadata.
const SnapshotBytes = "metadata.log.max.record.bytes.between.snapshots"

// diskEvents happen to a stopped node. Those that decide which records a log has are listed more often.
var diskEvents = []Operation{
	{Kind: DamageFile},
	{Kind: DamageFile},
	{Kind: DamageFile, Damage: Damage{File: "partition/N.log"}},
	{Kind: DamageFile, Damage: Damage{File: "partition/N.log"}},
	{Kind: DamageFile, Damage: Damage{File: "partition/N.log", Fault: "flip"}},
	{Kind: DamageFile, Damage: Damage{File: "partition/N.log", Fault: "flip"}},
	{Kind: RaiseStart},
	{Kind: RaiseStart},
	{Kind: DamageFile, Damage: Damage{File: "metadata/N.log"}},
	{Kind: DamageFile, Damage: Damage{File: "metadata/N.log", Fault: "flip"}},
	{Kind: DamageFile, Damage: Damage{File: "metadata/N.ottla-N.deleted", Fault: "delete"}},
	{Kind: LoseFolder},
	{Kind: LoseMetadata},
	{Kind: DropEmpty},
	{Kind: AddLogDir},
	{Kind: MoveFolders},
}

// drawRecovery has no clients and no faults. Its steps are two or three events, with records before and between them.
func (p *Plan) drawRecovery(r *rand.Rand) {
	p.Clients, p.Backoff, p.NapOdds = nil, 0, pick[uint64](r, 0, 300)
	p.Settings = map[string]string{
		WriteBuffer: p.Settings[WriteBuffer], SnapshotBytes: pick(r, "8000", "8000", "20000000"),
		"log.dirs": pick(r, "/data", "/data", "/data,/more"), "min.insync.replicas": pick(r, "1", "2"), "ottla.scrub.interval.ms": pick(r, "5000", "604800000"),
	}
	for _, knob := range damageKnobs {
		p.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	p.Topics = [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, pick(r, []int32{1, 2}, []int32{2, 3}, []int32{3, 1})}
	if r.IntN(6) == 0 {
		p.Roles, p.Topics, p.Settings["min.insync.replicas"] = p.Roles[:1], [][]int32{{1}, {1}}, "1"
	} else if r.IntN(4) == 0 {
		p.Topics = append(p.Topics, []int32{1 + r.Int32N(3)})
	}
	s := script{p, r}
	s.add(Write, All)
	if r.IntN(4) > 0 {
		s.add(Trim, All)
	}
	s.maybe(2, Write, All)
	nodes := r.Perm(len(p.Roles))
	if len(nodes) > 1 && r.IntN(2) == 0 { // a replica falls behind
		s.end(1 + nodes[2])
		s.add(Write, All)
	}
	for range 2 + r.IntN(2) {
		s.event(1 + nodes[pick(r, 0, 0, 0, 1, 1, 2)%len(nodes)])
	}
}

// script adds steps to a plan.
type script struct {
	*Plan
	r *rand.Rand
}

func (s script) add(kind Kind, node int) { s.addStep(Operation{Kind: kind}, node) }

func (s script) addStep(o Operation, node int) {
	o.Node, o.Down, o.Seed = node, between(s.r, 10*time.Millisecond, 5*time.Second), uint64(s.r.Uint32())
	s.Operations = append(s.Operations, o)
}

// maybe adds a step to one of so many plans.
func (s script) maybe(odds int, kind Kind, node int) {
	if s.r.IntN(odds) == 0 {
		s.add(kind, node)
	}
}

func (s script) end(node int) { s.add(pick(s.r, Stop, Stop, Kill, PowerLoss), node) }

// event ends a node or all, and adds what happens then. Mostly they stay down, so that the next event coincides.
func (s script) event(node int) {
	away := slices.ContainsFunc(s.Operations, func(o Operation) bool { return o.Kind == StayAway })
	if len(s.Roles) > 1 && !away && s.r.IntN(5) == 0 {
		s.end(node)
		s.add(StayAway, node)
		return
	}
	s.end(pick(s.r, node, node, All))
	s.addStep(pick(s.r, diskEvents...), pick(s.r, node, node, node, node, All))
	s.maybe(5, CrashInStart, node)
	if s.r.IntN(4) == 0 {
		s.add(Start, pick(s.r, node, All))
		s.maybe(2, Write, All)
	}
}

// TopicName returns the name of one of Plan.Topics.
func TopicName(i int) string { return fmt.Sprint("topic", i) }

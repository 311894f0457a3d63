// Package plan describes one run of the simulator: the cluster, its clients and
// its faults. Draw makes a Plan from a seed. The driver sends it to a worker as
// JSON and gets a Result.
package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Plan is all that decides a run. The same code runs the same plan in the same
// way.
type Plan struct {
	// Seed decides the order of goroutines, all latencies and what clients do.
	Seed uint64
	// Roles has process.roles of each node. Node ids begin with 1.
	Roles []string
	// Settings are configuration keys of all nodes.
	Settings map[string]string
	// Clients are kinds of clients, as package workload names them.
	Clients []string
	// Pace is the mean pause between two operations of a client.
	Pace time.Duration
	// Backoff is ottla.share.retry.backoff.ms of the share group.
	Backoff time.Duration `json:",omitempty"`
	// NetLatency is the usual time of a packet, SyncLatency that of an fsync.
	NetLatency, SyncLatency time.Duration
	// NapOdds lets a node's goroutine sleep before one of so many locks; 0 never.
	NapOdds uint64
	// Early begins the faults while the cluster forms, not when it works.
	Early bool
	// Duration is the time in which faults begin.
	Duration time.Duration
	Faults   []Fault
	// Operations are done one after the other, beside the faults.
	Operations []Operation `json:",omitempty"`
	// Lossy is the only node that may lose records that it has acknowledged.
	Lossy int
	// Lasting is a fault that begins after the others and stays until every
	// client has made progress (liveness mode).
	Lasting *Fault `json:",omitempty"`
	// Profile is empty or one of Profiles. All but Mixed have a check of their own.
	Profile Profile `json:",omitempty"`
	// Volume is nil but in the profile Volumes.
	Volume *Volume `json:",omitempty"`
	// Topics has the replicas of each topic of the profile Recovery. A topic has one partition.
	Topics [][]int32 `json:",omitempty"`
	// Bucket is nil for a cluster without one.
	Bucket *Bucket `json:",omitempty"`
	// Mirror is nil without a second cluster.
	Mirror *Mirror `json:",omitempty"`
	// Damage is nil unless the operations damage files.
	Damage *Damage `json:",omitempty"`
	// Mutant is the name of a known bug to switch on.
	Mutant string `json:",omitempty"`
}

// Durable reports whether nodes acknowledge only what is on their disks.
func (p *Plan) Durable() bool {
	return p.Settings["ottla.durability"] != "page-cache" && !slices.Contains(p.Clients, durabilityChanger)
}

// HasLull reports whether one of the faults is a Lull.
func (p *Plan) HasLull() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == Lull })
}

// Backup reports whether the cluster makes restore points.
func (p *Plan) Backup() bool { return p.Settings["ottla.backup.enable"] == "true" }

// Kind is a kind of fault.
type Kind string

// The kinds of fault.
const (
	Kill      Kind = "kill"       // SIGKILL; the page cache survives
	Stop      Kind = "stop"       // controlled shutdown
	Pause     Kind = "pause"      // SIGSTOP
	PowerLoss Kind = "power-loss" // a random part of what was not synced is lost
	PowerSync Kind = "power-sync" // power loss within the next fsync of a kind of file
	Blackout  Kind = "blackout"   // power loss of all nodes
	Wipe      Kind = "wipe"       // the lossy node gets an empty disk
	BitFlip   Kind = "bit-flip"   // a bit of a log changes while the lossy node is stopped
	Isolate   Kind = "isolate"    // no packets between a node and the other nodes
	Cut       Kind = "cut"        // no packets from a node to its peer
	Deaf      Kind = "deaf"       // no packets from other nodes to a node
	Stall     Kind = "stall"      // open connections from a node to its peer hang
	Reset     Kind = "reset"      // all connections of a node break
	SlowLink  Kind = "slow-link"  // a node's packets take up to 300 ms
	LossyRaft Kind = "lossy-raft" // raft messages from and to a node are lost, doubled and overtaken
	Seesaw    Kind = "seesaw"     // followers cannot fetch, while the leadership of a partition goes to and fro
	Ghost     Kind = "ghost"      // a heartbeat of a broker's earlier process arrives, and a fetch and an ISR of earlier epochs
	LateCalls Kind = "late-calls" // open connections from clients to a node hang
	LostAcks  Kind = "lost-acks"  // a node's responses to clients are lost
	SlowDisk  Kind = "slow-disk"  // an fsync takes up to 500 ms
	StallDisk Kind = "stall-disk" // no write and no fsync ends
	FullDisk  Kind = "full-disk"
	DiskError Kind = "disk-error" // one write or fsync fails with EIO
	ClockJump Kind = "clock-jump" // the wall clock is wrong by up to an hour

	LateSyncs     Kind = "late-syncs"     // each fsync takes the same 0.4 to 2 s
	BurstyDisk    Kind = "bursty-disk"    // writes and fsyncs end only every 1 to 4 s
	StallMetadata Kind = "stall-metadata" // no write and no fsync of the metadata log ends
	Mute          Kind = "mute"           // no packets from a node to other nodes
	WrongMTU      Kind = "wrong-mtu"      // no large packets from a node to other nodes, or to it, or both
	Flap          Kind = "flap"           // a node stands still for 3 s and runs for 0.3 s, again and again
)

// LastReplica kills the leader of the topic with unclean elections when it is alone in the ISR.
const LastReplica Kind = "last-replica"

// UnfetchedLeader is LastReplica in which the other leaders keep their followers, so that transactions go on.
const UnfetchedLeader Kind = "unfetched-leader"

// Lull is planned like a fault: the clients slow down for minutes.
const Lull Kind = "lull"

// Kinds lists the kinds of fault of nodes, disks and the network.
var Kinds = []Kind{
	Kill, Stop, Pause, PowerLoss, PowerSync, Blackout, Wipe, BitFlip, Isolate, Cut, Deaf, Stall, Reset, SlowLink,
	LossyRaft, Seesaw, Ghost, LateCalls, LostAcks, SlowDisk, StallDisk, FullDisk, DiskError, ClockJump,
	LateSyncs, BurstyDisk, StallMetadata, Mute, WrongMTU, Flap,
}

// Targets that are looked up when a fault begins.
const (
	Controller = -1 // the active controller
	Leader     = -2 // the leader of the first partition
	Catalog    = -3 // the leader of the bucket's catalog
	All        = -4 // each node
)

// Fault begins At a time after the start of the faults and lasts For a time.
type Fault struct {
	Kind    Kind
	At, For time.Duration
	// Node and Peer are node ids, Controller, Leader, Catalog or All.
	Node, Peer int
	// Seed decides the details.
	Seed uint64
}

func (f Fault) String() string {
	return fmt.Sprintf("at %v: %s of %s for %v", f.At, f.Kind, targetName(f.Node), f.For)
}

func targetName(node int) string {
	return cmp.Or(map[int]string{Controller: "the controller", Leader: "the leader", Catalog: "the catalog's leader", All: "all"}[node], fmt.Sprint("n", node))
}

// Unchecked begins the names in Result.Coverage of invariants that have no check.
const Unchecked = "unchecked:"

// Result is the outcome of a run.
type Result struct {
	// Violated names the invariant or anomaly that ended the run, and Detail
	// describes it. Both are empty after a clean run.
	Violated, Detail string
	// Trace is a hash of the time and place of every packet, disk operation and call of the bucket.
	Trace uint64
	// Simulated is the time of the run, and Lull the part of it with slow clients.
	Simulated, Lull time.Duration
	// Operations counts what clients did successfully, such as a whole transaction.
	// Requests counts their requests that got a response.
	Operations, Requests int
	// Coverage counts faults, events and checks of invariants by name. What the
	// simulator knows and the run did not reach has the count 0.
	Coverage map[string]int
}

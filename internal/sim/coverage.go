package sim

import (
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/damage"
	"ottla/internal/testkit/workload"
)

// invariants are those that a run checks inside the nodes. docs/development/invariants.md
// says what each means.
var invariants = []string{
	"D1", "D2", "G1", "G2", "G3", "M1", "M2", "M5", "M6", "M8", "M11", "M12", "M14", "M15", "N1", "N2", "N3",
	"P1", "P3", "P4", "P5", "P11", "P12", "R1", "R2", "R3", "R4", "R10", "R12", "R14", "R17", "R18", "R21", "R22", "T8",
}

// unchecked are the other invariants of groups, metadata, logs and replication. A run sees
// a violation only by its consequences.
var unchecked = []string{
	"G4", "G6", "G7", "G8", "G9", "M3", "M4", "M7", "M9", "M10", "M13", "P2", "P6", "P7", "P8", "P9", "P13", "P15", "P16",
	"R5", "R6", "R7", "R8", "R9", "R11", "R13", "R15", "R16",
}

// events are rare situations that the faults should bring about.
var events = []string{
	"controller-failover", "leader-failover", "no-leader", "isr-shrink", "isr-expand", "elr-election", "quorum-election", "reassignment",
	"log-truncated", "log-damaged", "log-start-jumped", "node-gave-up", "liveness-mode", "beyond-guarantees",
	"raft-lost", "raft-doubled", "raft-overtaken", "syncfs-held", "only-in-journal", "in-buffer", "unclean-election", "older-copy-noticed", "quorum-recovered",
	"records-expired", "wrong-config-stored",
	"demoted-slow_disk", "demoted-unreachable", "demoted-flapping", "demoted-stale_metadata", "demotion-ended",
	"balancer-began", "balancer-replaced-gone", "balancer-evened-out", "balancer-completed", "balancer-cancelled",
}

// bucketInvariants and bucketEvents are those of runs with a bucket.
var (
	bucketInvariants = []string{"O1", "O2", "O3", "O4", "O5", "O6"}
	bucketEvents     = []string{
		"evicted", "cold-read", "follower-began-in-bucket", "page-written", "head-cut", "head-start-raised", "head-retired", "extents-swapped",
		"copied-afresh", "object-swept", "point-made", "points-expired", "cluster-restored", "restore-resumed",
		"head-repaired", "history-set-aside", "partition-stale", "catalog-lost",
	}
)

// mirrorChecks and mirrorEvents are those of runs with a mirror. docs/development/simulation.md describes the checks.
var (
	mirrorChecks = []string{"mirror-records", "mirror-cut", "mirror-reads", "mirror-offsets", "mirror-stable"}
	mirrorEvents = []string{
		"mirror-promoted", "mirror-failed-over", "mirror-source-lost", "mirror-promotion-repeated",
		"mirror-topic-stopped", "mirror-diverged", "mirror-cut-behind", "mirror-transaction-aborted",
	}
)

// emptyCoverage lists all that a run can reach, so that a summary can name what
// no run did.
func emptyCoverage(p *plan.Plan) map[string]int {
	coverage := map[string]int{}
	if p.Profile == plan.Recovery {
		list(coverage, "", []string{intactLost, onlyCopyGone, offsetReused, foreignRecord, "false-doubt"})
		list(coverage, "event:", []string{"only-copy-away", "last-copy-destroyed", "victim-leads", "repair-reported"})
		list(coverage, "step:", plan.RecoveryKinds)
		for _, r := range remedies {
			coverage["remedy:"+r.name] = 0
		}
		return coverage
	}
	list(coverage, "", invariants)
	list(coverage, plan.Unchecked, unchecked)
	list(coverage, "event:", events)
	list(coverage, "client:", workload.Kinds())
	list(coverage, "fault:", plan.Kinds)
	list(coverage, "fault:", plan.LoadKinds)
	list(coverage, "fault:", plan.PauseKinds)
	list(coverage, "operation:", plan.OperationKinds)
	if p.Volume != nil {
		coverage[latencyCheck] = 0
		list(coverage, "fault:", plan.RateKinds)
	}
	if p.Damage != nil {
		list(coverage, "", []string{"trimmed-hidden", "false-doubt"})
		list(coverage, "event:", []string{"victim-leads", "victim-controls", "victim-ended", "repair-reported"})
		list(coverage, "operation:", plan.DamageKinds)
		list(coverage, "damage:", damage.Faults)
	}
	if p.Mirror != nil {
		list(coverage, "", mirrorChecks)
		list(coverage, "event:", mirrorEvents)
		list(coverage, "fault:", plan.LinkKinds)
	}
	if p.Bucket != nil {
		list(coverage, "", bucketInvariants)
		list(coverage, "event:", bucketEvents)
		list(coverage, "fault:", plan.BucketKinds)
		list(coverage, "fault:", plan.LossKinds)
	}
	return coverage
}

func list[Name ~string](coverage map[string]int, prefix string, names []Name) {
	for _, name := range names {
		coverage[prefix+string(name)] = 0
	}
}

func (w *world) reach(event string) { w.result.Coverage["event:"+event]++ }

// check counts a check of an invariant, and ends the run if it does not hold.
func (w *world) check(invariant string, holds bool, format string, args ...any) {
	w.result.Coverage[invariant]++
	if !holds && !w.unpromised {
		w.fail(invariant, format, args...)
	}
}

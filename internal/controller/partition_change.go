package controller

import (
	"slices"

	"ottla/internal/metadata"
)

// election says which leaders an election may choose.
type election int

const (
	// electOnline keeps the leader if it can lead, else takes the first replica
	// that is in sync.
	electOnline election = iota
	// electPreferred takes the first replica if it can lead.
	electPreferred
	// electUnclean takes the longest log that runs when none is in sync: records may be lost.
	electUnclean
	// electEmpty is electUnclean with a last resort: a replica whose log is gone, on a
	// broker that runs. Only an operator asks for it.
	electEmpty
)

// partitionChange builds the record that changes a partition. The record holds the
// requested change, and the resulting leader and eligible leader replicas (KIP-966).
// It corresponds to Kafka's PartitionChangeBuilder:
//
//  1. A reassignment is completed if all its new replicas are in sync.
//  2. When the ISR falls below min.insync.replicas, the members that leave become
//     eligible leader replicas (ELR). They hold every committed record, because
//     nothing is committed below that size. At or above it, the ELR is empty.
//  3. The leader is elected from the ISR, or from the ELR if the ISR is empty. If none
//     of them runs, the longest log may be chosen (last_isr.go, longest_log.go).
//  4. The fields that changed go into the record.
type partitionChange struct {
	topic metadata.UUID
	old   *metadata.Partition
	view  *view
	// leaving may not lead. returning may, although the metadata has its replica in an
	// offline log dir. NoLeader is no broker.
	leaving, returning int32
	election           election
	minISR             int
	elr                bool // KIP-966 is on
	// uncleanShutdown is a broker that lost its unflushed data, or NoLeader for none.
	uncleanShutdown int32
	// crashed is true if leaving has lost what it had not flushed, and nothing else.
	crashed bool
	// byMajority is true if the leader may commit without all flushes.
	byMajority bool
	// flushed is true if the leader has said that the ISR does not need the last ISR any more.
	flushed bool
	// chosen is set by build.
	chosen choice

	isr, replicas, removing, adding []int32
	targetELR, lastISR              []int32
	quorum                          int32
	directories                     map[int32]metadata.UUID // those that change
}

// change returns an empty change of p.
func (v *view) change(t *metadata.Topic, p *metadata.Partition) *partitionChange {
	return new(v.changes(t).of(p))
}

// changes returns what the changes of all partitions of a topic have in common.
func (v *view) changes(t *metadata.Topic) partitionChange {
	return partitionChange{
		view: v, topic: t.ID, election: electOnline, minISR: v.minISR(t), elr: v.elrEnabled(),
		byMajority:      v.commitsByMajority() && !v.uncleanElections(t.Name),
		uncleanShutdown: metadata.NoLeader, leaving: metadata.NoLeader, returning: metadata.NoLeader,
	}
}

// of returns a copy of c that starts from the state of p.
func (c partitionChange) of(p *metadata.Partition) partitionChange {
	c.old, c.isr, c.replicas, c.removing, c.adding, c.targetELR = p, p.ISR, p.Replicas, p.Removing, p.Adding, p.ELR
	c.lastISR, c.quorum = p.LastISR, p.Quorum
	c.endEligibility() // releases up to 0.4.0 kept the ELR through the first election after a restore
	return c
}

// commits reports whether the ISR is large enough to commit records. The leader counts in the same way.
func (c *partitionChange) commits() bool { return len(c.isr) >= min(c.minISR, len(c.replicas)) }

// endEligibility empties the ELR if the ISR commits records without it.
func (c *partitionChange) endEligibility() {
	if c.commits() {
		c.targetELR = nil
	}
}

// acceptable reports whether a broker may lead.
func (c *partitionChange) acceptable(broker int32) bool {
	return broker != c.leaving && broker != c.uncleanShutdown && broker != metadata.NoLeader &&
		(broker == c.returning || c.view.img.ReplicaActive(c.old, broker))
}

// build returns the record, nil when nothing changes.
func (c *partitionChange) build() *metadata.PartitionChangeRecord {
	m := metadata.NewPartitionChangeRecord()
	m.TopicID, m.PartitionID = c.topic, c.old.ID
	c.keepLastISR()
	c.completeReassignment()
	c.populateELR()
	c.elect(m)
	// Bump the leader epoch, so that the leader learns that a replica was removed.
	if m.Leader == metadata.NoLeaderChange && missing(c.replicas, c.old.Replicas) {
		m.Leader = c.old.Leader
	}
	c.recordELR(m)
	if m.ISR == nil && (len(c.isr) > 0 || c.elr) && !slices.Equal(c.isr, c.old.ISR) {
		m.ISR = list(c.isr)
	}
	c.recordLastISR(m)
	c.recordLastLeader(m)
	c.recordAssignment(m)
	if m.Empty() {
		return nil
	}
	return m
}

// completeReassignment completes a reassignment once its new replicas are in sync. If
// the replica count shrinks, all remaining replicas must be in sync. Removed replicas
// delete their logs, so min.insync.replicas others must have the committed records, on their disks.
func (c *partitionChange) completeReassignment() {
	if len(c.removing)+len(c.adding) == 0 || c.quorum > 0 {
		return
	}
	isr, replicas := without(c.isr, c.removing), without(c.replicas, c.removing)
	if len(replicas) == 0 || len(isr) < min(c.minISR, len(replicas)) || missing(isr, c.adding) {
		return
	}
	if len(c.adding) < len(c.removing) && missing(isr, replicas) {
		return
	}
	c.isr, c.replicas, c.removing, c.adding = isr, replicas, nil, nil
}

func (c *partitionChange) populateELR() {
	if !c.elr {
		return
	}
	if c.commits() {
		c.targetELR = nil
		return
	}
	members := union(c.targetELR, c.old.ISR)
	members = without(members, without(c.old.Replicas, c.replicas)) // these delete their logs
	c.targetELR = without(without(members, c.isr), []int32{c.uncleanShutdown})
}

// elect chooses the leader and records it in m if it changed.
func (c *partitionChange) elect(m *metadata.PartitionChangeRecord) {
	c.chosen = c.chooseLeader()
	leader := c.chosen.leader
	if leader == c.old.Leader {
		c.chosen.unclean = false
		return
	}
	m.Leader = leader
	if slices.Contains(c.targetELR, leader) {
		c.isr = []int32{leader}
		c.targetELR = without(c.targetELR, c.isr)
		c.endEligibility()
	}
	if c.chosen.alone {
		m.ISR = []int32{leader}
	}
	if c.chosen.unclean && !c.old.Recovering {
		m.LeaderRecoveryState = 1
	}
}

func (c *partitionChange) chooseLeader() choice {
	if c.election == electPreferred && c.shouldLead(c.replicas[0]) {
		return choice{leader: c.replicas[0]}
	}
	if c.canLead(c.old.Leader) {
		return choice{leader: c.old.Leader}
	}
	if i := slices.IndexFunc(c.replicas, c.shouldLead); i >= 0 {
		return choice{leader: c.replicas[i]}
	}
	if i := slices.IndexFunc(c.replicas, c.canLead); i >= 0 {
		return choice{leader: c.replicas[i]}
	}
	if running := slices.DeleteFunc(slices.Clone(c.replicas), func(id int32) bool { return !c.acceptable(id) }); len(running) > 0 {
		if chosen, ok := c.chooseFromLastISR(running); ok {
			return chosen
		}
		return c.chooseLongest(running)
	}
	if i := slices.IndexFunc(c.replicas, c.view.active); i >= 0 && c.election == electEmpty {
		// The broker chooses a log dir, or reports the replica as lost while one is offline.
		c.directories = map[int32]metadata.UUID{c.replicas[i]: metadata.DirUnassigned}
		return choice{leader: c.replicas[i], alone: true, unclean: true}
	}
	return choice{leader: metadata.NoLeader}
}

// canLead reports whether a replica can lead without losing committed records.
func (c *partitionChange) canLead(replica int32) bool {
	inSync := slices.Contains(c.isr, replica) || len(c.isr) == 0 && slices.Contains(c.targetELR, replica)
	return inSync && c.acceptable(replica)
}

// shouldLead is canLead for a broker that is not demoted.
func (c *partitionChange) shouldLead(replica int32) bool {
	return c.canLead(replica) && !c.view.demoted(replica)
}

func (c *partitionChange) recordELR(m *metadata.PartitionChangeRecord) {
	if m.ISR != nil || !c.elr { // the leader has replaced it, or KIP-966 is off
		c.targetELR = nil
	}
	if !slices.Equal(c.targetELR, c.old.ELR) {
		m.EligibleLeaderReplicas = list(c.targetELR)
	}
}

// recordLastLeader records the last leader of a leaderless partition. It stays recorded while a
// leader recovers that may be behind it (metadata.Image.MayLackMarkers).
func (c *partitionChange) recordLastLeader(m *metadata.PartitionChangeRecord) {
	unclean := c.chosen.unclean
	behind := !c.chosen.followsLastLeader && (unclean || c.old.Recovering && !slices.Contains(c.old.LastKnownELR, m.Leader))
	switch {
	case !c.elr:
	case len(c.old.LastKnownELR) > 0:
		if m.Leader >= 0 && !behind {
			m.LastKnownELR = []int32{}
		}
	case unclean && c.old.Leader == metadata.NoLeader: // it lost its leader before KIP-966 was on
		m.LastKnownELR = []int32{m.Leader}
	case unclean, m.Leader == metadata.NoLeader:
		m.LastKnownELR = []int32{c.old.Leader}
	}
}

func (c *partitionChange) recordAssignment(m *metadata.PartitionChangeRecord) {
	if len(c.replicas) > 0 && (c.directories != nil || !slices.Equal(c.replicas, c.old.Replicas)) {
		directories := make([]metadata.UUID, len(c.replicas))
		for i, id := range c.replicas {
			dir, ok := c.directories[id]
			if !ok {
				dir, ok = c.old.Directory(id)
			}
			if !ok {
				dir = c.view.defaultDir(id)
			}
			directories[i] = dir
		}
		if !slices.Equal(directories, c.old.Directories) {
			m.Directories = directories
		}
		if !slices.Equal(c.replicas, c.old.Replicas) {
			m.Replicas = c.replicas
		}
	}
	if !slices.Equal(c.removing, c.old.Removing) {
		m.RemovingReplicas = list(c.removing)
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		m.AddingReplicas = list(c.adding)
	}
}

// list returns a non-nil copy of ids. In a change record, an empty list means "now
// empty".
func list(ids []int32) []int32 { return append([]int32{}, ids...) }

// without returns the ids that are not in drop, in their original order.
func without(ids, drop []int32) []int32 {
	var out []int32
	for _, id := range ids {
		if !slices.Contains(drop, id) {
			out = append(out, id)
		}
	}
	return out
}

func union(a, b []int32) []int32 { return append(slices.Clone(a), without(b, a)...) }

// missing reports whether any element of want is not in ids.
func missing(ids, want []int32) bool { return len(without(want, ids)) > 0 }

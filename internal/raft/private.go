package raft

import (
	"cmp"

	"ottla/internal/metadata"
)

// Voters must agree on the index of each entry, and Kafka's files have no indexes. But those
// of an observer never leave its process. So a node with Options.BrokerOnly numbers privately
//
//  1. if its newest snapshot has no indexTag, or Kafka was the last to run on its folder,
//  2. from the time when it follows a leader that runs Kafka,
//  3. from the time when the index of a leader's snapshot contradicts its log.
//
// It then writes snapshots without the tag, so that no voter takes its numbers for the shared
// ones. It need not know the voters, and raft's configuration does not follow them.
//
// Rejected: private numbers on every broker. One that gets the controller role could not
// become a voter with its log.

// choosePrivate decides case 1, after the snapshot was loaded.
func (l *loading) choosePrivate() bool {
	kafkaLast := l.vote.leader != noLeader && l.vote.leader != l.self.NodeID
	if !l.options.BrokerOnly || l.snapshot.anchored && l.snapshot.voters != nil && !kafkaLast {
		return false
	}
	l.private.Store(true)
	l.static = l.snapshot.static && len(l.scan.voters) == 0
	l.vote.static = l.static
	l.snapshot.renumber(uint64(l.snapshot.id.EndOffset))
	return true
}

// forgetLeader removes the leader that Kafka has stored, so that the next start is no takeover.
func (l *loading) forgetLeader() error {
	if !l.private.Load() || l.vote.leader == noLeader {
		return nil
	}
	return l.vote.write(l.vote.epoch, noLeader, l.vote.vote, l.vote.voted)
}

// renumber gives a snapshot a private index.
func (m *snapshotMeta) renumber(index uint64) {
	m.index, m.voters = index, cmp.Or(m.voters, &metadata.VotersRecord{})
}

// numberPrivately begins case 2 or 3.
func (c *core) numberPrivately() {
	if !c.store.private.Swap(true) {
		c.supersede(c.applied.offset)
	}
}

// supersede makes a snapshot due that is newer than a tagged one.
func (c *core) supersede(tagged int64) { c.votersChanged = tagged + 1 }

// numberSnapshot gives a leader's snapshot the index with which a broker installs it.
func (c *core) numberSnapshot(snap *snapshot, fromKafka bool) {
	at, found := c.store.at(snap.index)
	if fits := snap.index > c.tip.index || found && at == snap.anchor(); !fits || !snap.anchored || snap.voters == nil {
		c.numberPrivately()
	}
	if c.store.private.Load() {
		snap.renumber(c.tip.index + 1)
	}
	if fromKafka && snap.anchored { // of the voters before a return to Kafka
		c.supersede(snap.id.EndOffset)
	}
}

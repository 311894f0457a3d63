package raft

import (
	"context"

	"ottla/internal/metadata"
)

// view is the state of the core that other goroutines read and wait for. It is
// immutable.
type view struct {
	leader, epoch int32
	voters        *metadata.VotersRecord
	applied       anchor
	snapshot      SnapshotID    // the newest
	stale         chan struct{} // closed when there is a newer view
}

// publishView replaces the view if the core has changed.
func (n *Node) publishView() {
	c, old, snapshot := n.core, n.view.Load(), n.store.newestSnapshot().id
	if old != nil && *old == (view{c.leader, c.epoch, c.voters, c.applied, snapshot, old.stale}) {
		return
	}
	n.view.Store(&view{c.leader, c.epoch, c.voters, c.applied, snapshot, make(chan struct{})})
	if old != nil {
		close(old.stale)
	}
}

// await returns the first view that fulfils a condition, or the current one when
// ctx is done.
func (n *Node) await(ctx context.Context, fulfilled func(*view) bool) *view {
	for {
		v := n.view.Load()
		if fulfilled(v) {
			return v
		}
		select {
		case <-v.stale:
		case <-ctx.Done():
			return v
		}
	}
}

// voter returns the voter with a node id, nil if there is none.
func (v *view) voter(nodeID int32) *metadata.Voter {
	for i := range v.voters.Voters {
		if v.voters.Voters[i].VoterID == nodeID {
			return &v.voters.Voters[i]
		}
	}
	return nil
}

// votes tells whether a replica is a voter.
func (v *view) votes(key ReplicaKey) bool {
	voter := v.voter(key.NodeID)
	return voter != nil && keyOf(voter) == key
}

// Leader returns the node id of the leader, -1 if it is not known, and the
// epoch of this node.
func (n *Node) Leader() (id, epoch int32) {
	v := n.view.Load()
	return v.leader, v.epoch
}

// Voter returns the voter with a node id, nil if there is none. The caller must
// not modify it.
func (n *Node) Voter(nodeID int32) *metadata.Voter { return n.view.Load().voter(nodeID) }

// NumVoters counts the voters.
func (n *Node) NumVoters() int { return len(n.view.Load().voters.Voters) }

// AppliedOffset is the offset after the last record that Voter reflects.
func (n *Node) AppliedOffset() int64 { return n.view.Load().applied.offset }

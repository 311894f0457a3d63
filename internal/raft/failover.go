package raft

import (
	"context"
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"ottla/internal/metadata"
)

// earlyElection is an election that does not wait for the election timeout.
//
//  1. It begins when the leader's process has ended, or when a voter without a
//     leader connects to another one.
//  2. The voters take turns in the order of their ids, one tick each, and ask for
//     pre-votes. A voter that still hears a leader refuses, so a mistake does no
//     harm.
//  3. It ends when the term changes, a leader is known, or an election timeout has
//     passed.
//
// Rejected: a short election timeout. Each pause of a busy leader would cause an
// election.
type earlyElection struct {
	epoch int32
	ticks int // left
}

// leaderLost forgets the leader if it is the given node. Otherwise this node would
// refuse pre-votes for an election timeout.
func (c *core) leaderLost(nodeID int32) {
	if c.leader == nodeID {
		_ = c.raw.ForgetLeader() // fails only for a message of an unknown peer
		c.observe()
		c.electEarly()
	}
}

// electEarly begins an earlyElection.
func (c *core) electEarly() {
	if c.earlyElection.ticks == 0 {
		c.earlyElection = earlyElection{c.epoch, electionTicks}
		c.campaignInTurn()
	}
}

// campaignInTurn is one tick of an earlyElection.
func (c *core) campaignInTurn() {
	if c.earlyElection.ticks == 0 || c.leader >= 0 || c.epoch != c.earlyElection.epoch || c.raw.BasicStatus().RaftState == etcd.StateCandidate {
		c.earlyElection.ticks = 0
		return
	}
	rank := slices.IndexFunc(c.voters.Voters, func(v metadata.Voter) bool { return keyOf(&v) == c.self })
	if rank >= 0 && (electionTicks-c.earlyElection.ticks)%len(c.voters.Voters) == rank {
		_ = c.raw.Campaign() // fails only for a message of an unknown peer
		c.observe()
	}
	c.earlyElection.ticks--
}

// Resign hands the leadership to the voter with the longest log. It returns when
// another node leads or ctx is done, and at once if this node does not lead or
// replicates to no voter.
func (n *Node) Resign(ctx context.Context) {
	var begun bool
	n.post(func(c *core) { begun = c.handOver() })
	if begun {
		n.await(ctx, func(v *view) bool { return v.leader >= 0 && v.leader != n.core.self.NodeID })
	}
}

// handOver begins to transfer the leadership, and tells whether it did.
func (c *core) handOver() bool {
	var successor, longest uint64
	c.raw.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
		if c.leads != 0 && id != c.id && pr.State == tracker.StateReplicate && pr.Match > longest {
			successor, longest = id, pr.Match
		}
	})
	if successor != etcd.None {
		c.raw.TransferLeader(successor)
	}
	return successor != etcd.None
}

// StepDown is for a leader whose Resign has failed because its entries reach nobody, as with a
// wrong MTU. If the other voters are a majority, it sends no more heartbeats in this term, so they elect another.
func (n *Node) StepDown() {
	n.post(func(c *core) {
		others := 0
		c.raw.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
			if id != c.id && !pr.IsLearner && pr.State == tracker.StateReplicate {
				others++
			}
		})
		if status := c.raw.BasicStatus(); 2*others > len(c.voters.Voters) && status.GetCommit() < c.tip.index {
			c.silentTerm = c.leads
		}
	})
}

// withholds tells whether StepDown keeps a message from being sent.
func (c *core) withholds(m *Message) bool {
	return m.GetType() == raftpb.MsgHeartbeat && m.GetTerm() == c.silentTerm
}

const (
	// stalledTicks is how long a leader waits for one write to its disk: 5 s by default.
	stalledTicks = 10 * electionTicks
	// A write is slow if it takes more than quickTicks, and the others have committed without it.
	// A leader yields after maxSlowTicks of slow writes in a row: 1 s by default.
	quickTicks, maxSlowTicks = heartbeatTicks, 2 * electionTicks
)

// checkDisk runs at each tick. A leader whose disk is slow, stalled or full applies late or never.
// Its heartbeats go on, so no election would replace it.
func (l *loop) checkDisk() {
	if !l.saving {
		return
	}
	l.savingTicks++
	if l.savingTicks > quickTicks && l.yieldsWhenSlow != nil && l.yieldsWhenSlow() && l.core.overtaken() {
		l.slowTicks++
	}
	if l.savingTicks%stalledTicks != 0 && l.slowTicks < maxSlowTicks {
		return
	}
	if l.slowTicks = 0; l.core.handOver() {
		l.logger.Warn("the disk of the metadata log is slow, stalled or full; another voter takes over")
	}
}

// overtaken tells whether this node leads, and has committed entries that are not on its own disk.
func (c *core) overtaken() (is bool) {
	status := c.raw.BasicStatus()
	c.raw.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
		is = is || c.leads != 0 && id == c.id && pr.Match < status.GetCommit()
	})
	return is
}

// post runs f in the loop and waits for it. It does nothing if the node has stopped.
func (n *Node) post(f func(*core)) {
	_ = n.do(func(c *core) error {
		f(c)
		return nil
	})
}

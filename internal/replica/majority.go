package replica

import (
	"slices"
)

// A disk that pauses must delay no producer. So a record of a durable topic is committed when
//
//  1. each member of the ISR has received it, so that any member whose process still runs can lead at once, and
//  2. a majority of the replicas has flushed it, or min.insync.replicas of them if that is more. The leader need
//     not be one of them.
//
// All members must flush if the ISR is no larger than that, and during a reassignment. They also must if the topic
// allows unclean elections, which would not wait for a quorum of logs, and beside a node that does not know this rule.
//
// When a member leaves, the others may not have flushed yet. So the controller keeps the last ISR, and compares the
// logs of its members after a crash (controller/last_isr.go). Meanwhile the leader commits only what that comparison
// would find, and asks the controller to drop the last ISR as soon as the smaller one has flushed.
//
// Rejected: a plain majority, as in Raft. It would also hide a frozen follower, but each election would have to
// compare logs.

// flushesNeeded returns how many members of the ISR must flush a record. Called with mu held, like all of this file.
func (p *Partition) flushesNeeded() int {
	s := p.state
	if !p.options.byMajority.Load() || !p.durable.Load() || s.config.UncleanLeader || s.source.Reassigning() {
		return len(s.isr)
	}
	return max(s.source.Majority(), s.minISR())
}

// flushedByEnough returns the counting offset that so many members have reached.
func (p *Partition) flushedByEnough() int64 {
	own := p.counting
	if flushed, marker := p.Log().UnflushedMarker(); marker {
		own = min(own, flushed)
	}
	offsets := append(make([]int64, 0, 8), own)
	for i := range p.followers {
		if r := &p.followers[i]; r.inSync {
			offsets = append(offsets, r.offset)
		}
	}
	slices.Sort(offsets)
	return offsets[max(0, len(offsets)-p.flushesNeeded())]
}

// lastISRWouldKeep tells whether a quorum of the last ISR would elect a log with all records below an offset. Enough
// of its members must have flushed them. And no member may have a higher last epoch without them, which a leader
// between their epoch and the current one could have written (figure 8 of the Raft paper).
func (p *Partition) lastISRWouldKeep(offset int64) bool {
	m := p.state.source
	joinedLater := func(id int32) bool { return !slices.Contains(m.LastISR, id) }
	return len(m.ISR) >= m.Majority() && !slices.ContainsFunc(m.ISR, joinedLater) && p.Log().EpochAt(offset-1) >= m.LeaderEpoch-1
}

// proposeToDropLastISR proposes the unchanged ISR, unless another proposal will do the same.
func (p *Partition) proposeToDropLastISR() {
	if p.role.is(leading) && p.state.source.Quorum > 0 && !p.state.underMinISR() && p.proposal == nil {
		p.propose(nil, nil)
	}
}

// dropsLastISRTooEarly tells whether the proposal must wait for flushes. An earlier leader may have committed all
// records of earlier epochs.
func (p *Partition) dropsLastISRTooEarly() bool {
	s := p.state
	return s.source.Quorum > 0 && !slices.ContainsFunc(s.isr, p.proposal.removes) && p.flushedByEnough() < max(p.hw.Load(), s.epochStart)
}

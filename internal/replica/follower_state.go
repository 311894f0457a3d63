package replica

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// followerState is what the leader knows of another replica in its leader epoch.
type followerState struct {
	id int32
	// inSync is true if the replica is in the committed ISR.
	inSync bool
	// proposed is true if the controller may have added the replica to the ISR. The replicas with
	// inSync or proposed are the maximal ISR (KIP-497).
	proposed bool
	// awaited is the number of calls of Check for which the high watermark still
	// waits for this replica outside the ISR.
	awaited int8
	// connection is Position.Connection of its last fetch.
	connection uint32
	// brokerEpoch is the follower's broker epoch in its last fetch, or -1 before the first.
	brokerEpoch int64
	// offset and received are those of its last Position, or -1.
	offset, received int64
	// logStart is its log start in that fetch, or -1.
	logStart int64
	// leaderEnd is the leader's log end at that fetch. It is kept only while the replica is outside the
	// ISR.
	leaderEnd int64
	// goal is the offset that the follower must reach within replica.lag.time.max.ms, or -1. Check sets
	// it to the leader's log end.
	goal int64
	// goalSet is the time at which Check set goal.
	goalSet time.Duration
	// checked is the value of offset at the last call of Progress.
	checked int64
}

func newFollowerState(id int32) followerState {
	return followerState{id: id, brokerEpoch: -1, offset: -1, received: -1, logStart: -1, leaderEnd: math.MaxInt64, goal: -1, checked: -1}
}

// stateOf returns nil if the broker is no follower. Called with mu held.
func (p *Partition) stateOf(id int32) *followerState {
	for i := range p.followers {
		if p.followers[i].id == id {
			return &p.followers[i]
		}
	}
	return nil
}

// Position is the end of a follower's log, as it tells its leader.
type Position struct {
	// LeaderEpoch is the epoch in which it follows.
	LeaderEpoch int32
	// LastEpoch is the epoch of its last record, or NoEpoch.
	LastEpoch int32
	// Offset is its log end. If it has reached the high watermark, the records
	// below are as durable as the cluster's mode requires.
	Offset int64
	// Received may be above Offset. The follower has the records in between, but may not have flushed them.
	Received int64
	// LogStart is its log start on disk, which is durable in every mode.
	LogStart int64
	// Connection identifies the connection of the fetch. The leader numbers its connections from 1.
	Connection uint32
}

// Member is one registration of a broker.
type Member struct {
	ID int32
	// Epoch is the broker epoch; -1 in a Proposal for a replica that is in the ISR
	// already.
	Epoch int64
}

// ReplicaFetched records the position of a follower, which may advance the high watermark. Read must
// have found no divergence at it in the same leader epoch (R7). The last position counts, not the
// highest: a follower may have lost its disk.
func (p *Partition) ReplicaFetched(from Member, at Position) error {
	p.mu.Lock()
	r, err := p.fetcher(from, at.LeaderEpoch)
	if err != nil {
		p.mu.Unlock()
		return err
	}
	// A lower offset may be a late request of a closed connection. The follower's
	// session must then repeat its position.
	received := max(at.Received, at.Offset)
	tell := at.Offset < r.offset || received < r.received
	moved, got := at.Offset > r.offset, received > r.received
	r.brokerEpoch, r.offset, r.received, r.logStart, r.connection = from.Epoch, at.Offset, received, at.LogStart, at.Connection
	if !r.inSync {
		p.approach(r, moved)
	}
	if p.held {
		p.offer()
	}
	if tell || r.awaited > 0 {
		p.activate()
	}
	p.mu.Unlock()
	if moved || got {
		p.advance()
	}
	if tell {
		p.wake(LogEnd)
	}
	return nil
}

// fetcher returns the state of the follower that sent a fetch, or an error if this node must refuse the
// fetch. Called with mu held.
func (p *Partition) fetcher(from Member, leaderEpoch int32) (*followerState, error) {
	if err := p.checkLeading(leaderEpoch); err != nil {
		return nil, err
	}
	r := p.stateOf(from.ID)
	switch {
	case leaderEpoch == NoEpoch:
		return nil, p.notLeader()
	case r == nil:
		return nil, fmt.Errorf("%w: node %d is no follower of %s-%d", ErrUnknownLeaderEpoch, from.ID, p.tp.Topic, p.tp.Partition)
	case from.Epoch < r.brokerEpoch:
		return nil, fmt.Errorf("%w: broker %d fetched with epoch %d after %d", ErrNotLeader, from.ID, from.Epoch, r.brokerEpoch)
	}
	return r, nil
}

// Throttles tells whether leader.replication.throttled.rate applies to what this
// leader sends to a follower. It never applies to the ISR.
func (p *Partition) Throttles(follower int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.stateOf(follower)
	return r != nil && !r.counts() && p.state.config.LeaderThrottled.Has(p.tp.Partition, p.node)
}

// InISR tells whether a broker is in the committed ISR.
func (p *Partition) InISR(id int32) bool { return slices.Contains(p.current().isr, id) }

// counts tells whether the high watermark waits for the replica.
func (r *followerState) counts() bool {
	return r.inSync || r.proposed || r.awaited > 0
}

// ReplicaInRack returns the follower from which a consumer in a rack should read
// at an offset: the in-sync one with the longest log (KIP-392). It returns -1 if
// the consumer should stay with this node.
func (p *Partition) ReplicaInRack(rack string, offset int64) int32 {
	if p.mayBeEvicted(offset) {
		return -1
	}
	inRack := func(id int32) bool {
		b := p.options.image().Broker(id)
		return b != nil && b.Rack != nil && *b.Rack == rack
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	best, end := int32(-1), offset-1
	if !p.role.is(leading) || inRack(p.node) {
		return best
	}
	for i := range p.followers {
		if r := &p.followers[i]; r.inSync && r.logStart <= offset && r.offset > end && inRack(r.id) {
			best, end = r.id, r.offset
		}
	}
	return best
}

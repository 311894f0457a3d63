package replica

import (
	"slices"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/storage"
)

// Proposal is a new ISR for the controller (AlterPartition). It is immutable.
//
//  1. The leader proposes to add a follower that has reached the high watermark
//     and the start of the leader epoch (R9), or to remove one that lags. Any
//     member proposes to remove itself when its disk is full.
//  2. A partition has one proposal at a time. The Replicator sends it until the
//     metadata brings a new partition epoch. Only the metadata changes the ISR.
//  3. Until then the high watermark waits for the old and the new members (R6).
//  4. If the controller refuses a member, the leader proposes the unchanged ISR,
//     which also ends the partition epoch. For Kafka's controller see Forget.
//
// Rejected: forgetting a refused proposal at once, as Kafka does. An earlier copy
// of the request may still arrive and succeed. The ISR then has a member for which
// the high watermark did not wait.
type Proposal struct {
	LeaderEpoch, PartitionEpoch int32
	ISR                         []Member
}

// removes takes nil for no proposal.
func (p *Proposal) removes(id int32) bool {
	return p != nil && !slices.ContainsFunc(p.ISR, func(m Member) bool { return m.ID == id })
}

// Proposal returns what the controller must be asked, nil for nothing.
func (p *Partition) Proposal() *Proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil || p.held {
		return nil
	}
	return p.proposal
}

// Withdraw replaces a proposal that the controller has refused with INELIGIBLE_REPLICA by a proposal of
// the unchanged ISR. That ends the partition epoch, so a late copy of the refused request cannot
// succeed.
func (p *Partition) Withdraw(refused *Proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.proposal == refused && len(refused.ISR) > len(p.state.isr) {
		p.propose(nil, nil)
	}
}

// Forget drops a proposal that will bring no new partition epoch. Kafka's controller does not raise the
// partition epoch for an unchanged ISR, and lets no replica remove itself.
func (p *Partition) Forget(ended *Proposal) {
	p.mu.Lock()
	if p.proposal == ended {
		p.proposal = nil
		for i := range p.followers {
			p.followers[i].proposed = false
		}
		p.expand()
	}
	p.mu.Unlock()
	p.advance()
}

// propose proposes the current ISR plus add and minus remove. Called with mu held.
func (p *Partition) propose(add []Member, remove []int32) {
	var isr []Member
	for _, id := range p.state.isr {
		if !slices.Contains(remove, id) {
			isr = append(isr, Member{ID: id, Epoch: -1})
		}
	}
	p.proposal = &Proposal{LeaderEpoch: p.state.leaderEpoch, PartitionEpoch: p.state.partitionEpoch, ISR: append(isr, add...)}
	p.activate()
	if p.role.is(leading) && (p.mustGo() || slices.Contains(remove, p.node)) {
		p.yield()
	}
	p.offer()
}

// setState replaces the state with a newer one from the metadata, and updates the list of followers. A
// follower that left the ISR must fetch again before it can return. Called with mu held.
func (p *Partition) setState(next *state) {
	decided := next.partitionEpoch != p.state.partitionEpoch
	proposal := p.proposal
	p.state = next
	if decided {
		p.proposal, p.held = nil, false
	}
	if next.leader != p.node {
		return
	}
	p.activate()
	followers := make([]followerState, 0, max(0, len(next.replicas)-1))
	for _, id := range next.replicas {
		if id == p.node {
			continue
		}
		r, inSync := newFollowerState(id), slices.Contains(next.isr, id)
		switch old := p.stateOf(id); {
		case old == nil:
		case old.inSync && !inSync:
			r.brokerEpoch = old.brokerEpoch
			// Kafka does not count a dead broker, which its controller removes. Its leader would remove a sick one.
			if proposal.removes(id) || p.options.image().Broker(id).Sickness().Demoted {
				p.options.Metrics.Replication.ISRShrinks.Add(1)
			}
		case !old.inSync && inSync:
			r = *old
			p.options.Metrics.Replication.ISRExpands.Add(1)
		default:
			r = *old
		}
		if inSync {
			p.Log().EndCatchUp(id)
		}
		r.inSync, r.proposed = inSync, r.proposed && !decided
		followers = append(followers, r)
	}
	p.followers = followers
}

// isrChanged acts on a new state. It advances the high watermark, fails the waiting produce requests if
// the ISR is too small, proposes the followers that have caught up, and answers a notice.
func (p *Partition) isrChanged() {
	p.advance()
	p.mu.Lock()
	var failed []*ackWait
	if p.state.underMinISR() {
		failed = p.acks.takeAll()
	}
	p.expand()
	if p.role.is(leading) && p.state.source.Notified && p.proposal == nil {
		p.propose(nil, nil)
	}
	p.proposeToDropLastISR()
	if p.role.is(leading) && p.options.image().MayLackMarkers(p.state.source) {
		p.endIdleRecovery() // transactions cannot commit until the recovery has ended
	}
	p.mu.Unlock()
	complete(failed, ErrNotEnoughReplicasAfterAppend)
	p.wake(ReadUncommitted)
}

// brokersChanged admits the followers that caught up while they were fenced.
func (p *Partition) brokersChanged() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expand()
}

// awaitedChecks limits how long the high watermark waits for a follower outside
// the ISR, in calls of Check.
const awaitedChecks = 2

// approach handles a fetch from outside the ISR. Under load a follower is always
// one fetch behind the high watermark. So once it has all that the leader had at
// its previous fetch, the high watermark waits for it. Called with mu held.
func (p *Partition) approach(r *followerState, moved bool) {
	if moved && r.offset >= r.leaderEnd && p.eligible(r) {
		r.awaited = awaitedChecks
	}
	r.leaderEnd = p.Log().EndOffset()
	p.expand()
}

// eligible tells whether a follower may join the ISR. Its broker must be active, with the same broker
// epoch as in its fetch. A demoted broker waits until the partition needs it.
func (p *Partition) eligible(r *followerState) bool {
	img := p.options.image()
	b := img.Broker(r.id)
	needed := len(p.state.isr) < metadata.OthersToSpare(p.state.minISR())
	return img.ReplicaActive(p.state.source, r.id) && b.Epoch == r.brokerEpoch && (!b.Sickness().Demoted || needed)
}

// expand proposes the followers that have caught up (R9). It leaves out a follower with a lower log
// start, which would serve deleted records after a failover. During a rewind no follower joins, because
// it could then be elected and skip the rewind. Called with mu held.
func (p *Partition) expand() {
	if !p.role.is(leading) || p.role.is(rewinding|undecided) || p.proposal != nil {
		return
	}
	var add []Member
	for i := range p.followers {
		r := &p.followers[i]
		caughtUp := r.offset >= max(p.hw.Load(), p.state.epochStart)
		switch {
		case r.inSync || !caughtUp || !p.eligible(r):
		case r.logStart < p.Log().SavedStartOffset():
			p.wakeLocked(LogEnd) // tells it the log start, because retention wakes no idle follower
		default:
			r.proposed, r.awaited = true, 0
			add = append(add, Member{ID: r.id, Epoch: r.brokerEpoch})
		}
	}
	if add != nil {
		p.propose(add, nil)
	}
}

// leaveIfFull proposes the ISR without this replica after a write found the disk
// full, if the others are enough for acks=all. A leader thereby hands over.
func (p *Partition) leaveIfFull(err error) {
	if !storage.IsNoSpace(err) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handedOver = p.handedOver && p.role.is(leading)
	if p.handedOver { // a follower may leave again, because its leader evidently has space
		return
	}
	if p.proposal == nil && len(p.state.isr) > max(1, p.state.minISR()) && slices.Contains(p.state.isr, p.node) {
		p.propose(nil, []int32{p.node})
		p.handedOver, p.handedOverAt = p.role.is(leading), p.Log().EndOffset()
	}
}

// If a leader hands over because its disk is full, and is elected again with nothing written meanwhile,
// all disks are full. It then stays the leader for a pause. The pause of a tiered topic is longer,
// because an upload must free the space.
const (
	handOverPause       = 10 * time.Second
	tieredHandOverPause = 2 * time.Minute
)

// allowHandOver lets a full leader hand over again, once the pause is over or the log has changed.
// Called with mu held.
func (p *Partition) allowHandOver(now time.Duration, end int64) {
	pause := handOverPause
	if p.state.config.Remote.Enable {
		pause = tieredHandOverPause
	}
	if p.stalls.handOver.observe(now, p.handedOver, end) > pause || end != p.handedOverAt {
		p.handedOver = false
	}
}

// Check is called about twice a second with a monotonic time, while Manager.TakeActive returns the
// partition. A leader proposes to remove the followers that have not reached, within lagMax, the log
// end that an earlier call saw, and returns them. stalled is how long a write or flush of the log has
// made no progress, not counting the time in which its disk did other work.
//
// Rejected: a timestamp with each fetch, as in Kafka. Each fetch would have to
// visit the idle partitions, too.
func (p *Partition) Check(now, lagMax time.Duration) (stalled time.Duration, removed []int32) {
	p.mu.Lock()
	p.active = false
	if p.closed != nil {
		p.mu.Unlock()
		return 0, nil
	}
	end, flushed := p.Log().EndOffset(), p.Log().FlushedOffset()
	flushing := p.awaitsFlush(p.Log(), end)
	if p.proposal != nil || p.appending > 0 || flushing || p.handedOver {
		p.watchDisk()
	}
	if p.stalls == nil {
		p.stalls = new(stalls)
	}
	stalled = max(p.stalls.writes.observe(now, p.appending > 0, p.appended), p.stalls.flushes.observe(now, flushing, flushed))
	p.allowHandOver(now, end)
	lagging := append(p.checkFollowers(now, lagMax, end), p.checkYield()...)
	if lagging != nil && p.role.is(leading) && (p.proposal == nil || p.held) {
		p.propose(nil, lagging)
		removed = lagging
	}
	if !p.active {
		p.stalls = nil
	}
	p.mu.Unlock()
	p.advance()
	return p.Log().Stalled(stalled), removed
}

// checkFollowers returns the members of the ISR that lag. Called with mu held.
func (p *Partition) checkFollowers(now, lagMax time.Duration, end int64) (lagging []int32) {
	for i := range p.followers {
		r := &p.followers[i]
		r.awaited = max(0, r.awaited-1)
		behind := r.inSync && r.offset < end
		if behind || r.awaited > 0 {
			p.activate()
		}
		switch {
		case !behind:
			r.goal = -1 // the time until the next call is no lag
		case r.offset >= r.goal:
			r.goal, r.goalSet = end, now
		case now-r.goalSet > lagMax:
			lagging = append(lagging, r.id)
		}
	}
	return lagging
}

// stalls has the measurements that Check continues from one call to the next.
type stalls struct{ writes, flushes, handOver stall }

// stall measures how long work has been in progress without a result.
type stall struct {
	busy  bool
	done  int64
	since time.Duration
}

func (s *stall) observe(now time.Duration, busy bool, done int64) time.Duration {
	if !busy || !s.busy || done != s.done {
		*s = stall{busy: busy, done: done, since: now}
	}
	return now - s.since
}

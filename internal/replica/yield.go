package replica

import (
	"context"
	"iter"
	"slices"
	"time"

	"ottla/internal/facts"
	"ottla/internal/protocol"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// A leader answers a producer with acks=1 before its followers have the records, so the next leader may
// lack them. Before a planned change, the leader therefore yields:
//
//  1. It answers acks=1 like acks=all, so it makes no further promise.
//  2. It holds its next proposal back, or its stop, until the ISR has all that it has promised.
//  3. If a follower takes too long, it proposes the ISR without that follower, which then is not elected.
//
// A follower that has stopped may be elected too, if this leader is missing when it returns: from the ELR,
// or from an ISR that no controller could change. With the default min.insync.replicas the leader makes no
// promise then (mayBePassedOver), and a follower that stops without an earlier one leaves the ELR
// (AheadOfStopping). Otherwise the leader names those partitions to the controller when it stops (Ahead),
// and they wait for its return.
//
// A leader yields when its broker stops, when the controller has given notice, and when its own proposal
// may end its leadership. After a pause of its process it makes no promise either, until it has heard from
// the controller.
//
// Rejected: letting the new leader fetch the old one's last records. The partition would have no leader
// meanwhile, and the old leader could neither stop nor delete its log.

// These times are counted in calls of Check.
const (
	// yieldChecks is how long a leader yields. It covers the controller's wait for all other leaders.
	yieldChecks = 20
	// patientChecks is how long it waits for a follower.
	patientChecks = 6
)

// Promise must precede the answer to a producer with acks=1. If it returns false, the producer must wait
// with a Pending.
func (p *Partition) Promise(a storage.Appended) bool {
	doubts := p.options.MayBeReplaced != nil && p.options.MayBeReplaced()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.role.is(leading) || a.LeaderEpoch < p.state.ledSince || len(p.followers) > 0 && (doubts || p.yields() || p.mayBePassedOver()) {
		return false
	}
	p.promised = max(p.promised, a.LastOffset+1)
	return true
}

// yields is called with mu held, like the next seven methods.
func (p *Partition) yields() bool { return p.yielding > 0 || p.options.stopping.Load() }

// mayBePassedOver tells whether a follower that has stopped may lead next, although this leader does not crash.
func (p *Partition) mayBePassedOver() bool {
	o, m := p.options, p.state.source
	return o.DefaultMinISR != nil && (len(m.ELR) > 0 || m.Quorum > 0 && p.state.underMinISR() || o.NoController()) && o.DefaultMinISR(p.tp.Topic)
}

// mustGo tells whether the next change of the ISR may be followed by another leader.
func (p *Partition) mustGo() bool {
	m := p.state.source
	return m.Notified || slices.Contains(m.Removing, p.node) || p.options.stopping.Load()
}

func (p *Partition) yield() {
	p.yielding = yieldChecks
	p.activate()
}

func (p *Partition) lacksPromised(r *followerState) bool {
	return max(r.offset, p.hw.Load()) < p.promised
}

// lacking returns the followers that may be elected, although they lack a promised record.
func (p *Partition) lacking() (ids []int32) {
	for i := range p.followers {
		if r := &p.followers[i]; (r.inSync || r.proposed) && p.lacksPromised(r) {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// offer has the proposal sent, or holds it back while it would let a follower lead or the last ISR end too early.
func (p *Partition) offer() {
	p.held = p.yielding > 0 && slices.ContainsFunc(p.lacking(), func(id int32) bool { return !p.proposal.removes(id) }) ||
		p.role.is(leading) && p.dropsLastISRTooEarly()
	if !p.held && p.options.Replicator != nil {
		p.options.Replicator.Proposed(p)
	}
}

// checkYield is part of Check. It returns the followers for which a leader that yields waits no longer.
func (p *Partition) checkYield() []int32 {
	if p.yielding == 0 {
		return nil
	}
	p.activate()
	p.yielding--
	if p.yielding >= yieldChecks-patientChecks {
		return nil
	}
	return p.lacking()
}

// Yield prepares the stop of the broker. It returns when the followers in sync have every record that this
// node has acknowledged, or when ctx is done. From then on, no producer is answered before they have.
func (m *Manager) Yield(ctx context.Context) {
	m.options.stopping.Store(true)
	m.awaitLeaders(ctx, func(p *Partition, attempt int) bool {
		done := p.lacking() == nil
		if !done && attempt == 0 {
			p.yield()
		}
		return done
	})
}

// awaitLeaders calls done, with mu held, until it is true for each partition that this node leads. If ctx is
// done before, it returns the others.
func (m *Manager) awaitLeaders(ctx context.Context, done func(p *Partition, attempt int) bool) []*Partition {
	waiting := slices.Collect(m.All())
	for attempt := range (xsync.Backoff{First: time.Millisecond, Max: 50 * time.Millisecond}).Attempts(ctx) {
		waiting = slices.DeleteFunc(waiting, func(p *Partition) bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			return !p.role.is(leading) || done(p, attempt)
		})
		if len(waiting) == 0 {
			break
		}
	}
	return waiting
}

// AheadOfStopping waits until the stopping brokers have every promised record of the partitions that they may
// lead later. If ctx is done before, it lists the partitions in which they do not.
func (m *Manager) AheadOfStopping(ctx context.Context, stopping []int32, limit int) []protocol.LogEnd {
	slow := m.awaitLeaders(ctx, func(p *Partition, _ int) bool {
		return !slices.ContainsFunc(p.followers, func(r followerState) bool {
			return slices.Contains(stopping, r.id) && slices.Contains(p.state.source.ELR, r.id) && p.lacksPromised(&r) && p.mayBePassedOver()
		})
	})
	return ahead(slices.Values(slow), limit)
}

// Ahead lists the partitions in which this leader has acknowledged a record that an electable follower
// lacks. After Yield that is one outside the ISR, unless the controller has not answered.
func (m *Manager) Ahead(limit int) []protocol.LogEnd { return ahead(m.All(), limit) }

func ahead(partitions iter.Seq[*Partition], limit int) (ends []protocol.LogEnd) {
	for p := range partitions {
		p.mu.Lock()
		lacks := func(r followerState) bool {
			return p.state.source.Electable(r.id) && p.lacksPromised(&r)
		}
		if p.role.is(leading) && len(ends) < limit && slices.ContainsFunc(p.followers, lacks) {
			ends = append(ends, protocol.LogEnd{TopicID: p.tp.TopicID, Partition: p.tp.Partition, LeaderEpoch: p.state.leaderEpoch, Offset: p.promised})
		}
		p.mu.Unlock()
	}
	return ends
}

// breakPromises reports the promised records that a truncation has removed. The records below suspect count
// as promised, too.
func (f *Follower) breakPromises(suspect int64) {
	p, end := f.Partition, f.Log.EndOffset()
	p.mu.Lock()
	promised := max(p.promised, suspect)
	p.promised = min(promised, end)
	p.mu.Unlock()
	if end < promised && p.options.Truncated != nil {
		p.options.Truncated(facts.Offsets{Topic: p.tp.Topic, Partition: p.tp.Partition, From: promised, To: end})
	}
}

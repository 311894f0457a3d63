package replica

import (
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// apply applies the partition's state in the metadata. Only Manager.Apply calls
// it, one call at a time. A state older than the current one is ignored (R2).
func (p *Partition) apply(m *metadata.Partition, c *config.Topic) {
	p.mu.Lock()
	old := p.state
	if m.PartitionEpoch < old.partitionEpoch || m.LeaderEpoch < old.leaderEpoch || p.closed != nil {
		p.mu.Unlock()
		return
	}
	next := &state{
		leader: m.Leader, leaderEpoch: m.LeaderEpoch, partitionEpoch: m.PartitionEpoch,
		ledSince: old.ledSince, epochStart: old.epochStart, replicas: m.Replicas, isr: m.ISR, config: c, source: m,
	}
	lead := m.Leader == p.node
	if old.leader != p.node {
		next.ledSince = next.leaderEpoch
	}
	if next.leaderEpoch == old.leaderEpoch && next.leader == old.leader {
		p.setState(next)
		p.mu.Unlock()
		p.isrChanged()
		return
	}
	// resign releases mu.
	p.resign(ErrNotLeader, lead)
	p.truncate()
	if lead {
		next.epochStart = p.Log().EndOffset()
		p.Log().AssignEpoch(next.leaderEpoch, next.epochStart)
	}
	var duties role
	var loss *Loss
	if lead {
		duties, loss = p.planRecovery(old.source, m, c)
	}
	p.mu.Lock()
	p.followers, p.loss = nil, loss
	p.setState(next)
	var late []*ackWait
	if !lead {
		p.yielding = 0
		late = p.acks.takeAll() // these began to wait while resign waited for the appends
	}
	switch {
	case p.closed != nil:
	case lead:
		p.lead(duties.with(comparing, c.Remote.Enable && p.mayLackRecords(m)))
	case next.leader != metadata.NoLeader:
		p.follow()
	}
	p.mu.Unlock()
	complete(late, ErrNotLeader)
	if loss != nil {
		p.options.rewind(p, next.leaderEpoch)
	}
	p.isrChanged()
	p.options.roleChanged(p)
}

// lead admits appends. It sets counting from the log again, because a flush reported before a
// truncation does not apply to the current log. Called with mu held.
func (p *Partition) lead(duties role) {
	p.role = leading | duties
	p.counting = p.Log().EndOffset()
	if p.durable.Load() {
		p.counting = p.Log().FlushedOffset()
	}
}

// resign stops new appends. It is called with mu held and returns with mu
// unlocked, after the appends in flight have ended. Requests that wait for acks
// get reason, unless this node stays the leader.
func (p *Partition) resign(reason error, stays bool) {
	p.endRole()
	var failed []*ackWait
	if !stays {
		failed = p.acks.takeAll()
	}
	idle := p.whenIdle()
	p.mu.Unlock()
	complete(failed, reason)
	if idle != nil {
		<-idle
	}
}

// whenIdle returns a channel that is closed when no append is in flight, nil if
// there is none now. Called with mu held.
func (p *Partition) whenIdle() chan struct{} {
	if p.appending > 0 && p.idle == nil {
		p.idle = make(chan struct{})
	}
	return p.idle
}

// fail ends the service: every waiting request and every later call gets
// reason. It does not wait for appends in flight, because one of them may be
// the caller.
func (p *Partition) fail(reason error) {
	p.mu.Lock()
	if p.closed == nil {
		p.closed = reason
	}
	p.endRole()
	failed := p.acks.takeAll()
	p.mu.Unlock()
	complete(failed, reason)
	p.wake(LogEnd)
	p.options.roleChanged(p)
}

// close is like fail, but waits for the appends in flight. The log may be
// deleted afterwards.
func (p *Partition) close(reason error) {
	p.fail(reason)
	p.mu.Lock()
	p.resign(reason, false)
}

// configure sets a new config. A smaller min.insync.replicas may allow the high
// watermark to advance.
func (p *Partition) configure(c *config.Topic) {
	p.Log().UpdateConfig(*c)
	p.mu.Lock()
	next := *p.state
	next.config = c
	p.state = &next
	p.setDurability(c)
	p.proposeToDropLastISR()
	p.mu.Unlock()
	p.advance()
}

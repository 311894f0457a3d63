package replica

import (
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// errRewinding refuses writers until package rewind has done its work. Writers retry after this error.
var errRewinding = fmt.Errorf("%w: the new leader may lack records, and first checks groups and transactions", ErrNotLeader)

// UseRewind sets the function that is called when this node begins a leader epoch in which it may lack
// records. begin must not wait. UseRewind must be called before the first Apply.
func (m *Manager) UseRewind(begin func(p *Partition, leaderEpoch int32)) { m.options.rewind = begin }

// planRecovery decides what a new leader must do first. It must rewind the groups if it may give new
// records offsets that groups have already passed. A mirrored or restored topic needs no rewind,
// because it gets the same records again. It is called without mu.
func (p *Partition) planRecovery(was, m *metadata.Partition, c *config.Topic) (r role, loss *Loss) {
	lost := m.Recovering || p.emptied && p.Log().EndOffset() == 0
	if !lost || p.options.rewind == nil || c.Mirror != "" || c.Restoring {
		return r, nil
	}
	if p.mayLackMarkers(was, m) {
		open := len(p.Log().OpenTransactions()) > 0
		r = behind.with(inheriting, open).with(undecided, open || p.mayBeInTransactions())
	}
	r = r.with(rewinding, !config.IsInternal(p.tp.Topic) && p.options.image().TopicByName(config.OffsetsTopic) != nil)
	return r, p.newLoss(was, m)
}

// mayBeInTransactions tells whether a coordinator can have a transaction that includes the partition.
func (p *Partition) mayBeInTransactions() bool {
	takesThem := !config.IsInternal(p.tp.Topic) || p.tp.Topic == config.OffsetsTopic
	return takesThem && p.options.image().TopicByName(config.TransactionsTopic) != nil
}

// mayLackMarkers tells whether a new leader may be behind the last one. was is the state before
// the election, or nil.
func (p *Partition) mayLackMarkers(was, m *metadata.Partition) bool {
	switch {
	case !m.Recovering:
		return false
	case p.options.image().MayLackMarkers(m):
		return true
	case p.lacksEnd, p.options.SetBack != nil && p.options.SetBack():
		return true // the controller believes that this node has the last leader's log, but it is damaged or an older copy
	case was == nil || was.Recovering:
		return false
	case !p.durable.Load() || config.IsInternal(p.tp.Topic):
		return false // the controller may have elected the longest log, which lacks no marker
	}
	// A controller of Kafka forgets the last leader at the election.
	return was.Leader != p.node && !slices.Contains(was.LastKnownELR, p.node)
}

// Behind tells whether this node leads a partition that may lack committed records.
func (p *Partition) Behind() bool { return p.is(behind) }

// Undecided tells whether this node leads in an epoch, and still refuses transactional producers
// because Decided was not called.
func (p *Partition) Undecided(leaderEpoch int32) bool {
	return p.is(undecided) && p.Leads(leaderEpoch) == nil
}

// Inherits tells whether an undecided leader had open transactions in its log at the election.
// It then takes no marker and no transactional record.
func (p *Partition) Inherits() bool { return p.is(inheriting) }

// Decided makes the markers of EndTransaction durable, and admits transactional writes.
func (p *Partition) Decided(leaderEpoch int32) error {
	if err := p.Log().Flush(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) == nil {
		p.role &^= undecided | inheriting
		p.proposeRecovered()
	}
	return nil
}

// TakesProducers returns nil if this node leads and accepts transactional producers. A new leader
// refuses them during its recovery.
func (p *Partition) TakesProducers() error {
	if _, err := p.checkLeader(NoEpoch); err != nil || !p.is(rewinding|undecided) {
		return err
	}
	return errRewinding
}

// Rewinding tells whether this node leads, and takes no records before EndRewind.
func (p *Partition) Rewinding() bool { return p.is(rewinding) }

// EndIn returns the log end if this node leads in an epoch, or an error of Leads.
func (p *Partition) EndIn(leaderEpoch int32) (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Log().EndOffset(), p.checkLeading(leaderEpoch)
}

// EndRewind lets the leader of an epoch take records.
func (p *Partition) EndRewind(leaderEpoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) == nil && p.role.is(rewinding|behind) {
		p.role &^= rewinding | behind
		p.proposeRecovered()
	}
}

// proposeRecovered ends the recovery in the metadata, as any change of the ISR does (KIP-704). It does
// nothing while a part of the recovery is left. Until the metadata has the change, each new leader
// epoch begins with a recovery again. It is called with mu held.
func (p *Partition) proposeRecovered() {
	if p.role.is(recovering) {
		return
	}
	p.expand()
	if p.proposal == nil {
		p.propose(nil, nil)
	}
}

// endIdleRecovery ends a recovery that has nothing to do, as in a mirrored topic. It is called with mu
// held.
func (p *Partition) endIdleRecovery() {
	if p.role.is(leading) && p.state.source.Recovering && !p.role.is(recovering) && !p.waitsForTier() && p.proposal == nil {
		p.propose(nil, nil)
	}
}

package replica

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// errRewinding refuses writers until package rewind has done its work. They all repeat such a request.
var errRewinding = fmt.Errorf("%w: the new leader may lack records, and first checks groups and transactions", ErrNotLeader)

// UseRewind is called before the first Apply. begin learns of each leader epoch that waits for
// EndRewind, and shortened of each one that may lack records and has nothing to wait for.
// They must not wait themselves. now is the time of markers.
func (m *Manager) UseRewind(now func() time.Time, begin func(p *Partition, leaderEpoch int32), shortened func(topic string, partition int32, end int64)) {
	m.options.now, m.options.rewind, m.options.shortened = now, begin, shortened
}

// recovery is what a new leader does before it is an ordinary one.
type recovery struct {
	// rewinding lasts until EndRewind, and undecided until Decided.
	rewinding, undecided bool
	// behind lasts until EndRewind. The log of an internal topic may lack what its coordinator has answered.
	behind bool
}

// planRecovery is for a new leader. It rewinds if it may give offsets that groups have passed to
// other records. A mirror or a restore brings the same records again. It is called without mu.
func (p *Partition) planRecovery(was, m *metadata.Partition, c *config.Topic) (r recovery) {
	lost := m.Recovering || p.emptied && p.Log().EndOffset() == 0
	if !lost || p.options.rewind == nil || c.Mirror != "" || c.Restoring {
		return r
	}
	behind := p.mayLackMarkers(was, m)
	r.undecided = behind && len(p.OpenTransactions()) > 0
	if config.IsInternal(p.tp.Topic) {
		r.behind = behind
	} else {
		r.rewinding = r.undecided || p.options.image().TopicByName(config.OffsetsTopic) != nil
		if !r.rewinding {
			p.options.shortened(p.tp.Topic, p.tp.Partition, p.Log().EndOffset())
		}
	}
	return r
}

// mayLackMarkers tells whether a new leader may be behind the last one. was is the state before
// the election, or nil.
func (p *Partition) mayLackMarkers(was, m *metadata.Partition) bool {
	switch {
	case !m.Recovering:
		return false
	case p.options.image().MayLackMarkers(m):
		return true
	case p.options.SetBack != nil && p.options.SetBack():
		return true // the controller takes it for the last leader, but its disk is an older copy
	case was == nil || was.Recovering:
		return false
	case !p.durable.Load() || config.IsInternal(p.tp.Topic):
		return false // the longest log may lead, which lacks none
	}
	// A controller of Kafka or of a release up to 0.4.0 forgets the last leader at the election.
	return was.Leader != p.node && !slices.Contains(was.LastKnownELR, p.node)
}

// beginRecovery is called without mu.
func (p *Partition) beginRecovery(r recovery, leaderEpoch int32) {
	switch {
	case r.rewinding:
		p.options.rewind(p, leaderEpoch)
	case r.undecided, r.behind && p.tp.Topic == config.OffsetsTopic:
		p.abortOpen(leaderEpoch)
	}
}

// abortOpen decides the transactions of an internal topic. That cannot wait for an answer, because
// its coordinator is about to load it. A group that loses such offsets repeats records, and skips none.
func (p *Partition) abortOpen(leaderEpoch int32) {
	for _, open := range p.OpenTransactions() {
		if p.EndTransaction(leaderEpoch, open, false, p.options.now().UnixMilli()) != nil {
			return // the log dir has failed
		}
		p.options.Log.Warn("an unclean election has aborted the offsets of a transaction",
			"topic", p.tp.Topic, "partition", p.tp.Partition, "producer_id", open.ProducerID)
	}
	if p.Decided(leaderEpoch) == nil {
		p.EndRewind(leaderEpoch)
	}
}

// Behind tells whether this node leads a partition of an internal topic that may lack committed records.
func (p *Partition) Behind() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leading && p.behind
}

// Undecided tells whether this node leads in an epoch, and refuses markers before Decided.
func (p *Partition) Undecided(leaderEpoch int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.undecided && p.checkLeading(leaderEpoch) == nil
}

// Decided makes the markers of EndTransaction durable, and admits those of the coordinators.
func (p *Partition) Decided(leaderEpoch int32) error {
	if err := p.Flush(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) == nil {
		p.undecided = false
	}
	return nil
}

// TakesProducers is Leads, and also fails while a new leader recovers.
func (p *Partition) TakesProducers() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch err := p.checkLeading(NoEpoch); {
	case err != nil:
		return err
	case p.waitsForTier():
		return errRecovering
	case p.rewinding:
		return errRewinding
	}
	return nil
}

// Rewinding tells whether this node leads, and takes no records before EndRewind.
func (p *Partition) Rewinding() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leading && p.rewinding
}

// EndIn returns the log end if this node leads in an epoch, or an error of Leads.
func (p *Partition) EndIn(leaderEpoch int32) (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Log().EndOffset(), p.checkLeading(leaderEpoch)
}

// EndRewind lets the leader of an epoch take records. Any change of the ISR then ends the recovery
// in the metadata (KIP-704). Until that, the next leader epoch begins with a rewind again.
func (p *Partition) EndRewind(leaderEpoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) != nil || p.undecided {
		return
	}
	p.recovery = recovery{}
	if p.expand(); p.proposal == nil {
		p.propose(nil, nil)
	}
}

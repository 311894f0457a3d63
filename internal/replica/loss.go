package replica

import (
	"slices"
	"sync/atomic"

	"ottla/internal/metadata"
)

// Loss stands for the records that a new leader may lack after an unclean election. Only the last
// leader knows whether any are lacking: its first fetch tells where its log ends.
type Loss struct {
	// lastLeader is the broker whose first fetch is awaited. It is NoLeader if that broker's log proves
	// nothing, or has been compared. Partition.mu guards it.
	lastLeader int32
	// dir is the log dir that had the last leader's log.
	dir metadata.UUID
	// disproved is true once the last leader's log has shown that nothing was lost.
	disproved atomic.Bool
}

// Disproved tells that the election has lost nothing. l may be nil.
func (l *Loss) Disproved() bool { return l != nil && l.disproved.Load() }

// newLoss returns the Loss of an election from state was to state m. It awaits the last leader only if
// that leader had all committed records on its disk.
func (p *Partition) newLoss(was, m *metadata.Partition) *Loss {
	l := &Loss{lastLeader: metadata.NoLeader}
	if was == nil || was.Recovering || was.MayHaveUnflushed() || len(m.LastKnownELR) != 1 || !p.durable.Load() {
		return l
	}
	if id := m.LastKnownELR[0]; id == was.Leader || slices.Contains(was.ELR, id) {
		l.lastLeader = id
		l.dir, _ = was.Directory(id)
	}
	return l
}

// Loss returns the offset at which a leader epoch began, and the Loss of its election. The Loss is nil
// after a clean election, and when the epoch is over.
func (p *Partition) Loss(leaderEpoch int32) (end int64, _ *Loss) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) != nil {
		return 0, nil
	}
	return p.state.epochStart, p.loss
}

// AwaitsLastLeader tells whether the last leader may yet show that the election has lost nothing.
func (p *Partition) AwaitsLastLeader() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.loss != nil && p.loss.lastLeader != metadata.NoLeader
}

// compareWithLastLeader disproves the loss if the follower is the last leader, and its log ends where
// this leader's epoch began. Called with mu held.
func (p *Partition) compareWithLastLeader(id int32, at Position) {
	l := p.loss
	if l == nil || l.lastLeader != id || p.checkLeading(at.LeaderEpoch) != nil {
		return
	}
	l.lastLeader = metadata.NoLeader // a later fetch may follow a truncation
	sameEnd := at.Offset == p.state.epochStart && (at.Offset == at.LogStart || at.LastEpoch == p.Log().EpochAt(at.Offset-1))
	if b := p.options.image().Broker(id); sameEnd && b != nil && b.HasLogDir(l.dir) {
		l.disproved.Store(true)
		p.options.Log.Info("the last leader is back, and the unclean election has lost no record", "topic", p.tp.Topic, "partition", p.tp.Partition)
	}
}

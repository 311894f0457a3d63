package replica

import (
	"fmt"
	"slices"

	"ottla/internal/storage"
)

var errNotWhole = fmt.Errorf("%w: the follower must copy the log anew, but may have records that the leader lacks", ErrNotLeader)

// ReadForFollower is Read for the fetch of a follower at a position.
//
// If compaction has removed a tombstone or a marker that the follower never fetched, the follower is
// told that its log diverges at offset 0. A follower of Kafka, or of any release of Ottla, then copies
// the log anew. While this log is damaged or recovering, such a follower gets an error and keeps what
// it has.
func (p *Partition) ReadForFollower(id int32, at Position, o ReadOptions) (Read, error) {
	log := p.Log()
	c, behind := p.catchUp(id, at)
	if !behind {
		return p.Read(o)
	}
	log.BeginCatchUp(c)
	r, err := p.Read(o)
	switch {
	case err != nil || r.Diverging != nil:
	case at.Offset >= r.LogEnd:
		log.EndCatchUp(id)
	case log.MissedRemoval(c):
		r.Records.Release()
		return p.copyAnew(id, at, r.Progress)
	}
	return r, err
}

func (p *Partition) copyAnew(id int32, at Position, own Progress) (Read, error) {
	if !p.whole() {
		return Read{}, errNotWhole
	}
	p.options.Log.Warn("a follower copies the log anew: compaction may have removed tombstones or markers that it has not fetched",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "follower", id, "offset", at.Offset)
	return Read{Progress: own, Diverging: &EpochEnd{LeaderEpoch: max(0, at.LastEpoch)}}, nil
}

// catchUp describes the fetch of a follower that is catching up. It returns false for a replica that
// may be elected. Such a replica has all committed records, and only those are compacted, so it has
// missed no removal.
func (p *Partition) catchUp(id int32, at Position) (storage.CatchUp, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.compareWithLastLeader(id, at)
	r := p.stateOf(id)
	if r == nil || r.inSync || r.proposed || p.checkLeading(at.LeaderEpoch) != nil || slices.Contains(p.state.source.ELR, id) {
		return storage.CatchUp{}, false
	}
	return storage.CatchUp{Replica: id, LedSince: p.state.ledSince, Offset: at.Offset, Empty: at.Offset <= max(0, at.LogStart)}, true
}

// whole tells whether the log may replace the log of another replica: it has no known damage, and the
// partition is not recovering. It also ends a recovery that has nothing left to do. Otherwise only a
// follower that joins the ISR would end it, and all followers may be waiting for this answer.
func (p *Partition) whole() bool {
	_, damaged := p.Log().FirstDamage()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endIdleRecovery()
	return !damaged && !p.state.source.Recovering
}

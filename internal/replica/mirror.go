package replica

import (
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// ErrMirrored refuses what would shift or delete the offsets of a mirrored topic. No client repeats such a request.
var ErrMirrored = protocol.Errorf(protocol.PolicyViolation,
	"The topic is a mirror of another cluster, and cannot be changed here. Use that cluster, or see 'ottla mirror status'.")

var errNotMirrored = fmt.Errorf("%w: the topic is no longer mirrored", ErrNotLeader)

// writer is the kind of caller that appends on a leader.
type writer int8

const (
	byProducer writer = iota
	byTransaction
	byMarker
	byRestore
	byMirror
)

func writerOf(b record.Batch, o AppendOptions) writer {
	switch {
	case o.Txn.Ending:
		return byMarker
	case len(b) >= record.HeaderLen && b.IsTransactional():
		return byTransaction
	}
	return byProducer
}

func (w writer) mayWrite(phase config.MirrorPhase) bool {
	if w == byMirror {
		return phase.Copies()
	}
	return phase == "" || phase == config.Held && w == byMarker
}

func (w writer) refusal() error {
	if w == byMirror {
		return errNotMirrored
	}
	return ErrMirrored
}

// AppendMirrored appends whole batches at their own offsets to a mirrored topic, like AppendRestored.
// records is their number of records, for the metrics.
func (p *Partition) AppendMirrored(leaderEpoch int32, batches []byte, records int64) error {
	err := p.appendAtOwnOffsets(leaderEpoch, batches, byMirror)
	p.countAppend(len(batches), records, err)
	if err != nil {
		p.leaveIfFull(err)
	}
	return err
}

// AllEndAt tells whether each follower that could be elected has fetched from this leader at an offset.
// Until then, a follower may have records of an earlier leader beyond that offset, and its election
// would commit them.
func (p *Partition) AllEndAt(offset int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.role.is(leading) && !slices.ContainsFunc(p.followers, func(r followerState) bool {
		return r.offset != offset && (r.proposed || p.state.source.Electable(r.id))
	})
}

// MirrorPhase returns the mirror phase in the partition's current config, which decides who may append.
func (p *Partition) MirrorPhase() config.MirrorPhase { return p.current().config.Mirror }

// KeepFrom keeps the retention of a mirrored topic from deleting an offset, and those after it.
func (p *Partition) KeepFrom(offset int64) { p.Log().KeepFrom(offset) }

// SetFloor keeps compaction and tiering of a mirrored topic below an offset.
func (p *Partition) SetFloor(offset int64) { p.Log().SetFloor(offset) }

// OpenTransactions lists the producers that have a transaction open, the oldest one first.
func (p *Partition) OpenTransactions() []storage.ProducerState { return p.Log().OpenTransactions() }

// Compacts tells whether the topic's cleanup.policy has compact.
func (p *Partition) Compacts() bool { return p.current().config.Compact }

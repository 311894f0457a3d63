package replica

import (
	"fmt"

	"ottla/internal/record"
	"ottla/internal/storage"
)

// errRestoring refuses clients while a topic is being restored. Clients retry after this error.
var errRestoring = fmt.Errorf("%w: the topic is being restored", ErrNotLeader)

// AppendRestored appends whole batches at their own offsets to a topic that is being restored. It
// writes the leader epoch into them. The caller must wait as for AcksAll.
func (p *Partition) AppendRestored(leaderEpoch int32, batches []byte) error {
	return p.appendAtOwnOffsets(leaderEpoch, batches, byRestore)
}

func (p *Partition) appendAtOwnOffsets(leaderEpoch int32, batches []byte, by writer) error {
	appended := storage.Appended{LeaderEpoch: leaderEpoch}
	for rest := batches; len(rest) > 0; {
		b, left, err := record.Next(rest)
		if err != nil {
			return err
		}
		b.SetLeaderEpoch(leaderEpoch)
		appended.LastOffset, rest = b.LastOffset(), left
	}
	if _, err := p.beginAppend(leaderEpoch, AcksAll, by); err != nil {
		return err
	}
	err := p.Log().AppendAsFollower(batches)
	p.endAppend(appended, err == nil)
	return err
}

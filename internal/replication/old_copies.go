package replication

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/xsync"
)

const (
	// oldCopyInterval is the time between two looks at the old copies.
	oldCopyInterval = 5 * time.Second
	// maxOldCopies limits the partitions of one request.
	maxOldCopies = 1000
)

// SettleOldCopies asks the leaders about each replica.OldCopy, until none is left or ctx is done.
func (s *Service) SettleOldCopies(ctx context.Context, m *replica.Manager) {
	for copies := m.OldCopies(); len(copies) > 0; copies = m.OldCopies() {
		byLeader := map[int32][]replica.OldCopy{}
		for _, c := range copies {
			if c.Whole() {
				byLeader[c.Partition.Leader] = append(byLeader[c.Partition.Leader], c)
			}
		}
		for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
			for some := range slices.Chunk(byLeader[leader], maxOldCopies) {
				if err := s.settle(ctx, m, leader, some); err != nil && ctx.Err() == nil {
					s.o.Log.Warn("old copies of partitions stay for now", "leader", leader, "error", err)
				}
			}
		}
		if !xsync.Sleep(ctx, oldCopyInterval) {
			return
		}
	}
}

func (s *Service) settle(ctx context.Context, m *replica.Manager, leader int32, copies []replica.OldCopy) error {
	resp, err := s.askEpochEnds(ctx, leader, copies)
	if err != nil {
		return err
	}
	type name struct {
		topic     string
		partition int32
	}
	answers := map[name]kmsg.OffsetForLeaderEpochResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			answers[name{t.Topic, p.Partition}] = p
		}
	}
	var errs []error
	var refusal error
	for _, c := range copies {
		switch p, answered := answers[name{c.Log.TP().Topic, c.Partition.ID}]; {
		case p.ErrorCode != 0:
			refusal = protocol.Code(p.ErrorCode)
		case answered && ctx.Err() == nil:
			errs = append(errs, m.SettleOldCopy(c, replica.EpochEnd{LeaderEpoch: p.LeaderEpoch, EndOffset: p.EndOffset}))
		}
	}
	return errors.Join(append(errs, refusal)...)
}

func (s *Service) askEpochEnds(ctx context.Context, leader int32, copies []replica.OldCopy) (*kmsg.OffsetForLeaderEpochResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.Config().Replication.SocketTimeout)
	defer cancel()
	conn, err := s.o.Connect(ctx, leader)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = s.o.NodeID
	for _, c := range copies {
		if last := len(req.Topics) - 1; last < 0 || req.Topics[last].Topic != c.Log.TP().Topic {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: c.Log.TP().Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition: c.Partition.ID, CurrentLeaderEpoch: c.Partition.LeaderEpoch, LeaderEpoch: c.Committed().LeaderEpoch,
		})
	}
	return req.RequestWith(ctx, conn)
}

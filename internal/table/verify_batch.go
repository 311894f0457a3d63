package table

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// verifyBatch checks that the batch continues the table, and commits the checkpoints for it.
func (s *session) verifyBatch(ctx context.Context) error {
	now := s.Now()
	renew := now.Sub(s.renewed) >= checkpointRenewal
	var due []int32
	for _, number := range s.partitions {
		if renew || s.start[number] != s.end[number] {
			due = append(due, number)
		}
	}
	if err := s.verifyStart(ctx, due); err != nil {
		return err
	}
	t, err := s.verifyLastRead(ctx)
	if err != nil {
		return err
	}
	if err := s.verifyRecords(ctx, t, s.start.of(due), []string{s.group}); err != nil {
		return asMoved(err)
	}
	if err := s.commitCheckpoints(ctx, t, s.end.of(due)); err != nil {
		return err
	}
	if renew {
		s.renewed = now
	}
	return nil
}

// verifyStart keeps an overtaken writer from committing a checkpoint for offsets that it has not verified.
func (s *session) verifyStart(ctx context.Context, partitions []int32) error {
	if len(partitions) == 0 {
		return nil
	}
	v, err := s.load(ctx)
	if err == nil && !maps.Equal(v.state.Positions.of(partitions), s.start.of(partitions)) {
		return errMoved
	}
	return err
}

// verifyLastRead checks that the topic still has what the batch has read.
func (s *session) verifyLastRead(ctx context.Context) (topic, error) {
	t, err := s.lookUp(ctx, s.Topic)
	if err != nil {
		return t, err
	}
	if err := s.verifyOffsets(ctx, t, s.table.state, s.end); err != nil {
		return t, asMoved(err)
	}
	last := maps.Clone(s.batch.last)
	maps.DeleteFunc(last, func(number int32, p position) bool { return !t.retainsBefore(number, p) }) // these cannot be read again
	return t, asMoved(s.verifyRecords(ctx, t, last, []string{s.group}))
}

// asMoved leaves a verdict to the next session: the table is sound if only the batch has lost records.
func asMoved(err error) error {
	if errors.As(err, new(*stopError)) {
		return errMoved
	}
	return err
}

// reconnects watches the reader: a new connection may lead to a broker that has started from older disks.
type reconnects struct{ polls atomic.Int64 }

// OnBrokerConnect affects two polls, since the first may still have records of the old connection.
func (r *reconnects) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		r.polls.Store(2)
	}
}

// verifyPoll runs between a poll and the use of its records.
func (s *session) verifyPoll(ctx context.Context) error {
	if s.reconnects.polls.Add(-1) < 0 || len(s.batch.last) == 0 {
		return nil
	}
	_, err := s.verifyLastRead(ctx)
	return err
}

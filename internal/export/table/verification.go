package table

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// connections counts those of a writer's clients. Only a new one can lead to a broker that has
// started from older disks, so a session compares records only then.
type connections struct{ atomic.Int64 }

func (c *connections) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		c.Add(1)
	}
}

// verification says which records a session has yet to compare.
type verification struct {
	connections int64 // when all partitions last became due
	due         []int32
	// buffered means that the next poll may still have records of an old connection.
	buffered bool
}

// verifyPoll runs between a poll and the use of its records.
func (s *session) verifyPoll(ctx context.Context, fetches kgo.Fetches) error {
	v := &s.verification
	if v.connections != s.connections.Load() || len(v.due) > 0 {
		if _, err := s.verifyRead(ctx); err != nil {
			return asRewritten(err)
		}
	}
	if v.buffered {
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			if len(f.Records) > 0 {
				v.due, v.buffered = append(v.due, f.Partition), false
			}
		})
	}
	return nil
}

// verifyBatch checks that the batch continues the table, and commits the checkpoints for it.
func (s *session) verifyBatch(ctx context.Context, v version) error {
	if !maps.Equal(v.state.Positions.of(s.partitions), s.start) { // a checkpoint would cover offsets that were not verified
		return errMoved
	}
	t, err := s.verifyRead(ctx)
	if err != nil && !errors.Is(err, errNoRow) { // the row may be in the batch: its partition stays due
		return asRewritten(err)
	}
	return s.commitCheckpoints(ctx, t, s.end)
}

// verifyRead checks that the topic still has what the session has read.
func (s *session) verifyRead(ctx context.Context) (topic, error) {
	t, err := s.lookUp(ctx, s.Topic)
	if err != nil {
		return t, err
	}
	if err := s.verifyOffsets(ctx, t, s.table.state, s.end); err != nil {
		return t, err
	}
	if count := s.connections.Load(); count != s.verification.connections {
		s.verification = verification{connections: count, due: slices.Clone(s.partitions), buffered: true}
	}
	at := s.lastRead.of(s.verification.due)
	for number, p := range at {
		if !t.retainsBefore(number, p) { // the batch stays, since it cannot be read again
			at[number] = s.start[number]
		}
	}
	if err := s.verifyRecords(ctx, t, at, []string{s.group}); err != nil && !s.accepts(err) {
		return t, err
	}
	s.verification.due = nil
	return t, nil
}

var errRewritten = errors.New("the topic may no longer have the records that were read, so reading resumes at the table's offsets")

// asRewritten leaves a verdict to the next session: the table is sound if only the batch has lost records.
func asRewritten(err error) error {
	if errors.As(err, new(*stopError)) {
		return errRewritten
	}
	return err
}

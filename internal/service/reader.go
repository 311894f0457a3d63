package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// Range says what to read of a partition.
type Range struct {
	TopicID   metadata.UUID
	Partition int32
	// From is the first offset, and Until the one after the last, or ToEnd.
	From, Until int64
	Isolation   replica.Isolation
	// MaxBytes limits what is in memory at once, but one batch always fits.
	MaxBytes int
}

// ToEnd reads what the isolation allows now.
const ToEnd = -1

// RemovedError says that retention has removed the offsets from From up to Until.
type RemovedError struct{ From, Until int64 }

func (e *RemovedError) Error() string {
	return fmt.Sprintf("the offsets %d to %d were removed before they were read", e.From, e.Until-1)
}

// Read iterates over the batches that a consumer would get, without markers, from the disk or the
// bucket of any broker. The first and the last may reach beyond the range. The loop goes on after
// a *RemovedError, and any other error ends it.
func (h *Host) Read(ctx context.Context, r Range) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		for r.Until == ToEnd || r.From < r.Until {
			c, err := h.fetch(ctx, r)
			switch {
			case err != nil:
				yield(nil, err)
				return
			case c.logStart > r.From:
				if !yield(nil, &RemovedError{r.From, c.logStart}) {
					return
				}
				r.From = c.logStart
			case c.limit < r.Until: // a new leader has not committed them yet
				yield(nil, protocol.OffsetNotAvailable)
				return
			default:
				if r.Until == ToEnd {
					r.Until = c.limit
				}
				if len(c.batches) == 0 || !c.deliver(&r, yield) {
					return
				}
			}
		}
	}
}

// chunk is the result of one fetch. Without batches there are none below limit.
type chunk struct {
	batches         []byte
	aborted         []storage.AbortedTxn
	logStart, limit int64
}

// deliver advances r, and tells whether to go on.
func (c *chunk) deliver(r *Range, yield func(record.Batch, error) bool) bool {
	aborts := NewAborts(c.aborted)
	for rest, first := c.batches, true; len(rest) > 0; first = false {
		b, after, err := record.Next(rest)
		if errors.Is(err, record.ErrTruncated) && !first {
			break // Kafka cuts the last batch of a response
		}
		if err == nil {
			err = b.CheckCRC()
		}
		if err != nil {
			yield(nil, err)
			return false
		}
		if b.BaseOffset() >= r.Until || !aborts.Covers(b) && !b.IsControl() && !yield(b, nil) {
			return false
		}
		r.From, rest = b.NextOffset(), after
	}
	return true
}

// fetch prefers this node's replica, if that is in sync.
func (h *Host) fetch(ctx context.Context, r Range) (chunk, error) {
	t := h.Image().TopicByID(r.TopicID)
	if t == nil {
		return chunk{}, protocol.UnknownTopicID
	}
	if p, err := h.Replicas.Partition(t.Name, r.Partition); err == nil && p.TopicPartition().TopicID == t.ID {
		batches, read, err := p.ReadCopy(ctx, replica.ReadOptions{
			Offset: r.From, MaxBytes: r.MaxBytes, MinOne: true, Isolation: r.Isolation, AnyReplica: true,
			CurrentLeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch,
		})
		if errors.Is(err, storage.ErrOffsetOutOfRange) && r.From < read.LogStart {
			return chunk{logStart: read.LogStart}, nil
		}
		if !errors.Is(err, replica.ErrNotLeader) {
			return chunk{batches: batches, aborted: read.Aborted, limit: read.Limit(r.Isolation)}, err
		}
	}
	leader, err := leaderOf(t, r.Partition)
	if err != nil {
		return chunk{}, err
	}
	return h.fetchFrom(ctx, leader, t.Name, r)
}

// downloadWait is how long another broker may wait for its bucket in one fetch.
const downloadWait = 250 * time.Millisecond

func (h *Host) fetchFrom(ctx context.Context, leader int32, topic string, r Range) (c chunk, _ error) {
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = int8(r.Isolation), 1, int32(downloadWait.Milliseconds())
	protocol.AddToFetch(req, protocol.FetchFrom{
		Topic: topic, TopicID: r.TopicID, Partition: r.Partition, LeaderEpoch: replica.NoEpoch, Offset: r.From, MaxBytes: int32(r.MaxBytes),
	})
	resp, err := req.RequestWith(ctx, broker{h, leader})
	if err != nil {
		return c, err
	}
	switch a := protocol.JudgeFetch(req, resp)[0]; a.Verdict {
	case protocol.FetchRecords, protocol.FetchEnd:
		c.batches, c.limit = a.Got.RecordBatches, a.Limit
		for _, t := range a.Got.AbortedTransactions {
			c.aborted = append(c.aborted, storage.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
		}
		return c, nil
	case protocol.FetchOutOfRange:
		if c.logStart, err = h.logStart(ctx, leader, topic, r.Partition); err == nil && c.logStart <= r.From {
			err = a.Code
		}
		return c, err
	default:
		return c, cmp.Or(a.Code, protocol.OffsetNotAvailable)
	}
}

func (h *Host) logStart(ctx context.Context, leader int32, topic string, partition int32) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	asked := kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: replica.NoEpoch, Timestamp: replica.Earliest}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	resp, err := req.RequestWith(ctx, broker{h, leader})
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	return resp.Topics[0].Partitions[0].Offset, nil // -1 with an error
}

var errNoPartition = errors.New("the response lacks the partition")

// broker is a kmsg.Requestor.
type broker struct {
	host *Host
	id   int32
}

func (b broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.host.Request(ctx, b.id, req)
}

package replication

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// restartAt asks the leader for an offset of each partition, and begins the logs again there. After
// OFFSET_OUT_OF_RANGE it asks for the log start, which Kafka does not send with that error. After
// OFFSET_MOVED_TO_TIERED_STORAGE it asks for the local start.
func (f *fetcher) restartAt(leader kmsg.Requestor, timestamp int64, cursors []*cursor) error {
	defer f.truncate()
	for _, c := range cursors {
		tp := c.Partition.TopicPartition()
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID = 7, f.service.o.NodeID
		if timestamp == replica.EarliestLocal {
			req.Version = 8
		}
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: tp.Partition, CurrentLeaderEpoch: c.Epoch, Timestamp: timestamp},
		}}}
		resp, err := req.RequestWith(context.Background(), leader) // the watchdog closes the connection
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errOtherPartition
		}
		f.move(c)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 {
			f.fail(c, protocol.Code(p.ErrorCode))
		} else if timestamp == replica.EarliestLocal {
			c.start = f.newEvictedStart(c, p.Offset)
		} else {
			f.restartSoon(c, p.Offset)
		}
	}
	return nil
}

// evictedStart is the search in the bucket for the state with which a log begins again. It has
// its own goroutine, and the partition pauses, so that the others do not wait for the bucket.
type evictedStart struct {
	pause time.Duration // the wait before done is checked again
	done  atomic.Bool
	state storage.Evicted
	err   error
}

// maxStartSearches is the number of such searches that a node runs at a time.
const maxStartSearches = 16

func (f *fetcher) newEvictedStart(c *cursor, from int64) *evictedStart {
	s, start := f.service, &evictedStart{}
	if s.o.Config().Remote.FollowFromEnd && c.Log.LocalStartOffset() == c.Log.EndOffset() {
		from = math.MaxInt64 // KIP-1023
	}
	s.running.Go(func() {
		defer start.done.Store(true)
		ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
		defer cancel()
		select {
		case s.startSearches <- struct{}{}:
			start.state, start.err = c.FindStart(ctx, from)
			<-s.startSearches
		case <-ctx.Done():
			start.err = ctx.Err()
		}
	})
	return start
}

// startEvicted applies the result of the search. It returns false if the partition pauses.
func (f *fetcher) startEvicted(c *cursor) bool {
	start := c.start
	if !start.done.Load() {
		start.pause, _ = f.longer(start.pause)
		f.suspend(c, start.pause)
		return false
	}
	c.start = nil
	if start.err == nil {
		start.err = c.StartEvicted(start.state)
	}
	if start.err != nil {
		f.fail(c, start.err)
	}
	return start.err == nil
}

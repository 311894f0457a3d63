package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/rows"
	"ottla/internal/xsync"
)

// verifyRecords compares the records before some positions. Where those are gone, it compares the
// records that remain, or else the checkpoints of some writers' groups. A cluster that starts from an
// older copy of its disks repeats its leader epochs, so those cannot tell.
func (d Destination) verifyRecords(ctx context.Context, t topic, at positions, groups []string) error {
	gone := positions{}
	for number, p := range at {
		switch r, err := d.lastRecord(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case r != nil && rows.Checksum(r) != p.Checksum:
			return truncated(number, p)
		case r == nil && (p.followsRecord() || t.retainsBefore(number, p)):
			gone[number] = p
		}
	}
	err := d.verifyRemaining(ctx, t, gone)
	if err != nil && !errors.Is(err, errNoRow) {
		return err
	}
	return cmp.Or(d.verifyCheckpoints(ctx, t, gone, groups), err)
}

// lastRecord returns nil if the one before a position is gone, or was not read.
func (c Cluster) lastRecord(ctx context.Context, t topic, partition int32, p position) (*kgo.Record, error) {
	if !p.followsRecord() || !t.retainsBefore(partition, p) {
		return nil, nil
	}
	batch, _, err := c.batchAt(ctx, t, partition, p.Offset-1, kgo.ReadUncommitted())
	if len(batch) == 0 || batch[0].Offset != p.Offset-1 {
		return nil, err
	}
	return batch[0], nil
}

// batchAt returns the records and markers of one batch from an offset on.
func (c Cluster) batchAt(ctx context.Context, t topic, partition int32, offset int64, level kgo.IsolationLevel) (_ []*kgo.Record, next int64, _ error) {
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, 1, int32(c.Timeout.Milliseconds()/2) // the first batch always comes whole, but slowly from a bucket
	if level == kgo.ReadCommitted() {
		req.IsolationLevel = 1
	}
	protocol.AddToFetch(req, protocol.FetchFrom{Topic: t.name, TopicID: t.id, Partition: partition, LeaderEpoch: -1, Offset: offset, MaxBytes: 1})
	fetched, err := c.fetch(ctx, t.leaders[partition], req)
	if err != nil {
		return nil, 0, err
	}
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, IsolationLevel: level, Offset: offset, Topic: t.name, Partition: partition}
	got, next := kgo.ProcessFetchPartition(opts, fetched, c.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor), nil)
	return got.Records, next, got.Err
}

// maxThrottle is how long a quota may hold one record back.
const maxThrottle = 5 * time.Minute

// fetch asks for one partition. Above a quota, Apache Kafka answers without it.
func (c Cluster) fetch(ctx context.Context, leader int32, req *kmsg.FetchRequest) (*kmsg.FetchResponseTopicPartition, error) {
	for waited := time.Duration(0); waited < maxThrottle; {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		answer, err := c.Client.Broker(int(leader)).RetriableRequest(limited, req)
		cancel()
		if err != nil {
			return nil, err
		}
		resp := answer.(*kmsg.FetchResponse)
		throttle := min(time.Duration(resp.ThrottleMillis)*time.Millisecond, maxThrottle)
		if !xsync.Sleep(ctx, throttle) { // or it would count against the next request's timeout
			return nil, context.Cause(ctx)
		}
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			return &resp.Topics[0].Partitions[0], nil
		}
		if throttle <= 0 {
			return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the leader has answered without the partition"))
		}
		waited += throttle
	}
	return nil, errors.New("a quota holds the record back: raise consumer_byte_rate")
}

// moveTo lets a state continue in a topic with the same offsets, such as a promoted mirror.
// One of its last records must be there. The caller then verifies all partitions.
func (c Cluster) moveTo(ctx context.Context, t topic, s *state) error {
	found := false
	for number, p := range s.Positions {
		b := t.bounds[number]
		if b == nil || p.Offset > b.End {
			return stopf("partition %d ends before offset %d, up to which the table has it: let the copy catch up, or write to a new table", number, p.Offset)
		}
		if s.Positions[number] = (position{Offset: p.Offset, Epoch: -1}); !p.followsRecord() || !t.retainsBefore(number, p) {
			continue
		}
		switch r, err := c.lastRecord(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case r == nil:
			return stopf("partition %d has no record at offset %d that could be compared with the table's last: write to a new table", number, p.Offset-1)
		default:
			s.Positions[number], found = position{p.Offset, r.LeaderEpoch, p.Checksum}, true
		}
	}
	if !found {
		return stopf("topic %s has none of the table's last records, so nothing shows that it is a copy: write to a new table", t.name)
	}
	s.origin = t.origin()
	return nil
}

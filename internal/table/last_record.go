package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// checksum is the CRC-32 of key and value, begun with the low bits of the timestamp.
func checksum(r *kgo.Record) uint32 {
	sum := crc32.Update(uint32(r.Timestamp.UnixMilli()), crc32.IEEETable, r.Key)
	return crc32.Update(sum, crc32.IEEETable, r.Value)
}

// verifyRecords compares the records before some positions. A cluster that
// starts from an older copy of its disks repeats its leader epochs, so those cannot tell.
func (c Cluster) verifyRecords(ctx context.Context, t topic, at positions) error {
	for number, p := range at {
		if p.Offset <= t.bounds[number].Start {
			continue
		}
		switch rewritten, err := c.rewritten(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case rewritten:
			return truncated(number, p)
		}
	}
	return nil
}

// rewritten reports whether the last record before a position differs. If compaction has
// removed that, it looks for one that is later than all that were read.
func (c Cluster) rewritten(ctx context.Context, t topic, partition int32, p position) (bool, error) {
	if p.Epoch >= 0 {
		if r, err := c.recordAt(ctx, t, partition, p.Offset-1, kgo.ReadUncommitted()); r != nil || err != nil {
			return err == nil && checksum(r) != p.Checksum, err
		}
	}
	later, err := c.offsetAfter(ctx, t, partition, p.MaxTimestamp)
	if err != nil || later < 0 || later >= p.Offset {
		return false, err
	}
	r, err := c.recordAt(ctx, t, partition, later, kgo.ReadCommitted()) // aborted records were not read
	return r != nil, err
}

// offsetAfter returns the first offset with a later timestamp, or -1.
func (c Cluster) offsetAfter(ctx context.Context, t topic, partition int32, timestamp int64) (int64, error) {
	if timestamp == 0 || timestamp == math.MaxInt64 {
		return -1, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition, wanted.Timestamp = partition, timestamp+1
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return -1, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return -1, errors.New("the leader has listed no offset")
	}
	found := resp.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

var errThrottled = errors.New("a quota holds the record back")

// recordAt returns nil if the leader sends no record or marker with that offset, as after compaction.
func (c Cluster) recordAt(ctx context.Context, t topic, partition int32, offset int64, level kgo.IsolationLevel) (*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, 1, int32(c.Timeout.Milliseconds()/2) // the first batch always comes whole, but slowly from a bucket
	if level == kgo.ReadCommitted() {
		req.IsolationLevel = 1
	}
	protocol.AddToFetch(req, protocol.FetchFrom{Topic: t.name, TopicID: t.id, Partition: partition, LeaderEpoch: -1, Offset: offset, MaxBytes: 1})
	answer, err := c.Client.Broker(int(t.leaders[partition])).RetriableRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errThrottled)
	}
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, IsolationLevel: level, Offset: offset, Topic: t.name, Partition: partition}
	got, _ := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], c.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor), nil)
	if len(got.Records) == 0 || got.Records[0].Offset != offset {
		return nil, got.Err
	}
	return got.Records[0], nil
}

// moveTo lets a state continue in a topic with the same offsets, such as a promoted mirror.
// One of its last records must be there. verify then compares them.
func (c Cluster) moveTo(ctx context.Context, t topic, s *state) error {
	found := false
	for number, p := range s.Positions {
		b := t.bounds[number]
		if b == nil || p.Offset > b.End {
			return stopf("partition %d ends before offset %d, up to which the table has it: let the copy catch up, or write to a new table", number, p.Offset)
		}
		if s.Positions[number] = (position{Offset: p.Offset, Epoch: -1, MaxTimestamp: p.MaxTimestamp}); p.Epoch < 0 || p.Offset <= b.Start {
			continue
		}
		switch r, err := c.recordAt(ctx, t, number, p.Offset-1, kgo.ReadUncommitted()); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case r == nil:
			return stopf("partition %d has no record at offset %d that could be compared with the table's last: write to a new table", number, p.Offset-1)
		default:
			s.Positions[number], found = position{p.Offset, r.LeaderEpoch, p.Checksum, p.MaxTimestamp}, true
		}
	}
	if !found {
		return stopf("topic %s has none of the table's last records, so nothing shows that it is a copy: write to a new table", t.name)
	}
	s.origin = t.origin()
	return nil
}

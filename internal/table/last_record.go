package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// checksum is the CRC-32 of key and value, begun with the low bits of the timestamp.
func checksum(r *kgo.Record) uint32 {
	sum := crc32.Update(uint32(r.Timestamp.UnixMilli()), crc32.IEEETable, r.Key)
	return crc32.Update(sum, crc32.IEEETable, r.Value)
}

// verifyRecords compares the records before some positions, or else the checkpoints of some writers' groups.
// A cluster that starts from an older copy of its disks repeats its leader epochs, so those cannot tell.
func (c Cluster) verifyRecords(ctx context.Context, t topic, at positions, groups []string) error {
	gone := positions{}
	for number, p := range at {
		if !t.retainsBefore(number, p) {
			if p.followsRecord() {
				gone[number] = p
			}
			continue
		}
		switch found, differs, err := c.compareLast(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case differs:
			return truncated(number, p)
		case !found:
			gone[number] = p
		}
	}
	return c.verifyCheckpoints(ctx, t, gone, groups)
}

// compareLast looks for the last record before a position.
func (c Cluster) compareLast(ctx context.Context, t topic, partition int32, p position) (found, differs bool, err error) {
	if p.followsRecord() {
		r, err := c.recordAt(ctx, t, partition, p.Offset-1, kgo.ReadUncommitted())
		if err != nil {
			return false, false, err
		}
		if r != nil {
			return true, checksum(r) != p.Checksum, nil
		}
	}
	differs, err = c.hasLaterRecord(ctx, t, partition, p)
	return false, differs, err
}

// hasLaterRecord reports whether a record before a position is later than all that were read.
// That proves a rewritten log, whatever has become of the checkpoint.
func (c Cluster) hasLaterRecord(ctx context.Context, t topic, partition int32, p position) (bool, error) {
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

// recordAt returns nil if the leader sends no record or marker with that offset, as after compaction.
func (c Cluster) recordAt(ctx context.Context, t topic, partition int32, offset int64, level kgo.IsolationLevel) (*kgo.Record, error) {
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, 1, int32(c.Timeout.Milliseconds()/2) // the first batch always comes whole, but slowly from a bucket
	if level == kgo.ReadCommitted() {
		req.IsolationLevel = 1
	}
	protocol.AddToFetch(req, protocol.FetchFrom{Topic: t.name, TopicID: t.id, Partition: partition, LeaderEpoch: -1, Offset: offset, MaxBytes: 1})
	fetched, err := c.fetch(ctx, t.leaders[partition], req)
	if err != nil {
		return nil, err
	}
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, IsolationLevel: level, Offset: offset, Topic: t.name, Partition: partition}
	got, _ := kgo.ProcessFetchPartition(opts, fetched, c.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor), nil)
	if len(got.Records) == 0 || got.Records[0].Offset != offset {
		return nil, got.Err
	}
	return got.Records[0], nil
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
		if s.Positions[number] = (position{Offset: p.Offset, Epoch: -1, MaxTimestamp: p.MaxTimestamp}); !p.followsRecord() || !t.retainsBefore(number, p) {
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

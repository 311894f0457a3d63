package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps of ListOffsets that stand for the ends of a partition.
const (
	Latest        = -1
	Earliest      = -2
	earliestLocal = -4 // what is older is only in remote storage (KIP-405)
)

// Listed is the first record with at least a timestamp. Its offset is -1 if there is none.
type Listed struct {
	Offset, Timestamp int64
	// Epoch is the leader epoch of the record, or for Latest that of the leader; -1: unknown.
	Epoch int32
}

// KnownEpoch returns nil if the broker has named none.
func (l Listed) KnownEpoch() *int32 {
	if l.Epoch < 0 {
		return nil
	}
	return &l.Epoch
}

// ListOffsets asks for a timestamp in each partition. It needs no leader for the other partitions of their topics.
// With an error it still returns the partitions that were answered.
func ListOffsets(ctx context.Context, from kmsg.Requestor, times map[Partition]int64, committed bool) (map[Partition]Listed, error) {
	found, byTopic := map[Partition]Listed{}, map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	if len(times) == 0 {
		return found, nil
	}
	for p, ms := range times {
		byTopic[p.Topic] = append(byTopic[p.Topic], kmsg.ListOffsetsRequestTopicPartition{Partition: p.Number, CurrentLeaderEpoch: -1, Timestamp: ms})
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation(committed)
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, from) // if one leader fails, the response has the others
	refusals := map[Partition]error{}
	for _, t := range cmp.Or(resp, new(kmsg.ListOffsetsResponse)).Topics {
		for _, got := range t.Partitions {
			p := Partition{t.Topic, got.Partition}
			if got.ErrorCode == 0 {
				found[p] = Listed{got.Offset, got.Timestamp, got.LeaderEpoch}
			} else {
				refusals[p] = kerr.ErrorForCode(got.ErrorCode)
			}
		}
	}
	for p := range times {
		if _, answered := found[p]; !answered {
			return found, MayPass(fmt.Errorf("%s: %w", p, cmp.Or(refusals[p], err, errors.New("the leader has answered without the partition"))))
		}
	}
	return found, nil
}

// At asks for the same timestamp in all partitions.
func At(timestamp int64, partitions ...Partition) map[Partition]int64 {
	times := map[Partition]int64{}
	for _, p := range partitions {
		times[p] = timestamp
	}
	return times
}

// Offsets asks the leaders that the log knows, where the client might find others.
func (l *Log) Offsets(ctx context.Context, timestamp int64) (map[int32]int64, error) {
	return l.offsets(ctx, timestamp, slices.Collect(maps.Keys(l.Leaders))...)
}

func (l *Log) offset(ctx context.Context, partition int32, timestamp int64) (int64, error) {
	offsets, err := l.offsets(ctx, timestamp, partition)
	return offsets[partition], err
}

func (l *Log) offsets(ctx context.Context, timestamp int64, partitions ...int32) (map[int32]int64, error) {
	led, offsets := map[int32][]Partition{}, map[int32]int64{}
	for _, number := range partitions {
		led[l.leader(number)] = append(led[l.leader(number)], Partition{l.Topic, number})
	}
	for leader, asked := range led {
		found, err := ListOffsets(ctx, l.Client.Broker(int(leader)), At(timestamp, asked...), l.Committed)
		if err != nil {
			return nil, err
		}
		for p, listed := range found {
			offsets[p.Number] = listed.Offset
		}
	}
	return offsets, nil
}

// OffsetsSince returns, by partition, the first offset with at least a timestamp, or -1.
func (l *Log) OffsetsSince(ctx context.Context, since time.Time) (offsets map[int32]int64, _ error) {
	err := RetryWithin(ctx, l.Timeout, func(ctx context.Context) (err error) {
		if offsets, err = l.Offsets(ctx, cmp.Or(max(since.UnixMilli(), 0), Earliest)); err != nil {
			return cmp.Or(l.locate(ctx), err)
		}
		return nil
	})
	return offsets, err
}

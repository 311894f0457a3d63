package client

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupOffsets returns the committed offsets of a group. For a share group they
// are the start offsets, and lags has the lag of each, -1 if it is not known.
func GroupOffsets(ctx context.Context, cl *kgo.Client, group string, share bool) (offsets kadm.OffsetResponses, lags map[Partition]int64, err error) {
	if share {
		offsets, lags, err = ShareOffsets(ctx, cl, group)
	} else {
		offsets, err = kadm.NewClient(cl).FetchOffsets(ctx, group)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("group %s: %w", group, NewProblem(err, "").Err())
	}
	return offsets, lags, nil
}

// ShareOffsets returns the start offsets and the lags of a share group.
func ShareOffsets(ctx context.Context, cl *kgo.Client, group string) (kadm.OffsetResponses, map[Partition]int64, error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	offsets, lags := kadm.OffsetResponses{}, map[Partition]int64{}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return nil, nil, err
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, nil, err
				}
				offsets.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset}})
				lags[Partition{Topic: t.Topic, Number: p.Partition}] = p.Lag
			}
		}
	}
	return offsets, lags, nil
}

// SetOffsets commits offsets, or sets the start offsets of a share group.
func SetOffsets(ctx context.Context, cl *kgo.Client, group string, share bool, offsets kadm.Offsets) (kadm.OffsetResponses, error) {
	if !share {
		return kadm.NewClient(cl).CommitOffsets(ctx, group, offsets)
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for topic, partitions := range offsets {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for _, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.At})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	done := kadm.OffsetResponses{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			done.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: t.Topic, Partition: p.Partition}, Err: kerr.ErrorForCode(p.ErrorCode)})
		}
	}
	return done, kerr.ErrorForCode(resp.ErrorCode)
}

// DeleteOffsets deletes committed offsets, or those of a share group for whole topics.
func DeleteOffsets(ctx context.Context, cl *kgo.Client, group string, share bool, set kadm.TopicsSet) (kadm.DeleteOffsetsResponses, error) {
	if !share {
		return kadm.NewClient(cl).DeleteOffsets(ctx, group, set)
	}
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for topic := range set {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	done := kadm.DeleteOffsetsResponses{}
	for _, t := range resp.Topics {
		done[t.Topic] = map[int32]error{}
		for number := range set[t.Topic] {
			done[t.Topic][number] = kerr.ErrorForCode(t.ErrorCode)
		}
	}
	return done, kerr.ErrorForCode(resp.ErrorCode)
}

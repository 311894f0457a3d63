package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/protocol"
)

// DescribePoints returns what the cluster's check of its bucket has found, or nil.
func DescribePoints(ctx context.Context, cl *kgo.Client) (*health.Points, error) {
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	answers := statusRequest{}.ask(ctx, cl, BrokerIDs(meta))
	if points := answers.Sum().Points; points != nil {
		return points, nil
	}
	return nil, firstFailure(answers)
}

// CommandBucket has the leader of the bucket's catalog carry out a command. It needs Alter on the cluster.
func CommandBucket(ctx context.Context, cl *kgo.Client, command health.BucketCommand) error {
	meta, err := MetadataOf(ctx, cl, []string{config.TierTopic})
	if err != nil {
		return err
	}
	if len(meta.Topics) != 1 || meta.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return errors.New("the cluster does not use a bucket")
	}
	t := meta.Topics[0]
	if len(t.Partitions) == 0 || t.Partitions[0].Leader < 0 {
		return fmt.Errorf("topic %s: %w", config.TierTopic, cmp.Or(ErrorForCode(t.ErrorCode, nil), errors.New("it has no leader: see 'ottla cluster health'")))
	}
	text, err := json.Marshal(command)
	if err != nil {
		return err
	}
	// An adoption may take minutes, for which an ordinary request does not wait.
	patient, err := kgo.NewClient(append(slices.Clone(cl.Opts()), kgo.RequestTimeoutOverhead(15*time.Minute))...)
	if err != nil {
		return err
	}
	defer patient.Close()
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.UnknownTags.Set(protocol.BucketTag, text)
	resp, err := req.RequestWith(ctx, patient.Broker(int(t.Partitions[0].Leader)))
	if err != nil {
		return err
	}
	switch problem, found := protocol.Tag(&resp.UnknownTags, protocol.BucketTag); {
	case !found:
		return fmt.Errorf("broker %d did not accept the command. You need the right to alter the cluster, and the broker must run this version of Ottla", t.Partitions[0].Leader)
	case len(problem) > 0:
		return errors.New(string(problem))
	}
	return nil
}

// addBucket sets Bucket of the tiered topics and their partitions, and Delay of those of delay topics.
func addBucket(ctx context.Context, cl *kgo.Client, topics []Topic) {
	var leaders []int32
	var tiered []kmsg.DescribeLogDirsRequestTopic
	for _, t := range topics {
		if !IsTrue(t.Configs["remote.storage.enable"]) && t.DelayTarget() == "" {
			continue
		}
		asked := kmsg.DescribeLogDirsRequestTopic{Topic: t.Name}
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				leaders, asked.Partitions = append(leaders, p.Leader), append(asked.Partitions, p.Partition)
			}
		}
		tiered = append(tiered, asked)
	}
	b := statusRequest{topics: tiered, orDelays: true}.ask(ctx, cl, leaders).Sum()
	for i := range topics {
		t := &topics[i]
		for j := range t.Partitions {
			t.Partitions[j].Delay = b.Delays[t.Name][t.Partitions[j].Partition]
		}
		told := b.Partitions[t.Name]
		if told == nil || !IsTrue(t.Configs["remote.storage.enable"]) {
			continue
		}
		t.Bucket = &health.Bucket{Configured: true, BucketUse: b.Topics[t.Name], Backup: b.Backup}
		t.Bucket.Unknown += len(t.Partitions) - len(told)
		for j := range t.Partitions {
			t.Partitions[j].Bucket = told[t.Partitions[j].Partition]
		}
	}
}

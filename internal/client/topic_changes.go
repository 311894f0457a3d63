package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/topicrule"
)

// CreatedTopic is the result of creating one topic.
type CreatedTopic struct {
	Name       string   `json:"name"`
	ID         string   `json:"id,omitempty"`
	Partitions int32    `json:"partitions,omitempty"`
	Replicas   int16    `json:"replication_factor,omitempty"`
	Created    bool     `json:"created"`
	Error      *Problem `json:"error,omitempty"`
}

// AddedPartitions is the result of adding partitions to a topic.
type AddedPartitions struct {
	Name   string   `json:"name"`
	Before int      `json:"before"`
	After  int      `json:"after"`
	DryRun bool     `json:"dry_run"`
	Error  *Problem `json:"error,omitempty"`
}

// NewTopics describes topics to create.
type NewTopics struct {
	Names             []string
	Partitions        int32     // -1: the broker's default
	ReplicationFactor int16     // -1: the broker's default
	Assignment        [][]int32 // the brokers of each partition, in place of the two above
	Configs           map[string]string
	IfNotExists       bool // a topic that exists is no error
	DryRun            bool
	Timeout           time.Duration // how long the controller may take
}

func (n NewTopics) request() *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(n.Timeout.Milliseconds())
	req.ValidateOnly = n.DryRun
	for _, name := range n.Names {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = name, n.Partitions, n.ReplicationFactor
		for i, brokers := range n.Assignment {
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
				Partition: int32(i), Replicas: brokers,
			})
		}
		for _, key := range slices.Sorted(maps.Keys(n.Configs)) {
			c := kmsg.NewCreateTopicsRequestTopicConfig()
			c.Name, c.Value = key, kmsg.StringPtr(n.Configs[key])
			t.Configs = append(t.Configs, c)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// CreateTopics creates topics, and returns the result for each.
func CreateTopics(ctx context.Context, cl *kgo.Client, n NewTopics) ([]CreatedTopic, error) {
	resp, err := n.request().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	topics := []CreatedTopic{}
	for _, t := range resp.Topics {
		c := CreatedTopic{Name: t.Topic}
		err := kerr.ErrorForCode(t.ErrorCode)
		switch {
		case err == nil:
			c.ID, c.Partitions, c.Replicas, c.Created = FormatID(t.TopicID), t.NumPartitions, t.ReplicationFactor, !n.DryRun
		case errors.Is(err, kerr.TopicAlreadyExists) && n.IfNotExists:
		default:
			c.Error = NewProblem(err, Deref(t.ErrorMessage))
		}
		topics = append(topics, c)
	}
	return topics, nil
}

// ParsePartitionCount reads "12" or "+3" for AddPartitions.
func ParsePartitionCount(text string) (n int, more bool, err error) {
	digits, more := strings.CutPrefix(text, "+")
	count, err := strconv.ParseInt(digits, 10, 31)
	if err != nil || count < 1 {
		return 0, false, &InputError{fmt.Errorf("%q is not a number of partitions such as 12 or +3", text)}
	}
	return int(count), more, nil
}

// AddPartitions gives a topic n partitions, or n more.
func AddPartitions(ctx context.Context, cl *kgo.Client, topic string, n int, more, dryRun bool) (AddedPartitions, error) {
	admin := kadm.NewClient(cl)
	topics, err := admin.ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return AddedPartitions{}, err
	}
	t := AddedPartitions{Name: topic, Before: len(topics[topic].Partitions), DryRun: dryRun}
	t.After = t.Before
	if t.Error = NewProblem(topics[topic].Err, ""); t.Error == nil {
		all := n
		if more {
			all += t.Before
		}
		grow := admin.UpdatePartitions
		if dryRun {
			grow = admin.ValidateUpdatePartitions
		}
		answers, err := grow(ctx, all, topic)
		if err != nil {
			return AddedPartitions{}, err
		}
		if t.Error = NewProblem(answers[topic].Err, answers[topic].ErrMessage); t.Error == nil {
			t.After = all
		}
	}
	return t, nil
}

// DeleteTopics returns the error for each topic, or nil if it was deleted.
func DeleteTopics(ctx context.Context, cl *kgo.Client, names []string, dryRun bool) (map[string]*Problem, error) {
	admin := kadm.NewClient(cl)
	errs := map[string]*Problem{}
	if dryRun {
		topics, err := admin.ListTopicsWithInternal(ctx, names...)
		if err != nil {
			return nil, err
		}
		protected := Protections(ctx, cl, topics.Names(), topicrule.NotDeleted)
		for _, t := range topics {
			errs[t.Topic] = cmp.Or(NewProblem(t.Err, ""), protected[t.Topic])
		}
		return errs, nil
	}
	deleted, err := admin.DeleteTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	for _, d := range deleted {
		errs[d.Topic] = NewProblem(d.Err, d.ErrMessage)
	}
	return errs, nil
}

package client

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/facts"
	"ottla/internal/fetch"
	"ottla/internal/health"
)

// ListedTopic is a topic in a list.
type ListedTopic struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Internal   bool   `json:"internal"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
}

// Topic is a topic with the details of its partitions.
type Topic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id,omitempty"`
	Internal   bool              `json:"internal"`
	Partitions []PartitionDetail `json:"partitions"`
	// Configs holds the topic's overrides.
	Configs map[string]string `json:"configs"`
	// Bucket is nil unless the topic is tiered by Ottla, and the caller may describe the cluster.
	Bucket *health.Bucket `json:"bucket,omitempty"`
	Error  *Problem       `json:"error,omitempty"`
	// ConfigsDenied means that Configs is empty because the caller lacks DescribeConfigs.
	ConfigsDenied bool `json:"configs_denied,omitempty"`

	// Diagnoser.Topics sets the next fields.
	Diagnosed
	Writers []facts.TopicClient `json:"writers,omitempty"`
	Readers []facts.TopicClient `json:"readers,omitempty"`
}

// PartitionDetail is a partition with its replicas and offsets.
type PartitionDetail struct {
	Partition   int32                   `json:"partition"`
	Leader      int32                   `json:"leader"`
	LeaderEpoch int32                   `json:"leader_epoch"`
	Replicas    []int32                 `json:"replicas"`
	ISR         []int32                 `json:"isr"`
	Offline     []int32                 `json:"offline_replicas"`
	StartOffset int64                   `json:"start_offset"` // -1: not known
	EndOffset   int64                   `json:"end_offset"`   // -1: not known
	Bucket      *health.BucketPartition `json:"bucket,omitempty"`
	// Delay is nil unless the topic is a delay topic, and the caller may describe the cluster.
	Delay *health.DelayPartition `json:"delay,omitempty"`
	Error *Problem               `json:"error,omitempty"`
}

// ListTopics lists the topics by name, with or without the internal ones.
func ListTopics(ctx context.Context, cl *kgo.Client, internal bool) ([]ListedTopic, error) {
	admin := kadm.NewClient(cl)
	all, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	topics := []ListedTopic{}
	for _, t := range all.Sorted() {
		if t.IsInternal && !internal {
			continue
		}
		topics = append(topics, ListedTopic{
			Name: t.Topic, ID: FormatID(t.ID), Internal: t.IsInternal,
			Partitions: len(t.Partitions), Replicas: t.Partitions.NumReplicas(),
		})
	}
	return topics, nil
}

// DescribeTopics describes topics, sorted by name.
func DescribeTopics(ctx context.Context, cl *kgo.Client, names []string) ([]Topic, error) {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	there := slices.DeleteFunc(topics.Names(), func(name string) bool { return topics[name].Err != nil })
	starts, ends, configs, err := describeMore(ctx, cl, topics, there)
	if err != nil {
		return nil, err
	}
	all := []Topic{}
	for _, t := range topics.Sorted() {
		all = append(all, describeTopic(t, starts, ends, configs[t.Topic]))
	}
	addBucket(ctx, cl, all)
	return all, nil
}

// DescribePartitions is DescribeTopics without the configs and what follows from them. It needs only Describe.
func DescribePartitions(ctx context.Context, cl *kgo.Client, names []string) (all []Topic, _ error) {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	starts, ends, err := boundsOfLed(ctx, cl, topics)
	for _, t := range topics.Sorted() {
		all = append(all, describeTopic(t, starts, ends, nil))
	}
	return all, err
}

// DescribeAllowed is DescribeTopics for a caller who may lack DescribeConfigs on some topics, as applications do.
func DescribeAllowed(ctx context.Context, cl *kgo.Client, names []string) ([]Topic, error) {
	all, err := DescribeTopics(ctx, cl, names)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return all, err
	}
	if all, err = DescribePartitions(ctx, cl, names); err != nil {
		return nil, err
	}
	for i, t := range all {
		switch full, err := DescribeTopics(ctx, cl, []string{t.Name}); {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			all[i].ConfigsDenied = true
		case err != nil:
			return nil, err
		case len(full) == 1:
			all[i] = full[0]
		}
	}
	return all, nil
}

// describeMore fetches offsets and configs. A partition without a leader has no
// offsets, which is not an error here.
func describeMore(ctx context.Context, cl *kgo.Client, topics kadm.TopicDetails, names []string) (starts, ends listedOffsets, set map[string]map[string]string, err error) {
	if len(names) == 0 {
		return nil, nil, nil, nil
	}
	if starts, ends, err = boundsOfLed(ctx, cl, topics); err != nil {
		return nil, nil, nil, err
	}
	configs, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, nil, nil, err
	}
	set = map[string]map[string]string{}
	for _, c := range configs {
		set[c.Name] = map[string]string{}
		for _, entry := range c.Configs {
			if isSetOnTopic(entry.Key, entry.Source) {
				set[c.Name][entry.Key] = Deref(entry.Value)
			}
		}
	}
	return starts, ends, set, nil
}

type listedOffsets = map[Partition]fetch.Listed

// boundsOfLed lists the start and end of each partition whose leader tells them.
func boundsOfLed(ctx context.Context, cl *kgo.Client, topics kadm.TopicDetails) (starts, ends listedOffsets, _ error) {
	var led []Partition
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader >= 0 {
			led = append(led, Partition{Topic: p.Topic, Number: p.Partition})
		}
	})
	starts, _ = fetch.ListOffsets(ctx, cl, fetch.At(fetch.Earliest, led...), false)
	ends, err := fetch.ListOffsets(ctx, cl, fetch.At(fetch.Latest, led...), false)
	if len(ends) > 0 || errors.As(err, new(*kerr.Error)) { // a leader has gone meanwhile
		err = nil
	}
	return starts, ends, err
}

func describeTopic(t kadm.TopicDetail, starts, ends listedOffsets, configs map[string]string) Topic {
	d := Topic{Name: t.Topic, Internal: t.IsInternal, Partitions: []PartitionDetail{}, Configs: configs, Error: NewProblem(t.Err, "")}
	if configs == nil {
		d.Configs = map[string]string{}
	}
	if t.Err == nil {
		d.ID = FormatID(t.ID)
	}
	for _, p := range t.Partitions.Sorted() {
		d.Partitions = append(d.Partitions, PartitionDetail{
			Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: List(p.Replicas), ISR: List(p.ISR), Offline: List(p.OfflineReplicas),
			StartOffset: listed(starts, p), EndOffset: listed(ends, p), Error: NewProblem(p.Err, ""),
		})
	}
	return d
}

func listed(offsets listedOffsets, p kadm.PartitionDetail) int64 {
	if o, ok := offsets[Partition{Topic: p.Topic, Number: p.Partition}]; ok {
		return o.Offset
	}
	return -1
}

// FormatID is a topic or directory id as Kafka's tools print it.
func FormatID(id [16]byte) string {
	return base64.RawURLEncoding.EncodeToString(id[:])
}

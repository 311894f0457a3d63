package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/delay/header"
)

// DelayTarget returns the topic to which a delay topic delivers, and "" for any other.
func (t *Topic) DelayTarget() string { return t.Configs[config.DelayTarget] }

// DelaysPaused tells whether a delay topic is paused.
func (t *Topic) DelaysPaused() bool { return IsTrue(t.Configs[config.DelayPaused]) }

// Mirrored tells whether a mirror writes the topic.
func (t *Topic) Mirrored() bool { return t.Configs[config.MirrorState] != "" }

// DescribeDelays describes delay topics; without names all of them.
func DescribeDelays(ctx context.Context, cl *kgo.Client, names []string) ([]Topic, error) {
	all, err := DescribeTopics(ctx, cl, names)
	if len(names) == 0 {
		return slices.DeleteFunc(all, func(t Topic) bool { return t.DelayTarget() == "" }), err
	}
	for _, t := range all {
		if t.Error == nil && t.DelayTarget() == "" {
			return nil, fmt.Errorf("%s is not a delay topic: it has no %s, or you may not describe its configs", t.Name, config.DelayTarget)
		}
	}
	return all, err
}

// IgnoresDelay tells whether headers ask for a delay, and a topic is known not to be a delay topic.
func IgnoresDelay(ctx context.Context, cl *kgo.Client, topic string, headers []kgo.RecordHeader) bool {
	asks := func(h kgo.RecordHeader) bool {
		return slices.Contains([]string{header.DelayMs, header.DeliverAt, header.Cancel}, h.Key)
	}
	if topic == "" || !slices.ContainsFunc(headers, asks) {
		return false
	}
	values, _ := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, config.DelayTarget, "retention.ms") // a producer may lack the right
	return len(values[topic]) > 0 && values[topic][config.DelayTarget] == ""
}

// CountOffsets sums the offsets of all partitions.
func CountOffsets(offsets map[int32][]int64) (n int64) {
	for _, some := range offsets {
		n += int64(len(some))
	}
	return n
}

// SkipDelayed deletes pending records of a delay topic, given by their offsets in each partition.
// The client must use kgo.ManualPartitioner.
func SkipDelayed(ctx context.Context, cl *kgo.Client, t *Topic, offsets map[int32][]int64) error {
	const atOnce = 1000
	for partition, all := range offsets {
		for some := range slices.Chunk(all, atOnce) {
			var records []*kgo.Record
			for _, offset := range some {
				skip := kgo.RecordHeader{Key: header.Skip, Value: []byte(header.Place{TopicID: t.ID, Offset: offset}.String())}
				records = append(records, &kgo.Record{Topic: t.Name, Partition: partition, Headers: []kgo.RecordHeader{skip}})
			}
			if err := ProduceAll(ctx, cl, records); err != nil {
				return fmt.Errorf("to skip records, you need the right to write to %s and %s, and to delete records of the first of these topics: %w", t.Name, t.DelayTarget(), err)
			}
		}
	}
	return nil
}

// StartDelays ends the pause of a delay topic.
func StartDelays(ctx context.Context, cl *kgo.Client, topic string) error {
	altered, err := AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, ConfigChange{Delete: []string{config.DelayPaused}})
	for _, a := range altered {
		if a.Error != nil {
			return errors.New(a.Error.String())
		}
	}
	return err
}

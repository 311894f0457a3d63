package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/delay/header"
)

// DelayTarget returns the topic to which a delay topic delivers, and "" for any other.
func (t *Topic) DelayTarget() string { return t.Configs[config.DelayTarget] }

// DescribeDelays describes delay topics; without names all of them.
func DescribeDelays(ctx context.Context, cl *kgo.Client, names []string) ([]Topic, error) {
	all, err := DescribeTopics(ctx, cl, names)
	if len(names) == 0 {
		return slices.DeleteFunc(all, func(t Topic) bool { return t.DelayTarget() == "" }), err
	}
	for _, t := range all {
		if t.Error == nil && t.DelayTarget() == "" {
			return nil, fmt.Errorf("%s is no delay topic: it has no %s, or you may not describe its configs", t.Name, config.DelayTarget)
		}
	}
	return all, err
}

// SkipDelayed makes the records of a delay topic that were due before a time count as delivered.
// The client must use kgo.ManualPartitioner.
func SkipDelayed(ctx context.Context, cl *kgo.Client, t *Topic, beforeMs int64) error {
	var defaultMs int64
	if text, set := t.Configs[config.DelayDefault]; set {
		var err error
		if defaultMs, err = strconv.ParseInt(text, 10, 64); err != nil {
			return fmt.Errorf("%s: %w", config.DelayDefault, err)
		}
	}
	done := kgo.RecordHeader{Key: header.Done, Value: []byte(header.Before(t.ID, beforeMs, defaultMs).String())}
	var records []*kgo.Record
	for _, p := range t.Partitions {
		records = append(records, &kgo.Record{Topic: t.Name, Partition: p.Partition, Headers: []kgo.RecordHeader{done}})
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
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

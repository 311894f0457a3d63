package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/placement"
)

// DescribeBalance returns the controller's plan as the brokers last heard it, or nil.
func DescribeBalance(ctx context.Context, cl *kgo.Client) (*health.Balance, error) {
	meta, err := metadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	answers := statusRequest{}.ask(ctx, cl, brokerIDs(meta))
	if balance := answers.Sum().Balance; balance != nil {
		return balance, nil
	}
	return nil, firstFailure(answers)
}

// MeasureLoad returns c with what a plan by load needs, but for the traffic, which a client cannot see.
func MeasureLoad(ctx context.Context, cl *kgo.Client, c placement.Cluster) (placement.Cluster, error) {
	c.Brokers, c.Partitions = slices.Clone(c.Brokers), slices.Clone(c.Partitions)
	sizes, topics := map[Partition]int64{}, map[string]bool{}
	for i, b := range c.Brokers {
		if err := measureBroker(ctx, cl.Broker(int(b.ID)), &c.Brokers[i], sizes); err != nil {
			return c, fmt.Errorf("the log dirs of broker %d: %w", b.ID, err)
		}
	}
	for _, p := range c.Partitions {
		topics[p.Topic] = true
	}
	configs, err := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, slices.Sorted(maps.Keys(topics)), config.TopicBalance)
	if err != nil {
		return c, err
	}
	for i, p := range c.Partitions {
		enabled, set := configs[p.Topic][config.TopicBalance]
		c.Partitions[i].Load = placement.Load{Bytes: sizes[Partition{Topic: p.Topic, Number: p.Index}], Fixed: set && !isTrue(enabled)}
	}
	return c, nil
}

// measureBroker raises sizes to those of a broker's replicas, and sets its room. That is the least of its log dirs,
// because it may choose any.
func measureBroker(ctx context.Context, broker kmsg.Requestor, b *placement.Broker, sizes map[Partition]int64) error {
	name := strconv.Itoa(int(b.ID))
	configs, err := configValues(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{name}, config.BalanceDiskPercent)
	if err != nil {
		return err
	}
	percent, err := strconv.Atoi(strings.TrimSpace(configs[name][config.BalanceDiskPercent]))
	if err != nil { // Apache Kafka, or an earlier release
		percent = placement.DefaultDiskPercent
	}
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	var rooms []int64
	for _, d := range resp.Dirs {
		if d.ErrorCode == 0 && !d.IsCordoned {
			rooms = append(rooms, placement.Room(d.TotalBytes, d.UsableBytes, percent))
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				at := Partition{Topic: t.Topic, Number: p.Partition}
				sizes[at] = max(sizes[at], p.Size)
			}
		}
	}
	slices.Sort(rooms)
	for i, room := range rooms {
		if i == 0 {
			b.Room = room
		} else {
			b.Spare += room
		}
	}
	return ErrorForCode(resp.ErrorCode, nil)
}

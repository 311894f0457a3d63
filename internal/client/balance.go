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

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/placement"
)

// DescribeBalance returns the controller's plan as the brokers last heard it, or nil.
func DescribeBalance(ctx context.Context, cl *kgo.Client) (*health.Balance, error) {
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	answers := statusRequest{}.ask(ctx, cl, BrokerIDs(meta))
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
		broker := cl.Broker(int(b.ID))
		percent, err := diskPercent(ctx, broker, b.ID)
		if err == nil {
			err = measureBroker(ctx, broker, &c.Brokers[i], percent, sizes)
		}
		if err != nil {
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
		c.Partitions[i].Load = placement.Load{Bytes: sizes[Partition{Topic: p.Topic, Number: p.Index}], Fixed: set && !IsTrue(enabled)}
	}
	return c, nil
}

// MeasureRoom returns c with the sizes of partitions and the room of the brokers that tell it.
// A warning names the others. Each has the timeout to answer. A disk may become as full as its
// broker allows, and at least so many percent.
func MeasureRoom(ctx context.Context, cl *kgo.Client, c placement.Cluster, least int, timeout time.Duration) (placement.Cluster, Warnings) {
	c.Brokers, c.Partitions = slices.Clone(c.Brokers), slices.Clone(c.Partitions)
	sizes := map[Partition]int64{}
	var unknown []int32
	var cause error
	for i, b := range c.Brokers {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		broker := cl.Broker(int(b.ID))
		percent, _ := diskPercent(ctx, broker, b.ID) // the default is better than no limit
		err := measureBroker(ctx, broker, &c.Brokers[i], max(percent, least), sizes)
		cancel()
		if !c.Brokers[i].Measured {
			unknown, cause = append(unknown, b.ID), cmp.Or(cause, err, errNoSizes)
		}
	}
	for i, p := range c.Partitions {
		c.Partitions[i].Load.Bytes = sizes[Partition{Topic: p.Topic, Number: p.Index}]
	}
	if len(unknown) == 0 {
		return c, nil
	}
	return c, Warnings{Warning{Code: DiskFilled}.CannotTell(cause, "whether the plan fills a disk, because the log dirs of %s cannot be read", health.Nodes("broker", unknown))}
}

// errNoSizes is the answer of Apache Kafka before 3.3.
var errNoSizes = errors.New("the answer lacks the size of the disks")

// diskPercent returns how full a move may make a broker's disks. With an error it returns the default.
func diskPercent(ctx context.Context, broker kmsg.Requestor, id int32) (int, error) {
	name := strconv.Itoa(int(id))
	configs, err := configValues(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{name}, config.BalanceDiskPercent)
	percent, _ := strconv.Atoi(strings.TrimSpace(configs[name][config.BalanceDiskPercent])) // Apache Kafka has none
	return cmp.Or(percent, placement.DefaultDiskPercent), err
}

// measureBroker raises sizes to those of a broker's replicas, and sets its room.
func measureBroker(ctx context.Context, broker kmsg.Requestor, b *placement.Broker, percent int, sizes map[Partition]int64) error {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, d := range resp.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				at := Partition{Topic: t.Topic, Number: p.Partition}
				sizes[at] = max(sizes[at], p.Size)
			}
		}
	}
	setRoom(b, resp.Dirs, percent)
	return ErrorForCode(resp.ErrorCode, nil)
}

// setRoom takes for Room the least of the log dirs, because the broker may choose any.
// The dirs of a cordoned broker count, because it gets replicas only when its cordon ends.
func setRoom(b *placement.Broker, dirs []kmsg.DescribeLogDirsResponseDir, percent int) {
	var rooms []int64
	b.Measured = len(dirs) > 0
	for _, d := range dirs {
		if d.ErrorCode == 0 && (!d.IsCordoned || b.Cordoned) {
			rooms = append(rooms, placement.Room(d.TotalBytes, d.UsableBytes, percent))
			b.Measured = b.Measured && d.TotalBytes > 0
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
}

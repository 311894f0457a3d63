package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client/display"
	"ottla/internal/placement"
)

// The configs of a replication throttle (KIP-73), for the sender and the receiver.
var (
	throttledReplicas = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
	throttledRates    = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"}
)

type configChange = kmsg.IncrementalAlterConfigsRequestResource

// configChangeOf sets keys to values, or deletes them if there are no values.
func configChangeOf(kind kmsg.ConfigResourceType, name string, keys []string, values ...string) configChange {
	change := configChange{ResourceType: kind, ResourceName: name}
	for i, key := range keys {
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
		if len(values) > 0 {
			config.Op, config.Value = kmsg.IncrementalAlterConfigOpSet, &values[i]
		}
		change.Configs = append(change.Configs, config)
	}
	return change
}

func (m *mover) setThrottle(ctx context.Context, moves []placement.Move) error {
	if m.throttle == 0 {
		return nil
	}
	var changes []configChange
	for topic, t := range placement.Throttles(moves) {
		changes = append(changes, configChangeOf(kmsg.ConfigResourceTypeTopic, topic, throttledReplicas, t.Senders, t.Receivers))
	}
	rate := strconv.FormatInt(int64(m.throttle), 10)
	return m.alterThrottle(ctx, changes, rate, rate)
}

func (m *mover) clearThrottle(ctx context.Context, topics []string) error {
	var changes []configChange
	for _, topic := range topics {
		changes = append(changes, configChangeOf(kmsg.ConfigResourceTypeTopic, topic, throttledReplicas))
	}
	return m.alterThrottle(ctx, changes)
}

// alterThrottle changes topics, if there are any, and the rates of all online brokers.
func (m *mover) alterThrottle(ctx context.Context, changes []configChange, rates ...string) error {
	if len(changes) == 0 {
		return nil
	}
	c, err := readPlacement(ctx, m.client)
	if err != nil {
		return err
	}
	for _, b := range c.Brokers {
		changes = append(changes, configChangeOf(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.ID)), throttledRates, rates...))
	}
	if err := m.alterConfigs(ctx, changes...); err != nil {
		return fmt.Errorf("changing the throttle: %w", err)
	}
	return nil
}

// alterConfigs ignores topics that were deleted meanwhile.
func (m *mover) alterConfigs(ctx context.Context, changes ...configChange) error {
	for some := range slices.Chunk(changes, movesPerRequest) {
		response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: some}).RequestWith(ctx, m.client)
		if err != nil {
			return err
		}
		for _, r := range response.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return fmt.Errorf("%v %s: %w", r.ResourceType, r.ResourceName, err)
			}
		}
	}
	return nil
}

// throttledTopics finds the throttles of earlier commands, whose moves may be over.
func (m *mover) throttledTopics(ctx context.Context) (throttled []string, err error) {
	topics, err := m.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(topics.Names(), movesPerRequest) {
		described, err := m.admin.DescribeTopicConfigs(ctx, some...)
		if err != nil {
			return nil, err
		}
		for _, topic := range described {
			if slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool { return slices.Contains(throttledReplicas, c.Key) && c.MaybeValue() != "" }) {
				throttled = append(throttled, topic.Name)
			}
		}
	}
	return throttled, nil
}

// byteCount is a size, or a rate per second.
type byteCount int64

func (b byteCount) String() string {
	if b == 0 {
		return "0" // --help then shows no default
	}
	return display.Size(int64(b))
}

func (b *byteCount) Set(text string) error {
	n, err := parseSize(inCommonUnits(text))
	if err != nil || n <= 0 {
		return errors.New("must be a size of at least 1 byte, such as 500KiB or 50MiB")
	}
	*b = byteCount(n)
	return nil
}

func (b *byteCount) Type() string { return "bytes" }

// takes is the time for b bytes at a rate, rounded up to seconds.
func (b byteCount) takes(rate byteCount) time.Duration {
	return time.Duration(min(math.Ceil(float64(b)/float64(rate)), math.MaxInt32)) * time.Second
}

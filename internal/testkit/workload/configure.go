package workload

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Configurer is the kind of client that changes configs, also wrongly. It gives the cluster
	// a default retention of a day before any topic exists.
	Configurer = "configurer"
	// AgingTopic has a retention of a few seconds from time to time.
	AgingTopic = "aging"
)

// mistakes are refused, or stored and ignored. None gives up a record.
var mistakes = [][2]string{
	{"cordoned.log.dirs", "/typo"},
	{"cordoned.log.dirs", "*,/data"},
	{"log.retention.ms", "0"},
	{"log.retention.ms", "1 week"},
	{"log.retention.hours", "1"},
	{"log.retention.mss", "-1"},
	{"log.cleanup.policy", "compcat"},
	{"max.connections.per.ip.overrides", "nobody"},
}

func (c *client) prepareConfigurer(ctx context.Context) error {
	if !slices.Contains(c.options.Clients, Configurer) {
		return nil
	}
	if err := alter(ctx, c.kafka, kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", new("86400000")); err != nil {
		return err
	}
	_, err := c.admin().CreateTopic(ctx, 1, -1, map[string]*string{"segment.ms": new("1000")}, AgingTopic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

func (c *client) configure(ctx context.Context) error {
	return c.repeat(ctx, 1, func(ctx context.Context) error {
		switch n := c.rand.IntN(50); {
		case n == 0:
			return alter(ctx, c.kafka, kmsg.ConfigResourceTypeTopic, AgingTopic, "retention.ms", new("8000"))
		case n == 1:
			return alter(ctx, c.kafka, kmsg.ConfigResourceTypeTopic, AgingTopic, "retention.ms", nil)
		case n < 20:
			c.makeMistake(ctx)
			return nil
		}
		return c.write(ctx, &kgo.Record{Topic: AgingTopic})
	}, kgo.DisableIdempotentWrite())
}

// changeDurability sets and deletes the durability of Topic.
func (c *client) changeDurability(ctx context.Context) error {
	modes := []*string{new("fsync"), new("page-cache"), nil}
	return c.repeat(ctx, 5, func(ctx context.Context) error {
		return alter(ctx, c.kafka, kmsg.ConfigResourceTypeTopic, Topic, "ottla.durability", modes[c.rand.IntN(len(modes))])
	})
}

// makeMistake asks any broker, so that a change also gets past a broker that is down.
func (c *client) makeMistake(ctx context.Context) {
	anyBroker := func() int { return int(c.options.Brokers[c.rand.IntN(len(c.options.Brokers))]) }
	mistake := mistakes[c.rand.IntN(len(mistakes))]
	resource, value := strconv.Itoa(anyBroker()), &mistake[1]
	switch c.rand.IntN(5) {
	case 0:
		resource = ""
	case 1:
		value = nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/4)
	defer cancel()
	_ = alter(ctx, c.kafka.Broker(anyBroker()), kmsg.ConfigResourceTypeBroker, resource, mistake[0], value) // most are refused
}

// alter sets a config, or deletes it if value is nil.
func alter(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, resource, name string, value *string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

package api

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/share"
	"ottla/internal/txn"
)

// The types of coordinators, as FindCoordinator numbers them.
const (
	coordinatesGroups       int8 = 0
	coordinatesTransactions int8 = 1
	coordinatesShares       int8 = 2
)

// coordinatorType is a type of coordinator and its internal topic.
type coordinatorType struct {
	topic string
	// shape returns partitions, replicas and segment size of the topic.
	shape   func(*config.Broker) config.InternalTopic
	configs [][2]string
	// refuse tells why a key has no coordinator in a version of FindCoordinator. It may be nil.
	refuse func(version int16, key string) protocol.Code
}

// coordinatorTypes lists the types by number.
var coordinatorTypes = [...]coordinatorType{
	coordinatesGroups: {
		topic:   group.Topic,
		shape:   func(c *config.Broker) config.InternalTopic { return c.Offsets },
		configs: [][2]string{{"cleanup.policy", "compact"}, {"compression.type", "producer"}},
	},
	coordinatesTransactions: {
		topic:   txn.Topic,
		shape:   func(c *config.Broker) config.InternalTopic { return c.Txn },
		configs: [][2]string{{"cleanup.policy", "compact"}, {"compression.type", "uncompressed"}, {"unclean.leader.election.enable", "false"}},
	},
	coordinatesShares: {
		topic:   share.Topic,
		shape:   func(c *config.Broker) config.InternalTopic { return c.Share },
		configs: [][2]string{{"cleanup.policy", "delete"}, {"compression.type", "producer"}, {"retention.ms", "-1"}},
		refuse:  refuseShareKey,
	},
}

// catalogType is the catalog of the bucket, which clients do not look for.
var catalogType = coordinatorType{
	topic: config.TierTopic,
	shape: func(c *config.Broker) config.InternalTopic {
		shape := c.Offsets
		shape.Partitions, shape.SegmentBytes = 1, config.TierSegmentBytes
		return shape
	},
	configs: config.TierTopicConfigs(),
}

// kafkaReplicas is Kafka's default replication factor of these topics.
const kafkaReplicas = 3

// CreateInternalTopic creates the internal topic of that name unless it exists. It reports no
// failure: the caller finds no coordinator and tries again.
func (h *Handler) CreateInternalTopic(ctx context.Context, name string) {
	if h.Controller.Image().TopicByName(name) != nil {
		return
	}
	for _, kind := range append(coordinatorTypes[:], catalogType) {
		if kind.topic == name {
			shape := kind.shape(h.Config())
			switch grows := h.kafkaController() == nil; {
			case !grows && !shape.FactorSet:
				shape.ReplicationFactor, shape.FactorSet = kafkaReplicas, true
			case grows && name == config.TierTopic && shape.ReplicationFactor < kafkaReplicas:
				shape.FactorSet = false // a low factor was chosen for offsets, not for the records in the bucket
			}
			_ = h.CreateReplicated(ctx, kind.newTopic(shape), shape) // it logs the error
		}
	}
}

func (k *coordinatorType) newTopic(shape config.InternalTopic) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: k.topic, NumPartitions: shape.Partitions}
	set := func(name, value string) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	for _, c := range k.configs {
		set(c[0], c[1])
	}
	set("segment.bytes", strconv.Itoa(int(shape.SegmentBytes)))
	return t
}

// CreateReplicated creates an internal topic with the replication of shape. A configured
// factor is never lowered (KIP-115). It is no error if the topic exists.
func (h *Handler) CreateReplicated(ctx context.Context, t kmsg.CreateTopicsRequestTopic, shape config.InternalTopic) error {
	controller.SizeInternalTopic(&t, shape, h.Controller.Image(), h.Config())
	create := func() protocol.Code {
		req := &kmsg.CreateTopicsRequest{
			Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: int32(h.Config().Network.RequestTimeout.Milliseconds()),
		}
		if resp := h.CreateTopics(ctx, req); len(resp.Topics) > 0 {
			return protocol.Code(resp.Topics[0].ErrorCode)
		}
		return protocol.UnknownServerError
	}
	code := create()
	if code == protocol.InvalidConfig { // the controller of Kafka or of an older release knows no targets
		t.Configs = slices.DeleteFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
			return c.Name == config.TargetReplicas || c.Name == config.TargetMinISR
		})
		code = create()
	}
	var err error = code
	switch {
	case code == protocol.None || code == protocol.TopicAlreadyExists:
		return nil
	case code == protocol.InvalidReplicationFactor && shape.FactorSet:
		err = protocol.Errorf(code, "%s waits for %d brokers: start them, or lower %s", t.Topic, t.ReplicationFactor, shape.FactorKey)
	case code == protocol.InvalidReplicationFactor: // no broker is unfenced yet
		return protocol.Errorf(protocol.LeaderNotAvailable, "%s waits for a running broker", t.Topic)
	}
	if ctx.Err() == nil {
		h.Log.Warn("an internal topic cannot be created yet", "topic", t.Topic, "reason", err)
	}
	return err
}

package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/protocol"
)

// The types of coordinators, as FindCoordinator numbers them.
const (
	coordinatesGroups       int8 = 0
	coordinatesTransactions int8 = 1
	coordinatesShares       int8 = 2
)

// coordinatorTopics lists the internal topics by the type of their coordinator.
var coordinatorTopics = [...]string{
	coordinatesGroups:       config.OffsetsTopic,
	coordinatesTransactions: config.TransactionsTopic,
	coordinatesShares:       config.ShareTopic,
}

// kafkaReplicas is Kafka's default replication factor of these topics.
const kafkaReplicas = 3

// CreateInternalTopic creates the internal topic of that name unless it exists. It reports no
// failure: the caller finds no coordinator and tries again.
func (h *Handler) CreateInternalTopic(ctx context.Context, name string) {
	internal := config.Internal(name)
	if internal.Shape == nil || h.Controller.Image().TopicByName(name) != nil {
		return
	}
	shape := internal.Shape(h.Config())
	switch grows := h.kafkaController() == nil; {
	case !grows && !shape.FactorSet:
		shape.ReplicationFactor, shape.FactorSet = kafkaReplicas, true
	case grows && internal.Durable && shape.ReplicationFactor < kafkaReplicas:
		shape.FactorSet = false // a low factor was chosen for offsets, not for this topic
	}
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: shape.Partitions}
	for _, c := range internal.ConfigsOf(shape) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c[0], Value: &c[1]})
	}
	_ = h.CreateReplicated(ctx, t, shape) // it logs the error
}

// CreateReplicated creates an internal topic with the replication of shape. A configured
// factor is never lowered (KIP-115). It is no error if the topic exists.
func (h *Handler) CreateReplicated(ctx context.Context, t kmsg.CreateTopicsRequestTopic, shape config.TopicShape) error {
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
		err = protocol.Errorf(code, "%s needs a replication factor of %d, and too few brokers are running. Start more, or lower %s", t.Topic, t.ReplicationFactor, shape.FactorKey)
	case code == protocol.InvalidReplicationFactor: // no broker is unfenced yet
		return protocol.Errorf(protocol.LeaderNotAvailable, "%s waits for a running broker", t.Topic)
	}
	if ctx.Err() == nil {
		h.Log.Warn("an internal topic cannot be created yet", "topic", t.Topic, "reason", err)
	}
	return err
}

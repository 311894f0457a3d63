package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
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
	refused := refusedTopic{topic: t, shape: shape}
	refused.topic.Configs = slices.Clone(t.Configs)
	controller.SizeInternalTopic(&t, shape, h.Controller.Image(), h.Config())
	var reason *string
	create := func() protocol.Code {
		req := &kmsg.CreateTopicsRequest{
			Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: int32(h.Config().Network.RequestTimeout.Milliseconds()),
		}
		if resp := h.CreateTopics(ctx, req); len(resp.Topics) > 0 {
			reason = resp.Topics[0].ErrorMessage
			return protocol.Code(resp.Topics[0].ErrorCode)
		}
		return protocol.UnknownServerError
	}
	code := create()
	if code == protocol.InvalidConfig { // the controller of Kafka knows no targets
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
	if ctx.Err() != nil {
		return err
	}
	refused.reason = strings.TrimPrefix(err.Error(), code.Error()+": ")
	if reason != nil && code != protocol.InvalidReplicationFactor {
		refused.reason = *reason
	}
	if kerr.IsRetriable(kerr.ErrorForCode(int16(code))) || h.refusedTopics.note(refused) {
		h.Log.Warn("an internal topic cannot be created yet", "topic", t.Topic, "reason", refused.reason)
	}
	return err
}

// refusedTopics are the internal topics that were needed, and that the controller has refused for
// a reason that does not pass by itself.
type refusedTopics struct {
	mu     sync.Mutex
	byName map[string]refusedTopic
}

type refusedTopic struct {
	topic  kmsg.CreateTopicsRequestTopic
	shape  config.TopicShape
	reason string
}

// note tells whether the reason is new.
func (r *refusedTopics) note(t refusedTopic) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byName == nil {
		r.byName = map[string]refusedTopic{}
	}
	before := r.byName[t.topic.Topic]
	r.byName[t.topic.Topic] = t
	return before.reason != t.reason
}

// missing forgets the topics that exist by now, and returns the others in the order of their names.
func (r *refusedTopics) missing(img *metadata.Image) []refusedTopic {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byName, func(name string, _ refusedTopic) bool { return img.TopicByName(name) != nil })
	return slices.SortedFunc(maps.Values(r.byName), func(a, b refusedTopic) int { return cmp.Compare(a.topic.Topic, b.topic.Topic) })
}

// RetryInternalTopics asks for the refused topics again, so that their finding ends with its cause
// also when the client has given up.
func (h *Handler) RetryInternalTopics(ctx context.Context) {
	for _, r := range h.refusedTopics.missing(h.Controller.Image()) {
		r.topic.Configs = slices.Clone(r.topic.Configs)
		_ = h.CreateReplicated(ctx, r.topic, r.shape) // it notes the error
	}
}

// InternalTopicFindings names the internal topics that this broker cannot create. A wrong size of
// segments shows before the first client needs the topic.
func (h *Handler) InternalTopicFindings() (findings []health.Finding) {
	img, reasons := h.Controller.Image(), map[string]string{}
	for _, r := range h.refusedTopics.missing(img) {
		reasons[r.topic.Topic] = r.reason
	}
	for _, t := range config.InternalTopics {
		if t.Shape == nil || img.TopicByName(t.Name) != nil {
			continue
		}
		shape := t.Shape(h.Config())
		if err := config.ValidateTopicConfig("segment.bytes", strconv.Itoa(int(shape.SegmentBytes))); err != nil {
			reasons[t.Name] = fmt.Sprintf("%s is too small (%v)", shape.SegmentKey, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		findings = append(findings, health.Finding{
			Code: health.InternalTopicRefused, Node: new(h.Static.NodeID), RefusesWrites: true, Detail: reasons[name],
			Message: fmt.Sprintf("broker %d cannot create the internal topic %s, so whatever needs it fails", h.Static.NodeID, name),
			Remedy:  "if a setting of the broker is the cause, correct it and restart the broker",
		})
	}
	return findings
}

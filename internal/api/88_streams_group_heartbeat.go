package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/group"
	"ottla/internal/group/streams"
	"ottla/internal/protocol"
)

// streamsGroupHeartbeat answers StreamsGroupHeartbeat, versions 0–1 (KIP-1071). The
// group coordinator decides. The internal topics that it misses are created before
// the response leaves, so the next heartbeat finds them.
func (h *Handler) streamsGroupHeartbeat(ctx context.Context, r *Request, req *kmsg.StreamsGroupHeartbeatRequest) (kmsg.Response, error) {
	if why := forbiddenTopics(req.Topology); why != "" {
		return group.RefuseStreams(protocol.StreamsInvalidTopology, &why).StreamsGroupHeartbeatResponse, nil
	}
	reply := h.Groups.StreamsGroupHeartbeat(ctx, client(r), req)
	for i := range reply.Status {
		if status := &reply.Status[i]; status.StatusCode == streams.MissingInternalTopics && len(reply.Missing) > 0 {
			status.StatusDetail += h.createStreamsTopics(ctx, r, reply.Missing)
		}
	}
	return reply.StreamsGroupHeartbeatResponse, nil
}

// forbiddenTopics names the topics that a topology must not use; "" if there are
// none.
func forbiddenTopics(topology *kmsg.StreamsGroupHeartbeatRequestTopology) string {
	if topology == nil {
		return ""
	}
	var internal, invalid []string
	for _, name := range streams.TopologyOf(topology).Topics() {
		if isInternalTopic(name) {
			internal = append(internal, name)
		} else if len(invalid) < topicsNamed && controller.ValidTopicName(name) != nil {
			invalid = append(invalid, fmt.Sprintf("%.300s", name))
		}
	}
	switch {
	case internal != nil:
		return "Use of Kafka internal topics " + strings.Join(internal, ",") + " in a Kafka Streams topology is prohibited."
	case invalid != nil:
		return "Topic names " + strings.Join(invalid, ",") + " are not valid topic names."
	}
	return ""
}

// topicsNamed is the number of topics that one message names.
const topicsNamed = 3

// partitionsAtOnce keeps the records of one creation within a batch of the controller.
const partitionsAtOnce = 5000

// configsWithRights need more rights than Create on the topic, which only CreateTopics checks: they give
// access to other topics.
var configsWithRights = []string{config.RestoreFrom, config.DelayTarget, config.RunAs}

// createStreamsTopics creates internal topics with the client's rights. It returns
// what failed, as an addition to the status.
func (h *Handler) createStreamsTopics(ctx context.Context, r *Request, topics []kmsg.TopicInfo) string {
	if i := slices.IndexFunc(topics, func(t kmsg.TopicInfo) bool { return !h.mayCreate(r, t.Topic) }); i >= 0 {
		return "; Unauthorized to CREATE on topics " + topics[i].Topic + "."
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 3000} // well below a session timeout
	partitions := 0
	for _, t := range topics {
		if partitions += int(t.NumPartitions) + len(t.Configs); partitions > partitionsAtOnce && req.Topics != nil || !h.mayMutate(r, int(t.NumPartitions)) {
			break // a later heartbeat creates the rest
		}
		create := kmsg.CreateTopicsRequestTopic{Topic: t.Topic, NumPartitions: t.NumPartitions, ReplicationFactor: cmp.Or(t.ReplicationFactor, -1)}
		for _, c := range t.Configs {
			if slices.Contains(configsWithRights, c.Key) {
				return fmt.Sprintf("; Creation failed: %s (A topology cannot set %s. Create the topic first.).", t.Topic, c.Key)
			}
			create.Configs = append(create.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
		}
		req.Topics = append(req.Topics, create)
	}
	var failures []string
	for _, t := range h.CreateTopicsFor(ctx, r.caller(), req).Topics {
		if c := protocol.Code(t.ErrorCode); c != protocol.None && c != protocol.TopicAlreadyExists && len(failures) < topicsNamed {
			failures = append(failures, fmt.Sprintf("%s (%.500s)", t.Topic, *cmp.Or(t.ErrorMessage, new(c.Message()))))
		}
	}
	if failures == nil {
		return ""
	}
	return "; Creation failed: " + strings.Join(failures, ", ") + "."
}

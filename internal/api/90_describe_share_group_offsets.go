package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/share/state"
)

// describeShareGroupOffsets answers DescribeShareGroupOffsets, versions 0–1.
// It tells the start offsets and lags of share groups, or their records in flight
// (protocol.InFlightTag).
func (h *Handler) describeShareGroupOffsets(ctx context.Context, r *Request, req *kmsg.DescribeShareGroupOffsetsRequest) (kmsg.Response, error) {
	if !protocol.AsksInFlight(r.Body) {
		return h.Groups.DescribeShareGroupOffsets(ctx, r.Meter, req, protocol.AsksFinished(r.Body)), nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.Config().ShareGroups.WriteTimeout)
	defer cancel()
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for _, g := range req.Groups {
		answer := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
		for _, t := range g.Topics {
			if err := r.Meter.Charge((1 + len(t.Partitions)) * (sharePartitionBytes + len(g.GroupID))); err != nil {
				return nil, err
			}
			answer.Topics = append(answer.Topics, h.inFlight(ctx, r, g.GroupID, t))
		}
		resp.Groups = append(resp.Groups, answer)
	}
	return resp, nil
}

// inFlight describes the records in flight of one topic. It stops when the meter of r fails.
func (h *Handler) inFlight(ctx context.Context, r *Request, group string, asked kmsg.DescribeShareGroupOffsetsRequestGroupTopic) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: asked.Topic}
	if t := h.Controller.Image().TopicByName(asked.Topic); t != nil {
		topic.TopicID = t.ID
	}
	for _, id := range asked.Partitions {
		list, order, err := h.Shares.InFlight(ctx, state.NewKey(group, topic.TopicID, id))
		if r.Meter.Charge(len(list)*4*meter.Size[protocol.InFlight]()) != nil {
			break
		}
		p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: id, StartOffset: state.Unset, Lag: state.Unset}
		r.noteCause(err)
		p.ErrorCode, p.ErrorMessage = shareError(err)
		protocol.SetInFlight(&p.UnknownTags, list)
		if order != nil {
			text, _ := json.Marshal(order) // it has only numbers and strings
			p.UnknownTags.Set(protocol.KeyOrderTag, text)
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}

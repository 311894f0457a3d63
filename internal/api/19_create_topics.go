package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// createTopics passes CreateTopics, versions 2–7, to the controller.
//
// Create on the cluster or the topic.
func (h *Handler) createTopics(ctx context.Context, r *Request, req *kmsg.CreateTopicsRequest) (kmsg.Response, error) {
	isCatalog := func(t kmsg.CreateTopicsRequestTopic) bool { return t.Topic == metadata.TierTopic }
	if fromNode := r.Session.Controller && !r.forwarded; fromNode || !slices.ContainsFunc(req.Topics, isCatalog) {
		return mutate(ctx, h, r, req, h.Controller.CreateTopics), nil
	}
	req.Topics = slices.DeleteFunc(req.Topics, isCatalog)
	return mutate(ctx, h, r, req, func(ctx context.Context, req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
		resp, refused := h.Controller.CreateTopics(ctx, req), kmsg.NewCreateTopicsResponseTopic()
		refused.Topic, refused.ErrorCode = metadata.TierTopic, int16(protocol.InvalidRequest)
		refused.ErrorMessage = new("Creation of internal topic " + metadata.TierTopic + " is prohibited.")
		resp.Topics = append(resp.Topics, refused)
		return resp
	}), nil
}

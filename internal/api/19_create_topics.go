package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/protocol"
)

// createTopics passes CreateTopics, versions 2–7, to the controller.
//
// Create on the cluster or the topic.
func (h *Handler) createTopics(ctx context.Context, r *Request, req *kmsg.CreateTopicsRequest) (kmsg.Response, error) {
	ctx = h.withSender(ctx, r)
	if user, ok := h.createdFor(r, req); ok {
		ctx = h.withCaller(ctx, user, user.Principal)
	}
	isProtected := func(t kmsg.CreateTopicsRequestTopic) bool { return config.Internal(t.Topic).Protected }
	if fromNode := r.Session.Controller && !r.forwarded; fromNode || !slices.ContainsFunc(req.Topics, isProtected) {
		return mutate(ctx, h, r, req, h.Controller.CreateTopics), nil
	}
	refusals := refuseProtected(req.Topics)
	req.Topics = slices.DeleteFunc(req.Topics, isProtected)
	return mutate(ctx, h, r, req, func(ctx context.Context, req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
		resp := h.Controller.CreateTopics(ctx, req)
		resp.Topics = append(resp.Topics, refusals...)
		return resp
	}), nil
}

// userTag is Ottla's tagged field of a node's CreateTopics: the text of the acl.Caller for whom it asks.
const userTag = 10_000

// CreateTopicsFor is CreateTopics for a user whose rights this broker has checked. The user's quota of
// partitions applies. Without a principal, the topics are the node's own.
func (h *Handler) CreateTopicsFor(ctx context.Context, user acl.Caller, req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	if user.Principal != "" {
		ctx = h.withCaller(ctx, user, user.Principal)
		req.UnknownTags.Set(userTag, []byte(user.Text()))
	}
	return h.CreateTopics(ctx, req)
}

// createdFor reads userTag, which protocol.Decode has dropped from req. A node sends no other tagged
// field, so it begins at the last byte of the request without it.
func (h *Handler) createdFor(r *Request, req *kmsg.CreateTopicsRequest) (user acl.Caller, ok bool) {
	if !h.fromNode(r) {
		return user, false
	}
	tags := kbin.Reader{Src: r.Body}
	tags.Span(len(req.AppendTo(nil)) - 1)
	if tags.Uvarint() != 1 || tags.Uvarint() != userTag {
		return user, false
	}
	user, err := acl.ParseCaller(string(tags.Span(int(tags.Uvarint()))))
	return user, err == nil
}

// refuseProtected answers once for each protected topic among those asked for.
func refuseProtected(asked []kmsg.CreateTopicsRequestTopic) (refusals []kmsg.CreateTopicsResponseTopic) {
	for _, internal := range config.InternalTopics {
		if internal.Protected && slices.ContainsFunc(asked, func(t kmsg.CreateTopicsRequestTopic) bool { return t.Topic == internal.Name }) {
			refused := kmsg.NewCreateTopicsResponseTopic()
			refused.Topic, refused.ErrorCode = internal.Name, int16(protocol.InvalidRequest)
			refused.ErrorMessage = new("Creation of internal topic " + internal.Name + " is prohibited.")
			refusals = append(refusals, refused)
		}
	}
	return refusals
}

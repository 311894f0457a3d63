package api

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/mirror/link"
)

// mirrorCommand carries out a command of 'ottla mirror'. Its sender has Alter on the cluster.
func (h *Handler) mirrorCommand(ctx context.Context, r *Request, text []byte) *link.Result {
	var command link.Command
	if json.Unmarshal(text, &command) != nil { // the error may quote a secret
		return &link.Result{Error: fmt.Sprintf("broker %d cannot read the command: use the same release for both", h.Static.NodeID)}
	}
	if !r.park(len(text)) {
		return &link.Result{Error: fmt.Sprintf("too many requests wait on broker %d", h.Static.NodeID)}
	}
	result, err := h.MirrorCommand(ctx, &command)
	if err != nil {
		return &link.Result{Error: err.Error()}
	}
	return result
}

// offerCut answers with the topics and groups that its sender may describe.
func (h *Handler) offerCut(ctx context.Context, r *Request, text []byte) link.CutResponse {
	var request link.CutRequest
	if json.Unmarshal(text, &request) != nil {
		return link.CutResponse{Error: fmt.Sprintf("broker %d cannot read the request", h.Static.NodeID)}
	}
	if !r.park(len(text)) {
		return link.CutResponse{Error: fmt.Sprintf("too many requests wait on broker %d", h.Static.NodeID)}
	}
	describes := func(t acl.ResourceType) func(string) bool {
		return func(name string) bool { return h.probes(r, acl.Describe, t, name) }
	}
	cut, err := h.OfferCut(ctx, &request, link.Rights{Topic: describes(acl.Topic), Group: describes(acl.Group)})
	if err != nil {
		return link.CutResponse{Error: err.Error()}
	}
	return link.CutResponse{Cut: cut}
}

func setJSONTag(r *Request, tags *kmsg.Tags, tag uint32, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	tags.Set(tag, text)
	return r.Meter.Charge(len(text))
}

package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// listGroups passes ListGroups, versions 0–6, to the group coordinator, which lists
// its own groups.
//
// Describe on the cluster, or on the groups.
func (h *Handler) listGroups(ctx context.Context, r *Request, req *kmsg.ListGroupsRequest) (kmsg.Response, error) {
	if req.IsFlexible() { // an older request has no body
		if _, asked := r.privateTag(req, protocol.ActiveTag); asked {
			req.UnknownTags.Set(protocol.ActiveTag, nil)
		}
	}
	return h.Groups.ListGroups(ctx, r.Meter, req), nil
}

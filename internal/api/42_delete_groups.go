package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deleteGroups passes DeleteGroups, versions 0–3, to the group coordinator.
//
// Delete on the groups.
func (h *Handler) deleteGroups(ctx context.Context, r *Request, req *kmsg.DeleteGroupsRequest) (kmsg.Response, error) {
	return h.Groups.DeleteGroups(ctx, r.Meter, req), nil
}

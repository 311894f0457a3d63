package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// syncGroup passes SyncGroup, versions 0–5, to the group coordinator, which responds
// when the leader has sent the assignment. If waiting requests use too much memory, it
// returns REBALANCE_IN_PROGRESS, so the member joins again.
//
// Read on the group.
func (h *Handler) syncGroup(ctx context.Context, r *Request, req *kmsg.SyncGroupRequest) (kmsg.Response, error) {
	if !r.park(waitingRequest + len(r.Body) + len(req.GroupAssignment)*meter.Size[kmsg.SyncGroupRequestGroupAssignment]()) {
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode = int16(protocol.RebalanceInProgress)
		return resp, nil
	}
	return h.Groups.SyncGroup(ctx, req), nil
}

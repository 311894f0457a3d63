package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// descriptionNotStored is the status of a topology's description in Kafka without a plugin.
const descriptionNotStored = 1

// streamsGroupDescribe answers StreamsGroupDescribe, versions 0–1: the group
// coordinator does.
//
// Describe on the groups.
func (h *Handler) streamsGroupDescribe(ctx context.Context, r *Request, req *kmsg.StreamsGroupDescribeRequest) (kmsg.Response, error) {
	resp := h.Groups.StreamsGroupDescribe(ctx, r.Meter, req)
	for i := range resp.Groups {
		g := &resp.Groups[i]
		g.AuthorizedOperations = noOperations
		if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = groupOperations
		}
		if req.IncludeTopologyDescription && g.ErrorCode == 0 {
			g.TopologyDescriptionStatus = descriptionNotStored
		}
	}
	return resp, nil
}

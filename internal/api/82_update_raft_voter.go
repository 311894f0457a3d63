package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// updateRaftVoter answers UpdateRaftVoter, version 0 (KIP-853): a voter has new
// endpoints.
//
// ClusterAction on the cluster.
func (h *Handler) updateRaftVoter(ctx context.Context, r *Request, req *kmsg.UpdateRaftVoterRequest) (kmsg.Response, error) {
	endpoints := make([]metadata.VoterEndpoint, len(req.Listeners))
	for i, l := range req.Listeners {
		endpoints[i] = metadata.VoterEndpoint{Name: l.Name, Host: l.Host, Port: l.Port}
	}
	status := h.Quorum()
	key, err := h.voterKey("Update", req.ClusterID, req.VoterID, req.VoterDirectoryID)
	switch {
	case err != nil:
	case req.CurrentLeaderEpoch < status.LeaderEpoch:
		err = protocol.FencedLeaderEpoch
	case req.CurrentLeaderEpoch > status.LeaderEpoch:
		err = protocol.UnknownLeaderEpoch
	default:
		err = h.Transport.UpdateVoter(ctx, key, endpoints)
	}
	resp := kmsg.NewPtrUpdateRaftVoterResponse()
	resp.ErrorCode, resp.CurrentLeader.LeaderID, resp.CurrentLeader.LeaderEpoch = r.errorCode(err), status.LeaderID, status.LeaderEpoch
	return resp, nil //nolint:nilerr // the error is in the response
}

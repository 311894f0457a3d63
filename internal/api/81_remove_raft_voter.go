package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// removeRaftVoter answers RemoveRaftVoter, version 0 (KIP-853).
//
// Alter on the cluster.
func (h *Handler) removeRaftVoter(ctx context.Context, r *Request, req *kmsg.RemoveRaftVoterRequest) (kmsg.Response, error) {
	key, err := h.voterKey("Remove", req.ClusterID, req.VoterID, req.VoterDirectoryID)
	if err == nil {
		err = h.Transport.RemoveVoter(ctx, key)
	}
	return &kmsg.RemoveRaftVoterResponse{ErrorCode: r.errorCode(err), ErrorMessage: message(err)}, nil
}

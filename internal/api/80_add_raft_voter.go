package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// addRaftVoter answers AddRaftVoter, versions 0–1 (KIP-853). It always answers
// after the commit.
//
// Alter on the cluster.
func (h *Handler) addRaftVoter(ctx context.Context, r *Request, req *kmsg.AddRaftVoterRequest) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(req.TimeoutMillis)*time.Millisecond)
	defer cancel()
	endpoints := make([]metadata.VoterEndpoint, len(req.Listeners))
	for i, l := range req.Listeners {
		endpoints[i] = metadata.VoterEndpoint{Name: l.Name, Host: l.Host, Port: l.Port}
	}
	key, err := h.voterKey("Add", req.ClusterID, req.VoterID, req.VoterDirectoryID)
	if err == nil {
		err = h.Transport.AddVoter(ctx, key, endpoints)
	}
	return &kmsg.AddRaftVoterResponse{ErrorCode: r.errorCode(err), ErrorMessage: message(err)}, nil
}

// voterKey checks the fields that all requests about a voter have.
func (h *Handler) voterKey(verb string, clusterID *string, id int32, dir metadata.UUID) (key raft.ReplicaKey, err error) {
	switch {
	case clusterID != nil && *clusterID != h.ClusterID:
		err = protocol.Errorf(protocol.InconsistentClusterID, "The id of this cluster is %s.", h.ClusterID)
	case id < 0 || dir == metadata.UUID{}:
		err = protocol.Errorf(protocol.InvalidRequest, "%s voter request didn't include a valid voter", verb)
	}
	return raft.ReplicaKey{NodeID: id, DirectoryID: dir}, err
}

package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
)

// client identifies the sender of a request for the group coordinator.
func client(r *Request) group.Client {
	s := r.Session
	return group.Client{ID: r.Header.ClientID, Host: s.ClientHost(), Port: s.Peer.Port(), User: r.Principal, Software: s.sender.Software}
}

// offsetCommit passes OffsetCommit, versions 2–10, to the group coordinator.
//
// Read on the group and on the topics.
func (h *Handler) offsetCommit(ctx context.Context, r *Request, req *kmsg.OffsetCommitRequest) (kmsg.Response, error) {
	return h.Groups.OffsetCommit(ctx, client(r), req), nil
}

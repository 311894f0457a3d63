package api

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// brokerHeartbeat answers BrokerHeartbeat, versions 0–2 (KIP-631).
//
// ClusterAction on the cluster.
func (h *Handler) brokerHeartbeat(ctx context.Context, r *Request, req *kmsg.BrokerHeartbeatRequest) (kmsg.Response, error) {
	for _, tag := range []uint32{protocol.LogEndsTag, protocol.LogDoubtsTag, protocol.AheadTag, protocol.StatusTag} {
		if value, found := protocol.HeartbeatTag(r.Body, tag); found {
			req.UnknownTags.Set(tag, bytes.Clone(value)) // the decision may outlive the request
		}
	}
	h.Controller.BrokerConnected(ctx, req.BrokerID, req.BrokerEpoch)
	return h.Controller.BrokerHeartbeat(ctx, req), nil
}

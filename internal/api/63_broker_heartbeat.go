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
	if ends, found := protocol.LogEndsIn(r.Body); found {
		req.UnknownTags.Set(protocol.LogEndsTag, bytes.Clone(ends)) // the decision may outlive the request
	}
	h.Controller.BrokerConnected(ctx, req.BrokerID, req.BrokerEpoch)
	return h.Controller.BrokerHeartbeat(ctx, req), nil
}

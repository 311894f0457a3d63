package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/protocol"
	"ottla/internal/release"
)

// brokerRegistration answers BrokerRegistration, versions 0–4 (KIP-631). A release that is too old
// gets UNSUPPORTED_VERSION, which ends its start. The response has no message, so the log has the reason.
//
// ClusterAction on the cluster.
func (h *Handler) brokerRegistration(ctx context.Context, _ *Request, req *kmsg.BrokerRegistrationRequest) (kmsg.Response, error) {
	if controller.RegistersTooOld(req) {
		h.Log.Warn("a broker was refused", "reason", &release.TooOldError{Node: req.BrokerID})
		return &kmsg.BrokerRegistrationResponse{ErrorCode: int16(protocol.UnsupportedVersion), BrokerEpoch: -1}, nil
	}
	resp := h.Controller.RegisterBroker(ctx, req)
	h.Controller.BrokerConnected(ctx, req.BrokerID, resp.BrokerEpoch)
	return resp, nil
}

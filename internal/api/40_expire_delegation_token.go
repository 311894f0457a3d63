package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
)

// expireDelegationToken answers ExpireDelegationToken, versions 1–2, for the token's
// owner, requester and renewers.
func (h *Handler) expireDelegationToken(ctx context.Context, r *Request, req *kmsg.ExpireDelegationTokenRequest) (kmsg.Response, error) {
	expiry, err := h.changeToken(ctx, r, controller.TokenChange{HMAC: req.HMAC, Period: req.ExpiryPeriodMillis})
	return &kmsg.ExpireDelegationTokenResponse{ErrorCode: r.errorCode(err), ExpiryTimestamp: expiry}, nil
}

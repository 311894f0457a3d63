package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/protocol"
)

// renewDelegationToken answers RenewDelegationToken, versions 1–2, for the token's
// owner, requester and renewers.
func (h *Handler) renewDelegationToken(ctx context.Context, r *Request, req *kmsg.RenewDelegationTokenRequest) (kmsg.Response, error) {
	expiry, err := h.changeToken(ctx, r, controller.TokenChange{HMAC: req.HMAC, Period: req.RenewTimeMillis, Renew: true})
	return &kmsg.RenewDelegationTokenResponse{ErrorCode: r.errorCode(err), ExpiryTimestamp: expiry}, nil
}

// changeToken returns the new expiry, -1 with an error.
func (h *Handler) changeToken(ctx context.Context, r *Request, change controller.TokenChange) (int64, error) {
	if !r.mayUseTokens() {
		return -1, protocol.DelegationTokenRequestNotAllowed
	}
	change.Principal, change.Now = r.Principal, h.Now().UnixMilli()
	t, err := h.Controller.ChangeToken(ctx, change)
	if err != nil {
		return -1, err
	}
	return t.ExpirationTimestamp, nil
}

package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// createDelegationToken answers CreateDelegationToken, versions 1–3 (KIP-48). A
// token for another owner needs CreateTokens on that user (KIP-373).
func (h *Handler) createDelegationToken(ctx context.Context, r *Request, req *kmsg.CreateDelegationTokenRequest) (kmsg.Response, error) {
	owner := r.Principal
	if deref(req.OwnerPrincipalName) != "" {
		owner = deref(req.OwnerPrincipalType) + ":" + *req.OwnerPrincipalName
	}
	t, err := h.createToken(ctx, r, req, owner)
	resp := &kmsg.CreateDelegationTokenResponse{ErrorCode: r.errorCode(err), IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1}
	resp.PrincipalType, resp.PrincipalName = splitPrincipal(owner)
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = splitPrincipal(r.Principal)
	if err == nil {
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssueTimestamp, t.ExpirationTimestamp, t.MaxTimestamp
		resp.TokenID, resp.HMAC = t.TokenID, security.TokenHMAC(h.Static.Security.TokenKey, t.TokenID)
	}
	return resp, nil
}

func (h *Handler) createToken(ctx context.Context, r *Request, req *kmsg.CreateDelegationTokenRequest, owner string) (*controller.Token, error) {
	switch {
	// A token would outlive what the identity provider decides about a person.
	case !r.mayUseTokens(), strings.HasPrefix(owner, acl.PersonPrefix):
		return nil, protocol.DelegationTokenRequestNotAllowed
	// The token of a user with a password has no groups, and would shed the denials of this login.
	case owner == r.Principal && r.Session.Groups != "" && security.Passwords(h.Controller.Image(), strings.TrimPrefix(owner, "User:")) > 0:
		return nil, protocol.DelegationTokenRequestNotAllowed
	case owner != r.Principal && !h.allows(r, acl.CreateTokens, acl.User, owner):
		return nil, protocol.DelegationTokenAuthorizationFailed
	}
	draft := controller.Token{Owner: owner, Requester: r.Principal, IssueTimestamp: h.Now().UnixMilli()}
	for _, renewer := range req.Renewers {
		draft.Renewers = append(draft.Renewers, renewer.PrincipalType+":"+renewer.PrincipalName)
	}
	return h.Controller.CreateToken(ctx, draft, req.MaxLifetimeMillis)
}

// mayUseTokens reports whether the sender has logged in, and not with a token. A
// token must not prolong itself.
func (r *Request) mayUseTokens() bool { return r.Principal != Anonymous && !r.ByToken }

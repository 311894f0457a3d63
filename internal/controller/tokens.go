package controller

import (
	"context"
	"crypto/hmac"
	"slices"
	"strings"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// Token is a delegation token (KIP-48). Its times are Unix milliseconds. A Token
// that a method returns must not be changed.
type Token = metadata.DelegationTokenRecord

// Every user who has logged in may create tokens, so they have limits.
const (
	maxTokens          = 100_000
	maxTokensRequested = 5000 // by one principal
	maxTokenBytes      = 4096 // of owner and renewers
)

// CreateToken creates a token with the Owner, Requester, Renewers and
// IssueTimestamp of draft. lifetime is in milliseconds; 0 or less is
// delegation.token.max.lifetime.ms.
func (c *Controller) CreateToken(ctx context.Context, draft Token, lifetime int64) (*Token, error) {
	return submit(ctx, c, func(v *view) (out outcome[*Token], err error) {
		if err := checkToken(v, &draft); err != nil {
			return out, err
		}
		for draft.TokenID == "" || v.img.DelegationToken(draft.TokenID) != nil {
			draft.TokenID = metadata.FormatUUID(v.newID())
		}
		lifetime = within(lifetime, v.cfg.Security.TokenMaxLifetime.Milliseconds())
		draft.MaxTimestamp = draft.IssueTimestamp + lifetime
		return expiring(draft, draft.IssueTimestamp, v.cfg.Security.TokenExpiry.Milliseconds()), nil
	})
}

// within returns asked if it is between 1 and limit, otherwise limit.
func within(asked, limit int64) int64 {
	if asked <= 0 {
		return limit
	}
	return min(asked, limit)
}

// expiring writes a token that expires period milliseconds after now, or at its
// MaxTimestamp.
func expiring(t Token, now, period int64) outcome[*Token] {
	t.ExpirationTimestamp = now + min(period, t.MaxTimestamp-now)
	return outcome[*Token]{records: []metadata.Message{&t}, reply: &t}
}

func checkToken(v *view, t *Token) error {
	principals := append([]string{t.Owner}, t.Renewers...)
	switch {
	case v.cfg.Security.TokenKey == "":
		return protocol.DelegationTokenAuthDisabled
	case v.img.MetadataVersion() < tokenLevel:
		return protocol.UnsupportedVersion
	case slices.ContainsFunc(principals, func(p string) bool { return !strings.HasPrefix(p, "User:") }):
		return protocol.InvalidPrincipalType
	}
	all, own := 0, 0
	for other := range v.img.DelegationTokens() {
		all++
		if other.Requester == t.Requester {
			own++
		}
	}
	if all >= maxTokens || own >= maxTokensRequested || len(strings.Join(principals, ",")) > maxTokenBytes {
		return protocol.PolicyViolation
	}
	return nil
}

// TokenChange renews or expires a token.
type TokenChange struct {
	// Principal must be the token's owner, its requester or a renewer.
	Principal string
	HMAC      []byte
	// Now is in Unix milliseconds. The token expires Period milliseconds later.
	Now, Period int64
	// Renew limits Period to delegation.token.expiry.time.ms, which is also its
	// default. Without Renew a negative Period deletes the token.
	Renew bool
}

// ChangeToken returns the token with its new ExpirationTimestamp.
func (c *Controller) ChangeToken(ctx context.Context, change TokenChange) (*Token, error) {
	key, id := c.o.Config.Security.TokenKey, ""
	if key == "" {
		return nil, protocol.DelegationTokenAuthDisabled
	}
	// The search comes before the decision, so that it delays no other request.
	for t := range c.Image().DelegationTokens() {
		if hmac.Equal(security.TokenHMAC(key, t.TokenID), change.HMAC) {
			id = t.TokenID
			break
		}
	}
	return submit(ctx, c, func(v *view) (outcome[*Token], error) { return changeToken(v, v.img.DelegationToken(id), change) })
}

func changeToken(v *view, t *Token, c TokenChange) (out outcome[*Token], err error) {
	switch {
	case t == nil:
		return out, protocol.DelegationTokenNotFound
	case !Manages(t, c.Principal):
		return out, protocol.DelegationTokenOwnerMismatch
	case !c.Renew && c.Period < 0:
		out = expiring(*t, c.Now, 0)
		out.records[0] = &metadata.RemoveDelegationTokenRecord{TokenID: t.TokenID}
		return out, nil
	case expired(t, c.Now):
		return out, protocol.DelegationTokenExpired
	case c.Renew:
		c.Period = within(c.Period, v.cfg.Security.TokenExpiry.Milliseconds())
	}
	return expiring(*t, c.Now, c.Period), nil
}

// Manages reports whether a principal is the owner, the requester or a renewer of a
// token.
func Manages(t *Token, principal string) bool {
	return t.Owner == principal || t.Requester == principal || slices.Contains(t.Renewers, principal)
}

func expired(t *Token, now int64) bool { return min(t.ExpirationTimestamp, t.MaxTimestamp) <= now }

// RemoveExpiredTokens deletes the tokens that have expired at now, in Unix
// milliseconds.
func (c *Controller) RemoveExpiredTokens(ctx context.Context, now int64) error {
	_, err := submit(ctx, c, func(v *view) (out outcome[struct{}], err error) {
		for t := range v.img.DelegationTokens() {
			if expired(t, now) {
				out.records = append(out.records, &metadata.RemoveDelegationTokenRecord{TokenID: t.TokenID})
			}
		}
		return out, nil
	})
	return err
}

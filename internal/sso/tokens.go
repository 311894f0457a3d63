package sso

import (
	"context"
	"errors"
	"time"

	"golang.org/x/oauth2"

	"ottla/internal/security"
)

// Tokens is the login of a command, as its file has it.
type Tokens struct {
	Issuer   string    `json:"issuer"`
	ClientID string    `json:"clientId"`
	Access   string    `json:"accessToken"`
	ID       string    `json:"idToken,omitempty"`
	Form     Form      `json:"form,omitempty"`
	Refresh  string    `json:"refreshToken,omitempty"`
	Renew    time.Time `json:"renew"`
	Expires  time.Time `json:"expires"`
}

func (p *Provider) tokensOf(answer *oauth2.Token) Tokens {
	now, life := p.settings.Now(), lifeOf(answer, sessionLife)
	if answer.RefreshToken != "" {
		life = min(life, time.Hour) // for a provider that does not say
	}
	return Tokens{
		Issuer: p.settings.Issuer, ClientID: p.settings.ClientID, Access: answer.AccessToken, ID: idTokenOf(answer), Refresh: answer.RefreshToken,
		Renew: now.Add(life / 2), Expires: now.Add(life),
	}
}

// Bearer returns what the cluster gets.
func (t Tokens) Bearer() string { return t.Form.of(t.ID, t.Access) }

// InForm returns new tokens with a form. An ID token may expire long before its access token.
func (p *Provider) InForm(t Tokens, form Form) Tokens {
	issued, expires := security.Validity(t.ID)
	now, life := p.settings.Now(), expires.Sub(issued) // the provider's clock may differ
	if t.Form = form; form != AccessToken && life < t.Expires.Sub(now) {
		t.Renew, t.Expires = now.Add(life/2), now.Add(life)
	}
	return t
}

// Refresh returns the tokens that replace old ones.
func (p *Provider) Refresh(ctx context.Context, old Tokens) (tokens Tokens, err error) {
	err = p.call(ctx, func(ctx context.Context, d *discovery) error {
		answer, err := d.refresh(ctx, old.Refresh)
		switch {
		case err != nil:
		case old.Form != AccessToken && idTokenOf(answer) == "": // the login lasts as long as its first ID token
			tokens = old
			tokens.Refresh, tokens.Renew = answer.RefreshToken, old.Expires
		default:
			tokens = p.InForm(p.tokensOf(answer), old.Form)
		}
		return err
	})
	return tokens, err
}

// ErrNoRevocation is the error of Revoke for a provider without RFC 7009.
var ErrNoRevocation = errors.New("the identity provider cannot revoke tokens")

// Revoke ends the refresh token, if there is one.
func (p *Provider) Revoke(ctx context.Context, tokens Tokens) error {
	if tokens.Refresh == "" {
		return nil
	}
	return p.call(ctx, func(ctx context.Context, d *discovery) error {
		if d.Revocation == "" {
			return ErrNoRevocation
		}
		return p.revoke(ctx, d, tokens.Refresh)
	})
}

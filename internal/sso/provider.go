// Package sso logs people in at an OpenID Connect provider: a browser by the code flow
// with PKCE, a command by the device flow or the code flow. Package security has the settings, and says
// which principal a person gets.
//
// Start reading at Sessions (sessions.go), then login.go. command_login.go and tokens.go are for commands.
package sso

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/internal/security"
)

// Provider is an identity provider. Nothing is asked of it before the first login, so
// it may be down at the start. Any goroutine may use it.
type Provider struct {
	settings *security.SSO
	calls    chan struct{}
}

// discovery is what a provider says of itself.
type discovery struct {
	Revocation  string   `json:"revocation_endpoint"`
	EndSession  string   `json:"end_session_endpoint"`
	AuthMethods []string `json:"token_endpoint_auth_methods_supported"`

	oidc   *oidc.Provider
	client oauth2.Config
}

// maxCalls leaves room on the HTTP listener while a provider does not answer.
const maxCalls = 12

// ErrEnded means that the provider no longer accepts a login.
var ErrEnded = errors.New("the identity provider has ended the login")

// NewProvider returns the provider of the settings.
func NewProvider(settings *security.SSO) *Provider {
	return &Provider{settings: settings, calls: make(chan struct{}, maxCalls)}
}

// call runs requests to the provider. Its error quotes no token.
func (p *Provider) call(ctx context.Context, run func(context.Context, *discovery) error) error {
	select {
	case p.calls <- struct{}{}:
		defer func() { <-p.calls }()
	default:
		return errors.New("too many requests wait for the identity provider: try again")
	}
	ctx = oidc.ClientContext(ctx, p.settings.HTTP)
	d, err := p.discover(ctx)
	if err != nil {
		return err
	}
	err = run(ctx, d)
	switch refusal, ok := errors.AsType[*oauth2.RetrieveError](err); {
	case !ok:
		return err
	case refusal.ErrorCode == "":
		return fmt.Errorf("the identity provider answers with status %d", refusal.Response.StatusCode)
	case refusal.ErrorCode == "invalid_grant":
		return fmt.Errorf("%w: %.300q", ErrEnded, refusal.ErrorDescription)
	default:
		return refused(refusal.ErrorCode, refusal.ErrorDescription)
	}
}

func refused(code, description string) error {
	return fmt.Errorf("the identity provider refuses with %.100q: %.300q", code, description)
}

func (p *Provider) discover(ctx context.Context) (*discovery, error) {
	s := p.settings
	found, err := s.Discover(ctx)
	if err != nil {
		return nil, err
	}
	d := &discovery{oidc: found}
	if err := found.Claims(d); err != nil {
		return nil, err
	}
	d.client = oauth2.Config{ClientID: s.ClientID, ClientSecret: string(s.ClientSecret), Scopes: s.Scopes, Endpoint: found.Endpoint()}
	// Left to itself, the library would send a refused code or refresh token twice.
	d.client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	if s.ClientSecret != "" && (d.AuthMethods == nil || slices.Contains(d.AuthMethods, "client_secret_basic")) {
		d.client.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}
	return d, nil
}

// authorization returns the parameters of an authorization request, with those of the settings.
func (p *Provider) authorization(own ...oauth2.AuthCodeOption) []oauth2.AuthCodeOption {
	for name := range p.settings.Parameters {
		own = append(own, oauth2.SetAuthURLParam(name, p.settings.Parameters.Get(name)))
	}
	return own
}

// checkAnswer takes the parameters with which a browser returns from the provider.
func (p *Provider) checkAnswer(q url.Values) error {
	switch {
	case q.Has("iss") && q.Get("iss") != p.settings.Issuer: // RFC 9207
		return fmt.Errorf("the answer comes from another issuer, %.100q", q.Get("iss"))
	case q.Has("error"):
		return refused(q.Get("error"), q.Get("error_description"))
	}
	return nil
}

// refresh does not end with its caller: the answer may have the only valid refresh token.
func (d *discovery) refresh(ctx context.Context, token string) (*oauth2.Token, error) {
	return d.client.TokenSource(context.WithoutCancel(ctx), &oauth2.Token{RefreshToken: token}).Token()
}

// revoke ends a refresh token (RFC 7009).
func (p *Provider) revoke(ctx context.Context, d *discovery, token string) error {
	form, c := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}, &d.client
	inHeader := c.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	if !inHeader {
		form.Set("client_id", c.ClientID)
	}
	if !inHeader && c.ClientSecret != "" {
		form.Set("client_secret", c.ClientSecret)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.Revocation, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if inHeader {
		req.SetBasicAuth(url.QueryEscape(c.ClientID), url.QueryEscape(c.ClientSecret))
	}
	resp, err := p.settings.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only the status counts
	if resp.StatusCode >= http.StatusMultipleChoices {
		return &oauth2.RetrieveError{Response: resp}
	}
	return nil
}

package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/internal/config"
	"ottla/internal/security"
)

// Login waits until a person has logged in with a browser. ask shows the address to open. With a
// code, any browser will do. Without one, the browser must run on this machine.
func (p *Provider) Login(ctx context.Context, ask func(address, code string)) (tokens Tokens, err error) {
	err = p.call(ctx, func(ctx context.Context, d *discovery) error {
		flow := p.deviceFlow
		if d.client.Endpoint.DeviceAuthURL == "" || p.settings.LoginRedirect != "" {
			flow = p.loopbackFlow
		}
		answer, err := flow(ctx, &d.client, ask)
		if err == nil {
			tokens = p.tokensOf(answer)
		}
		return err
	})
	return tokens, err
}

// deviceFlow is RFC 8628.
func (p *Provider) deviceFlow(ctx context.Context, client *oauth2.Config, ask func(address, code string)) (*oauth2.Token, error) {
	// Keycloak demands PKCE here too, if the client demands it of browsers.
	verifier := oauth2.GenerateVerifier()
	options := p.authorization(oauth2.S256ChallengeOption(verifier))
	if client.ClientSecret != "" {
		options = append(options, oauth2.SetAuthURLParam("client_secret", client.ClientSecret))
	}
	device, err := client.DeviceAuth(ctx, options...)
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refusal.ErrorCode != "" {
		return nil, fmt.Errorf("%w. Check ottla.sso.client.id, ottla.sso.client.secret and ottla.sso.scopes. If this client may not use the device flow, set %s=%s",
			refused(refusal.ErrorCode, refusal.ErrorDescription), config.SSOLoginRedirect, defaultRedirect)
	} else if err != nil {
		return nil, err
	}
	address, err := p.settings.ParseURL(cmp.Or(device.VerificationURIComplete, device.VerificationURI))
	if err != nil {
		return nil, err
	}
	ask(address.String(), device.UserCode)
	device.Expiry = cmp.Or(device.Expiry, p.settings.Now().Add(attemptLife))
	answer, err := client.DeviceAccessToken(ctx, device, oauth2.VerifierOption(verifier))
	if err != nil && !p.settings.Now().Before(device.Expiry) {
		return nil, errors.New("the code was not confirmed in time")
	}
	return answer, err
}

// defaultRedirect has a fixed port, because some providers compare that too.
const defaultRedirect = "http://127.0.0.1:9645/callback"

// loopbackFlow is the code flow of RFC 8252.
func (p *Provider) loopbackFlow(ctx context.Context, client *oauth2.Config, ask func(address, code string)) (*oauth2.Token, error) {
	listener, back, err := listenAt(cmp.Or(p.settings.LoginRedirect, defaultRedirect))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", config.SSOLoginRedirect, err)
	}
	state, nonce, verifier, answers := rand.Text(), rand.Text(), oauth2.GenerateVerifier(), make(chan url.Values, 1)
	server := &http.Server{Handler: awaitBrowser(state, answers), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	defer func() { _ = server.Close() }()      // the browser has its page
	client.RedirectURL = back
	address, err := p.settings.ParseURL(client.AuthCodeURL(state, p.authorization(oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier))...))
	if err != nil {
		return nil, err
	}
	ask(address.String(), "")
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(attemptLife):
		return nil, fmt.Errorf("no browser has come back to %s in time", back)
	case q := <-answers:
		if err := p.checkAnswer(q); err != nil {
			return nil, err
		}
		answer, err := client.Exchange(ctx, q.Get("code"), oauth2.VerifierOption(verifier))
		if err == nil && security.UnverifiedClaims(idTokenOf(answer))["nonce"] != nonce {
			return nil, errors.New("the identity provider has sent no ID token for this login")
		}
		return answer, err
	}
}

// listenAt returns the address with the port that it got.
func listenAt(address string) (net.Listener, string, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" || u.Port() == "" || u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return nil, "", errors.New("a loopback address with a port is needed, such as " + defaultRedirect)
	}
	listener, err := net.Listen("tcp", u.Host)
	if err != nil {
		return nil, "", fmt.Errorf("%w; end the other login, or register an address with another port", err)
	}
	_, port, _ := net.SplitHostPort(listener.Addr().String()) // that of TCP has one
	u.Host = net.JoinHostPort(u.Hostname(), port)
	return listener, u.String(), nil
}

// awaitBrowser ignores requests without the state, which any page or local program could send.
func awaitBrowser(state string, answers chan<- url.Values) http.HandlerFunc {
	const page = "You can close this page. The command ottla login shows the result.\n"
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "This is not the login for which the command waits.", http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(page)))
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // the login does not depend on the page
		select {
		case answers <- r.URL.Query():
		default:
		}
	}
}

package security

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"ottla/internal/config"
	"ottla/internal/xsync"
)

func bearerMechanism(s Settings, options map[string]string, env Env) (sasl.Mechanism, error) {
	if env.Token != nil {
		return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := env.Token(ctx)
			return oauth.Auth{Token: token, Extensions: extensionsOf(options)}, err
		}), nil
	}
	if s(tokenURL) == "" && s(config.SSOIssuer) != "" {
		return nil, errors.New("a node cannot use the login of a person: give the node a login of its own by setting " + tokenURL)
	}
	source, err := newTokenSource(s, options, env)
	if err != nil {
		return nil, err
	}
	return oauth.Oauth(source.auth), nil
}

// tokenSource gets a client's own token: by the client credentials grant
// (RFC 6749, section 4.4), or from a file that is read for each login.
type tokenSource struct {
	endpoint   *endpoint
	form       url.Values
	basic      string
	extensions map[string]string

	mu             xsync.Mutex
	token          string
	renew, expires time.Time
}

const tokenURL = "sasl.oauthbearer.token.endpoint.url"

func newTokenSource(s Settings, options map[string]string, env Env) (*tokenSource, error) {
	e, err := newEndpoint(tokenURL, s, options, env, env.ReadFile)
	if err != nil {
		return nil, err
	}
	const client = "sasl.oauthbearer.client.credentials.client."
	id, secret := cmp.Or(s(client+"id"), options["clientId"]), cmp.Or(s(client+"secret"), options["clientSecret"])
	if e.file == "" && (id == "" || secret == "") {
		return nil, fmt.Errorf("%s needs %sid and %ssecret", tokenURL, client, client)
	}
	if s.enabled("sasl.oauthbearer.header.urlencode") {
		asJava := strings.NewReplacer("%2A", "*", "~", "%7E")
		id, secret = asJava.Replace(url.QueryEscape(id)), asJava.Replace(url.QueryEscape(secret))
	}
	t := &tokenSource{
		endpoint: e, form: url.Values{"grant_type": {"client_credentials"}}, extensions: extensionsOf(options),
		basic: "Basic " + base64.StdEncoding.EncodeToString([]byte(id+":"+secret)),
	}
	if scope := cmp.Or(s("sasl.oauthbearer.scope"), options["scope"]); scope != "" {
		t.form.Set("scope", scope)
	}
	return t, nil
}

func extensionsOf(options map[string]string) map[string]string {
	extensions := map[string]string{}
	for option, value := range options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			extensions[name] = value
		}
	}
	return extensions
}

// auth returns a token. It gets a new one after half of the lifetime. If that
// fails, it uses the old one while that is valid.
func (t *tokenSource) auth(ctx context.Context) (oauth.Auth, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := t.endpoint.env.Now(); !now.Before(t.renew) {
		if err := t.fetch(ctx, now); err != nil && !now.Before(t.expires) {
			return oauth.Auth{}, fmt.Errorf("%s: %w", tokenURL, err)
		}
		t.renew = now.Add(max(0, t.expires.Sub(now)/2))
	}
	return oauth.Auth{Token: t.token, Extensions: t.extensions}, nil
}

func (t *tokenSource) fetch(ctx context.Context, now time.Time) error {
	text, err := t.endpoint.fetch(ctx, http.MethodPost, t.form.Encode(), map[string]string{
		"Authorization": t.basic, "Content-Type": "application/x-www-form-urlencoded",
	})
	if err != nil {
		return err
	}
	if t.endpoint.file != "" {
		t.token, t.expires = strings.TrimSpace(string(text)), now
		return nil
	}
	var answer struct {
		Token string `json:"access_token"`
	}
	if json.Unmarshal(text, &answer) != nil || answer.Token == "" {
		return errors.New("the answer has no access_token")
	}
	t.token = answer.Token
	_, t.expires = Validity(t.token)
	return nil
}

// Validity returns the claims iat and exp of a token without verifying it. They are
// zero if it has none.
func Validity(token string) (issued, expires time.Time) {
	var claims jwt.Claims
	if parsed, err := jwt.ParseSigned(token, signatures); err == nil {
		_ = parsed.UnsafeClaimsWithoutVerification(&claims) // they stay empty
	}
	return claims.IssuedAt.Time(), claims.Expiry.Time()
}

// BearerToken returns the token with which the client logs in, or "".
func (c *Client) BearerToken(ctx context.Context) string {
	if c.SASL == nil || c.SASL.Name() != OAuthBearer {
		return ""
	}
	_, message, _ := c.SASL.Authenticate(ctx, "") // no message, no token
	_, token, _ := parseBearer(string(message))
	token, _, _ = strings.Cut(token, tokenSeparator)
	return token
}

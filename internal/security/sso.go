package security

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
)

// SSO has the checked settings of single sign-on. Package sso gets tokens from the provider.
type SSO struct {
	Issuer, ClientID string
	ClientSecret     config.Secret
	Scopes           []string
	// Parameters are added to the authorization request.
	Parameters url.Values
	// LoginRedirect, if set, is where a command waits for the browser.
	LoginRedirect string
	// Origin has scheme and host of the console as browsers know it; nil if only commands log in.
	Origin *url.URL
	// PathPrefix is what a proxy puts before /console/, such as /kafka. It may be empty.
	PathPrefix string
	CookieKeys []config.Secret
	// HTTP reaches the provider, within limits of time and size.
	HTTP *http.Client
	Now  func() time.Time

	otherClients  []string
	nameClaim     string
	groupsSources []string
	sameUserinfo  bool
	allowHTTP     bool

	known    atomic.Pointer[discovered]
	userinfo userinfoCache
	// wrongSources is the set of groupsSources that lacked the groups while another source listed them.
	wrongSources sync.Map
	history      groupsHistory
}

const minCookieKey = 32 // characters

// NewSSO reads the keys ottla.sso.*. It returns nil if they are not set. It does not ask the provider.
func NewSSO(s Settings, env Env) (*SSO, error) {
	if s(config.SSOIssuer) == "" {
		for _, key := range []string{config.SSOClientID, config.SSOClientSecret, config.SSOOtherClients, config.SSOTrustStore, config.SSOConsoleURL, config.SSOCookieKeys} {
			if s(key) != "" {
				return nil, fmt.Errorf("%s needs %s", key, config.SSOIssuer)
			}
		}
		return nil, nil
	}
	o := &SSO{
		Issuer: s(config.SSOIssuer), ClientID: s(config.SSOClientID), ClientSecret: config.Secret(s(config.SSOClientSecret)),
		Scopes: strings.Fields(strings.ReplaceAll(s(config.SSOScopes), ",", " ")), Now: env.Now,
		otherClients: s.list(config.SSOOtherClients), LoginRedirect: s(config.SSOLoginRedirect),
		nameClaim: s(config.SSONameClaim), sameUserinfo: s.enabled(config.SSOUserinfoSame), allowHTTP: s.enabled("ottla.oauthbearer.allow.http"),
	}
	if o.ClientID == "" || o.nameClaim == "" {
		return nil, fmt.Errorf("%s needs %s and %s", config.SSOIssuer, config.SSOClientID, config.SSONameClaim)
	}
	if !slices.Contains(o.Scopes, "openid") {
		o.Scopes = append(o.Scopes, "openid")
	}
	if _, err := o.ParseURL(o.Issuer); err != nil {
		return nil, fmt.Errorf("%s: %w", config.SSOIssuer, err)
	}
	trust, err := clientTLS(SettingsOf(map[string]string{"ssl.truststore.location": s(config.SSOTrustStore)}), env.ReadFile, env.Now)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", config.SSOTrustStore, err)
	}
	o.HTTP = &http.Client{Transport: providerTransport{o, newProxyTransport(env, trust)}, CheckRedirect: checkRedirect, Timeout: fetchTimeout}
	o.userinfo.calls = make(chan struct{}, maxUserinfoCalls)
	return o, cmp.Or(o.readParameters(s), o.readGroupsSources(s), o.readConsole(s))
}

// ownParameters are those on which the checks of a login rely.
var ownParameters = []string{
	"client_id", "client_secret", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce", "code_challenge", "code_challenge_method",
}

func (o *SSO) readParameters(s Settings) (err error) {
	text := s(config.SSOParameters)
	if o.Parameters, err = url.ParseQuery(text); err != nil || strings.Count(text, "=") != len(o.Parameters) {
		return fmt.Errorf("%s must be written as in a URL, with each name once: audience=kafka&prompt=consent", config.SSOParameters)
	}
	if i := slices.IndexFunc(ownParameters, o.Parameters.Has); i >= 0 {
		return fmt.Errorf("%s: remove %s, which Ottla sets itself", config.SSOParameters, ownParameters[i])
	}
	return nil
}

// The values of ottla.sso.groups.sources.
const inAccessToken, inIDToken, inUserinfo = "access_token", "id_token", "userinfo"

func (o *SSO) readGroupsSources(s Settings) error {
	o.groupsSources = slices.Compact(slices.Sorted(slices.Values(s.list(config.SSOGroupsSources))))
	for _, source := range o.groupsSources {
		if source != inAccessToken && source != inIDToken && source != inUserinfo {
			return fmt.Errorf("%s: %.40q is not access_token, id_token or userinfo", config.SSOGroupsSources, source)
		}
	}
	return nil
}

func (o *SSO) readConsole(s Settings) error {
	if s(config.SSOConsoleURL)+s(config.SSOCookieKeys) == "" {
		return nil
	}
	u, err := o.ParseURL(s(config.SSOConsoleURL))
	if err != nil {
		return fmt.Errorf("%s: %w", config.SSOConsoleURL, err)
	}
	o.PathPrefix = strings.TrimRight(strings.TrimSuffix(strings.TrimRight(u.RequestURI(), "/"), "/console"), "/")
	if err := CheckPathPrefix(o.PathPrefix); err != nil {
		return fmt.Errorf("%s: %w", config.SSOConsoleURL, err)
	}
	o.Origin = &url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host)}
	for _, key := range s.list(config.SSOCookieKeys) {
		o.CookieKeys = append(o.CookieKeys, config.Secret(key))
	}
	if o.CookieKeys == nil || slices.ContainsFunc(o.CookieKeys, func(key config.Secret) bool { return len(key) < minCookieKey }) {
		return fmt.Errorf("%s needs a key of at least %d characters, the same on all nodes: make one with 'openssl rand -hex 32'", config.SSOCookieKeys, minCookieKey)
	}
	return nil
}

// BaseURL returns what precedes /console/ in a browser. It needs an Origin.
func (o *SSO) BaseURL() string { return o.Origin.String() + o.PathPrefix }

const maxPathPrefix = 100 // bytes; a page repeats it in each link

var pathPrefix = regexp.MustCompile(`^(/[\w~-][\w.~-]*)*$`)

// CheckPathPrefix accepts a path that stays on its site, and needs no escaping in a URL, a cookie or HTML.
func CheckPathPrefix(prefix string) error {
	if len(prefix) > maxPathPrefix || !pathPrefix.MatchString(prefix) {
		return fmt.Errorf("%.40q is not a path prefix: write one like /tools/kafka, with at most %d letters, digits and -._~", prefix, maxPathPrefix)
	}
	return nil
}

// ParseURL refuses an address to which no token may go.
func (o *SSO) ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Hostname() == "", u.User != nil, u.Scheme != "https" && u.Scheme != "http":
		return nil, errors.New("a URL that begins with https://HOST is needed")
	case u.Scheme == "http" && !isLoopback(u.Hostname()) && !o.allowHTTP:
		return nil, fmt.Errorf("others can read and forge what goes to http://%s: use https, or set ottla.oauthbearer.allow.http=true", u.Host)
	}
	return u, nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// providerTransport checks each URL, because discovery can name any.
type providerTransport struct {
	sso  *SSO
	next http.RoundTripper
}

func (t providerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := t.sso.ParseURL(r.URL.String()); err != nil {
		return nil, err
	}
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxFetchBytes)
	}
	return resp, err
}

// openSSO sets n.SSO.
func (n *Node) openSSO() (err error) {
	n.SSO, err = NewSSO(func(key string) string {
		value, _, _ := n.static.Value(key)
		return strings.TrimSpace(value)
	}, n.env)
	if err != nil {
		return &config.Error{Message: err.Error()}
	}
	for _, user := range n.static.Security.SuperUsers {
		if err := n.SSO.checkNoPerson(user); err != nil {
			return &config.Error{Name: "super.users", Message: fmt.Sprintf("super.users: %v, who get their rights by ACLs", err)}
		}
	}
	if n.SSO != nil && !n.static.Security.Authorizer {
		n.env.Log.Warn("everybody whom the identity provider logs in has all rights: set authorizer.class.name")
	}
	return nil
}

package sso

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/security"
	"ottla/internal/testkit/securitytest"
)

const (
	origin = "https://console.test"
	key    = "the key of the cookies of these tests"
)

type state = securitytest.OpenIDState

// site is a provider and one browser. Unless a test names a node, each request reaches a new one.
type site struct {
	*testing.T
	idp    *securitytest.OpenID
	server *httptest.Server
	jar    *cookiejar.Jar
}

func newSite(t *testing.T) *site {
	s := &site{T: t, idp: securitytest.NewOpenID(origin + "/back")}
	s.server = httptest.NewServer(s.idp)
	t.Cleanup(s.server.Close)
	s.jar, _ = cookiejar.New(nil)
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) node(set ...string) *Sessions {
	values := map[string]string{config.SSOIssuer: s.server.URL, config.SSOClientID: "console", config.SSOConsoleURL: origin, config.SSOCookieKeys: key}
	values[config.GroupsClaim] = "groups"
	if set != nil {
		values[set[0]] = set[1]
	}
	cfg, err := config.Load(config.Sources{Flags: values})
	s.check(err)
	log := slog.New(slog.DiscardHandler)
	n, err := security.New(cfg, security.Env{Dial: new(net.Dialer).DialContext, Now: s.idp.Now, Log: log})
	s.check(err)
	return NewSessions(Options{Settings: n.SSO, GroupsOf: n.GroupsOf, Log: log}, "/", "/back")
}

// request has the browser's cookies, and headers that must not count.
func (s *site) request(query url.Values) *http.Request {
	r := httptest.NewRequest(http.MethodGet, origin+"/?"+query.Encode(), nil)
	r.Host, r.TLS = "other.test", nil
	r.Header.Set("X-Forwarded-Host", "other.test")
	for _, c := range s.jar.Cookies(r.URL) {
		r.AddCookie(c)
	}
	return r
}

func send[T any](s *site, r *http.Request, handle func(http.ResponseWriter, *http.Request) (T, error)) (T, error) {
	w := httptest.NewRecorder()
	result, err := handle(w, r)
	for _, line := range w.Header().Values("Set-Cookie") {
		c, _ := http.ParseSetCookie(line)
		if len(line) > 4096 || !c.Secure || !c.HttpOnly {
			s.Errorf("a cookie of %d bytes, Secure %v, HttpOnly %v", len(line), c.Secure, c.HttpOnly)
		}
		s.jar.SetCookies(r.URL, []*http.Cookie{c})
	}
	return result, err
}

// begin returns the parameters with which the provider sends the browser back.
func (s *site) begin(change func(url.Values)) url.Values {
	address, err := send(s, s.request(nil), func(w http.ResponseWriter, r *http.Request) (string, error) { return s.node().Begin(w, r, "/topics") })
	s.check(err)
	r, w := httptest.NewRequest(http.MethodGet, address, nil), httptest.NewRecorder()
	if q := r.URL.Query(); change != nil {
		change(q)
		r.URL.RawQuery = q.Encode()
	}
	s.idp.ServeHTTP(w, r)
	back, err := url.Parse(w.Header().Get("Location"))
	s.check(err)
	return back.Query()
}

func (s *site) finish(back url.Values) error {
	next, err := send(s, s.request(back), s.node().Finish)
	if err == nil && next != "/topics" {
		s.Errorf("the login leads to %q", next)
	}
	return err
}

func (s *site) login() { s.check(s.finish(s.begin(nil))) }

func (s *site) wait(d time.Duration) { s.idp.With(func(s *state) { s.Ahead += d }) }

func (s *site) setGroups(names string) {
	s.idp.With(func(s *state) { s.Claims = map[string]any{"groups": append([]string{}, strings.Fields(names)...)} })
}

func (s *site) expect(node *Sessions, r *http.Request, want error) Session {
	s.Helper()
	c, err := send(s, r, node.Current)
	if !errors.Is(err, want) {
		s.Errorf("got %v, want %v", err, want)
	}
	return c
}

func (s *site) current(want error) Session {
	s.Helper()
	return s.expect(s.node(), s.request(nil), want)
}

func TestWrongLoginsAreRefused(t *testing.T) {
	claim := func(name string, value any) func(*site) url.Values {
		return func(s *site) url.Values {
			s.idp.With(func(s *state) { s.IDClaims = map[string]any{name: value} })
			return s.begin(nil)
		}
	}
	after := func(change func(*site, url.Values)) func(*site) url.Values {
		return func(s *site) url.Values {
			back := s.begin(nil)
			change(s, back)
			return back
		}
	}
	parameter := func(name, value string) func(*site) url.Values {
		return after(func(_ *site, back url.Values) { back.Set(name, value) })
	}
	for name, c := range map[string]struct {
		begin func(*site) url.Values
		want  string
	}{
		"state":                 {parameter("state", rand.Text()), "not begun in this browser"},
		"no state":              {parameter("state", ""), "not begun in this browser"},
		"browser":               {after(func(s *site, _ url.Values) { s.jar, _ = cookiejar.New(nil) }), "not begun in this browser"},
		"late":                  {after(func(s *site, _ url.Values) { s.wait(time.Hour) }), "too old"},
		"code of another login": {after(func(s *site, back url.Values) { back["code"] = s.begin(nil)["code"] }), "no such grant"},
		"denied":                {parameter("error", "access_denied"), "access_denied"},
		"issuer of the answer":  {parameter("iss", "https://other.test"), "another issuer"},
		"issuer of the token":   {claim("iss", "https://other.test"), "different provider"},
		"nonce":                 {claim("nonce", "other"), "nonce"},
		"no nonce":              {claim("nonce", nil), "nonce"},
		"audience":              {claim("aud", "other"), "audience"},
		"party":                 {claim("azp", "other"), "another client"},
		"expired":               {claim("exp", 1), "expired"},
		"unverified email":      {claim("email_verified", false), "not verified"},
		"too many groups":       {claim("groups", strings.Fields(randomGroups(1000))), "only the groups that ACLs name"},
		"return address": {func(s *site) url.Values {
			s.idp.With(func(s *state) { s.ReturnAddress = "https://other.test/back" })
			return s.begin(func(q url.Values) { q.Set("redirect_uri", "https://other.test/back") })
		}, "no such grant"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			if err := s.finish(c.begin(s)); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			s.current(ErrNoSession)
		})
	}
}

func TestDiscoveryOfAnotherIssuerIsRefused(t *testing.T) {
	s := newSite(t)
	_, err := s.node(config.SSOIssuer, s.server.URL+"/").Begin(httptest.NewRecorder(), s.request(nil), "")
	if !strings.Contains(fmt.Sprint(err), "did not match") {
		t.Error(err)
	}
}

func randomGroups(n int) (names string) {
	for range n {
		names += rand.Text() + " "
	}
	return names
}

func TestSessionFollowsGroupsUntilItEnds(t *testing.T) {
	s := newSite(t)
	s.idp.With(func(s *state) { s.IDClaims = map[string]any{"groups": nil} }) // only the access token has them
	s.login()
	for _, names := range []string{randomGroups(400), "red", ""} {
		s.setGroups(names)
		s.wait(securitytest.TokenLife)
		for range 2 {
			if c := s.current(nil); c.Name != "ann@example.com" || c.Groups != acl.NewGroups(strings.Fields(names)...) {
				t.Errorf("%s is in %.50q, want %.50q", c.Name, c.Groups, names)
			}
		}
	}
	s.wait(sessionLife)
	s.current(ErrNoSession)
}

func TestRenewalForAnotherPersonIsRefused(t *testing.T) {
	s := newSite(t)
	s.login()
	s.idp.With(func(s *state) { s.Claims = map[string]any{"sub": "bob"} })
	s.wait(securitytest.TokenLife)
	s.current(ErrExpired)
}

func TestParallelRequestsRenewOnce(t *testing.T) {
	s := newSite(t)
	s.login()
	s.wait(securitytest.TokenLife)
	node, old := s.node(), s.request(nil)
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() { s.expect(node, old, nil) })
	}
	requests.Wait()
	s.idp.With(func(s *state) {
		if s.Refreshes != 1 {
			t.Errorf("%d refreshes", s.Refreshes)
		}
	})
	s.expect(s.node(), old, ErrExpired) // the node that comes second
	s.current(nil)                      // leaves the cookie of the first
}

func TestOnlyRenewIsEarly(t *testing.T) {
	s := newSite(t)
	s.login()
	s.wait(securitytest.TokenLife / 2)
	page := s.current(nil)
	if script, err := send(s, s.request(nil), s.node().Renew); page.Renewals != 0 || script.Renewals != 1 {
		t.Errorf("%d and %d renewals: %v", page.Renewals, script.Renewals, err)
	}
}

func TestCopiedCookieEndsAfterLogout(t *testing.T) {
	for _, noRevocation := range []bool{false, true} {
		s := newSite(t)
		s.idp.With(func(s *state) { s.NoRevocation = noRevocation })
		s.login()
		node, copied := s.node(), s.request(nil)
		address, err := send(s, copied, node.Logout)
		if err != nil || !strings.HasPrefix(address, s.server.URL+"/logout?") || !strings.Contains(address, url.QueryEscape(origin)) {
			t.Errorf("the logout leads to %q: %v", address, err)
		}
		s.current(ErrNoSession)
		s.expect(node, copied, ErrNoSession)
		s.wait(securitytest.TokenLife)
		s.expect(s.node(), copied, ErrExpired)
	}
}

func TestProviderIsDown(t *testing.T) {
	s := newSite(t)
	s.login()
	s.idp.Down.Store(true)
	s.current(nil)
	s.wait(securitytest.TokenLife)
	node := s.node()
	if _, err := send(s, s.request(nil), node.Current); !strings.Contains(fmt.Sprint(err), "503") {
		t.Errorf("an expired session: %v", err)
	}
	s.idp.Down.Store(false)
	s.wait(retryPause)
	s.expect(node, s.request(nil), nil)
	s.idp.Down.Store(true)
	if _, err := send(s, s.request(nil), node.Logout); err == nil {
		t.Error("the logout hides that nothing was revoked")
	}
	s.current(ErrNoSession)
}

func TestCookieKeys(t *testing.T) {
	s := newSite(t)
	s.login()
	s.expect(s.node(config.SSOCookieKeys, "new "+key+","+key), s.request(nil), nil)
	s.expect(s.node(config.SSOCookieKeys, "new "+key), s.request(nil), ErrNoSession)
	s.expect(s.node(config.SSOConsoleURL, "https://staging.test"), s.request(nil), ErrNoSession)
}

func TestCookiesStayBelowThePathPrefix(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"/kafka", "/kafka/", "/kafka/console/"} {
		w := httptest.NewRecorder()
		address, err := s.node(config.SSOConsoleURL, origin+path).Begin(w, s.request(nil), "")
		s.check(err)
		c, err := http.ParseSetCookie(w.Header().Get("Set-Cookie"))
		s.check(err)
		if c.Path != "/kafka/" || !strings.HasPrefix(c.Name, "__Secure-") || !strings.Contains(address, url.QueryEscape(origin+"/kafka/back")) {
			t.Errorf("%s: the cookie %s for %s, and the address %s", path, c.Name, c.Path, address)
		}
	}
}

func TestAttemptsOfTabsAreKeptWithinALimit(t *testing.T) {
	s := newSite(t)
	for range 20 {
		s.begin(nil)
	}
	first, second := s.begin(nil), s.begin(nil)
	if size := len(s.request(nil).Header.Get("Cookie")); size > maxAttemptBytes+200 {
		t.Errorf("%d bytes of cookies", size)
	}
	s.check(errors.Join(s.finish(first), s.finish(second)))
}

func TestCookiesHaveALimit(t *testing.T) {
	if _, err := newSite(t).node().cookies.seal(sessionCookie, randomGroups(1000)); !errors.Is(err, errTooLarge) {
		t.Error(err)
	}
}

func TestUserinfoServesLoginsAndRefreshesWithoutIDToken(t *testing.T) {
	s := newSite(t)
	s.idp.With(func(s *state) {
		s.Opaque, s.NoRefreshedID, s.IDClaims = true, true, map[string]any{"email": nil, "email_verified": nil}
	})
	s.login()
	if c := s.current(nil); c.Groups != acl.UnknownGroups {
		t.Errorf("without the claim the groups are %q", c.Groups)
	}
	for _, group := range []string{"red", "blue"} {
		s.idp.With(func(s *state) { s.Userinfo = map[string]any{"groups": group} })
		s.wait(securitytest.TokenLife)
		if c := s.current(nil); c.Name != "ann@example.com" || c.Groups != acl.NewGroups(group) {
			t.Errorf("%s is in %q, want %s", c.Name, c.Groups, group)
		}
	}
	s.idp.With(func(s *state) { s.Userinfo["sub"] = "bob" })
	s.wait(securitytest.TokenLife)
	s.current(ErrExpired)
}

func TestAuthorizationRequestHasTheFurtherParameters(t *testing.T) {
	s := newSite(t)
	address, err := s.node(config.SSOParameters, "audience=https://kafka.test&prompt=consent").Begin(httptest.NewRecorder(), s.request(nil), "")
	if !strings.Contains(address, "audience=https%3A%2F%2Fkafka.test&") || !strings.Contains(address, "&prompt=consent") {
		t.Error(address, err)
	}
}

func TestOnlyCognitoGetsItsOwnLogout(t *testing.T) {
	for claim, want := range map[string]bool{"cognito:username": true, "username": false} {
		s := newSite(t)
		s.idp.With(func(s *state) { s.IDClaims = map[string]any{claim: "ann"} })
		s.login()
		if address, err := send(s, s.request(nil), s.node().Logout); strings.Contains(address, "&logout_uri="+url.QueryEscape(origin)) != want {
			t.Error(address, err)
		}
	}
}

package console

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/acl"
	"ottla/internal/sso"
)

const (
	cookieName  = "ottla_session"
	sessionLife = 8 * time.Hour
	// Beyond these numbers a login ends the session that expires first.
	maxSessions       = 4096
	maxSessionsOfUser = 16
)

// sessions are the logins by password or pasted token in this process, by the random value of their cookie.
type sessions struct {
	mu  sync.Mutex
	all map[string]session
}

type session struct {
	principal string
	groups    acl.Groups
	expires   time.Time
	// name is that of the login, empty for a token. stamp is its Options.Stamp.
	name, stamp string
}

// open adds a session and returns the value of its cookie.
func (s *sessions) open(opened session) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]session{}
	}
	ids := slices.SortedFunc(maps.Keys(s.all), func(a, b string) int { return s.all[a].expires.Compare(s.all[b].expires) })
	own := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return s.all[id].principal != opened.principal })
	switch {
	case len(own) >= maxSessionsOfUser:
		delete(s.all, own[0])
	case len(ids) >= maxSessions:
		delete(s.all, ids[0])
	}
	id := rand.Text()
	s.all[id] = opened
	return id
}

func addrOf(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address matches no host of an ACL
	return peer.Addr().Unmap()
}

// visitor is the sender of a request.
type visitor struct {
	user    User
	shownAs string
	// life is what is left of the login. renewIn is zero unless a page must renew it.
	life, renewIn time.Duration
	// ended reports an early end, such as a logout. It is nil without a login.
	ended func() bool
}

// identify returns an error if a login is needed.
func (c *console) identify(w http.ResponseWriter, r *http.Request) (visitor, error) {
	s, ok := c.sessionOf(r)
	switch {
	case ok:
		ended := func() bool {
			_, ok := c.sessionOf(r)
			return !ok
		}
		user := User{Principal: s.principal, Groups: s.groups, Addr: addrOf(r)}
		return visitor{user: user, shownAs: s.principal, life: time.Until(s.expires), ended: ended}, nil
	case c.SSO != nil:
		return c.identifyPerson(w, r)
	case c.Login != nil:
		return visitor{}, sso.ErrNoSession
	}
	return visitor{user: User{Addr: addrOf(r)}}, nil
}

func (c *console) sessionOf(r *http.Request) (session, bool) {
	cookie, err := r.Cookie(cookieName)
	if err != nil {
		return session{}, false
	}
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	s := c.sessions.all[cookie.Value]
	return s, time.Now().Before(s.expires) && c.Stamp(s.name) == s.stamp
}

// whileLoggedIn ends a long request when its login expires.
func whileLoggedIn(serve func(*visit)) func(*visit) {
	return func(v *visit) {
		if v.ended != nil {
			ctx, cancel := context.WithTimeoutCause(v.ctx, v.life, sso.ErrExpired)
			defer cancel()
			v.ctx = ctx
		}
		serve(v)
	}
}

// expired reports whether whileLoggedIn has ended the request.
func (v *visit) expired() bool { return errors.Is(context.Cause(v.ctx), sso.ErrExpired) }

func (c *console) login(w http.ResponseWriter, r *http.Request) {
	name, next := r.PostFormValue("user"), r.PostFormValue("next")
	stamp := c.Stamp(name) // first: the password may change during the login
	who, err := c.Login(r.Context(), addrOf(r), name, r.PostFormValue("secret"))
	if err != nil {
		c.showLogin(w, r, "The user, password or token is not valid. After several attempts, wait a minute.", next) // the reason would tell which users exist
		return
	}
	expires := who.Expires
	if latest := time.Now().Add(sessionLife); expires.IsZero() || expires.After(latest) {
		expires = latest
	}
	setCookie(w, r, c.sessions.open(session{who.Principal, who.Groups, expires, name, stamp}), 0)
	redirect(w, r, ownPage(next))
}

// ownPage returns url if it is a page of the console, and the first page if not.
func ownPage(url string) string {
	path, _, _ := strings.Cut(url, "?")
	for _, p := range pages {
		if path == Path+p.path {
			return url
		}
	}
	return Path
}

func (c *console) logout(w http.ResponseWriter, r *http.Request) {
	c.closeSession(w, r)
	if c.SSO == nil || !c.logoutPerson(w, r) {
		redirect(w, r, Path)
	}
}

func (c *console) closeSession(w http.ResponseWriter, r *http.Request) {
	if cookie, err := r.Cookie(cookieName); err == nil {
		c.sessions.mu.Lock()
		delete(c.sessions.all, cookie.Value)
		c.sessions.mu.Unlock()
	}
	setCookie(w, r, "", -1)
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	secure := r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://") // a proxy may end TLS
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: value, Path: prefixOf(r) + Path, MaxAge: maxAge,
		HttpOnly: true, Secure: secure, SameSite: http.SameSiteStrictMode,
	})
}

// askForLogin answers a request that identify has refused.
func (c *console) askForLogin(w http.ResponseWriter, r *http.Request, cause error) {
	failure, next := "", r.URL.RequestURI()
	switch {
	case errors.Is(cause, sso.ErrNoSession):
	case !errors.Is(cause, sso.ErrExpired):
		failure = ssoFailure(cause)
	case r.Method == http.MethodPost:
		failure = "The login has expired, so nothing was changed."
	default:
		leaveFor(w, c.beginURL(next))
	}
	c.showLogin(w, r, failure, next)
}

// showLogin asks for a login, which leads on to the URL next.
func (c *console) showLogin(w http.ResponseWriter, r *http.Request, failure, next string) {
	login := &form{URL: Path + "login", Method: http.MethodPost, Button: "Log in", Fields: []field{
		{Name: "user", Label: "User", Hint: "empty for a token"},
		{Name: "secret", Label: "Password or bearer token", Type: password, Required: true},
		{Name: "next", Type: hidden, Value: next},
	}}
	p := page{Title: "Log in", status: http.StatusUnauthorized}
	if c.SSO != nil {
		p.SSO = c.beginURL(next)
		login.Note = "A login by password or token is valid only on the node where you log in."
	}
	if c.Login == nil {
		login = nil
	}
	p.Panels = []*panel{{Error: failure, Form: login}}
	p.send(w, r)
}

package console

import (
	"crypto/rand"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	cookieName  = "ottla_session"
	sessionLife = 8 * time.Hour
	// Beyond these numbers a login ends the session that expires first.
	maxSessions       = 4096
	maxSessionsOfUser = 16
)

// sessions are the logins of this process, by the random value of their cookie.
type sessions struct {
	mu  sync.Mutex
	all map[string]session
}

type session struct {
	principal string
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

// identify returns the user of a request; false if a login is needed.
func (c *console) identify(r *http.Request) (User, bool) {
	user := User{Addr: addrOf(r)}
	if c.Login == nil {
		return user, true
	}
	cookie, err := r.Cookie(cookieName)
	if err != nil {
		return user, false
	}
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	s := c.sessions.all[cookie.Value]
	user.Principal = s.principal
	return user, time.Now().Before(s.expires) && c.Stamp(s.name) == s.stamp
}

func (c *console) login(w http.ResponseWriter, r *http.Request) {
	name, next := r.PostFormValue("user"), r.PostFormValue("next")
	stamp := c.Stamp(name) // first: the password may change during the login
	principal, expires, err := c.Login(r.Context(), addrOf(r), name, r.PostFormValue("secret"))
	if err != nil {
		showLogin(w, "The user, password or token is not valid. After several attempts, wait a minute.", next) // the reason would tell which users exist
		return
	}
	if latest := time.Now().Add(sessionLife); expires.IsZero() || expires.After(latest) {
		expires = latest
	}
	setCookie(w, r, c.sessions.open(session{principal, expires, name, stamp}), 0)
	http.Redirect(w, r, ownPage(next), http.StatusSeeOther)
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
	if cookie, err := r.Cookie(cookieName); err == nil {
		c.sessions.mu.Lock()
		delete(c.sessions.all, cookie.Value)
		c.sessions.mu.Unlock()
	}
	setCookie(w, r, "", -1)
	http.Redirect(w, r, Path, http.StatusSeeOther)
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: value, Path: Path, MaxAge: maxAge,
		HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	})
}

// showLogin asks for a login, which leads on to the URL next.
func showLogin(w http.ResponseWriter, failure, next string) {
	login := &form{URL: Path + "login", Method: http.MethodPost, Button: "Log in", Fields: []field{
		{Name: "user", Label: "User", Hint: "empty for a token"},
		{Name: "secret", Label: "Password or bearer token", Type: password, Required: true},
		{Name: "next", Type: hidden, Value: next},
	}}
	p := page{Title: "Log in", Panels: []*panel{{Error: failure, Form: login}}, status: http.StatusUnauthorized}
	p.send(w)
}

package sso

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/oauth2"

	"ottla/internal/acl"
	"ottla/internal/security"
)

// Sessions are the logins of browsers. Any node with the same settings can answer any request.
//
//  1. A session is an encrypted cookie. It counts until its tokens expire.
//  2. Before that, its refresh token gets new ones, and with them the current groups.
//  3. A provider may accept a refresh token only once. So the pages of a browser take turns to
//     call Renew early, and a node asks once for all requests with the same cookie (renewal.go).
//  4. If that fails, Current gives ErrExpired. The browser then goes by way of the provider,
//     which asks nothing while its own session lasts.
//  5. A logout revokes the refresh token. So a copy of the cookie ends with step 1. A refresh
//     token that cannot be revoked is not kept.
//
// Rejected: sessions in a topic. The console is needed most when partitions are offline.
type Sessions struct {
	Options
	home, callback string
	provider       *Provider
	cookies        cookies

	mu       sync.Mutex
	renewals map[string]*renewal // by the id of the session
}

// Options are the dependencies of Sessions.
type Options struct {
	// Settings must have an Origin.
	Settings *security.SSO
	// GroupsOf is that of a node. If it is nil, a session has a token instead, from which
	// a cluster reads the groups. Try then finds the token that the cluster takes.
	GroupsOf func(context.Context, *security.Person) (acl.Groups, error)
	Try      TryFunc
	Log      *slog.Logger
}

// Session is the content of a cookie.
type Session struct {
	// ID is the nonce of the login.
	ID, Subject, Name string
	Groups            acl.Groups
	// Access is the bearer token for the cluster, in the form Form.
	Access, Refresh string
	Form            Form `json:",omitempty"`
	// Cognito needs another request for a logout.
	Cognito         bool `json:",omitempty"`
	Renewals        int
	Issued, Expires time.Time
	// Ends is when no renewal helps.
	Ends time.Time

	sealed string // empty if the browser has this version
}

const (
	sessionCookie = "ottla_sso"
	sessionLife   = 8 * time.Hour
	// Longer lives of tokens are cut to these, with and without a refresh token.
	maxRenewableLife = 5 * time.Minute
	maxTokenLife     = time.Hour
)

// The errors of Current and Renew, besides those of a provider that does not answer.
var (
	ErrNoSession = errors.New("a login is required")
	ErrExpired   = errors.New("the login has expired")
)

// NewSessions takes the paths to which a browser returns after a logout and after a login.
func NewSessions(o Options, home, callback string) *Sessions {
	return &Sessions{
		Options: o, home: home, callback: callback,
		provider: NewProvider(o.Settings), cookies: newCookies(o.Settings), renewals: map[string]*renewal{},
	}
}

// URL returns the address of a path for browsers. No header of a request has a part in it.
func (s *Sessions) URL(path string) string { return s.Settings.BaseURL() + path }

// Current returns the session of a request. It renews one in the last quarter of its life.
func (s *Sessions) Current(w http.ResponseWriter, r *http.Request) (Session, error) {
	return s.current(w, r, func(c Session) time.Time { return c.Expires.Add(-c.Expires.Sub(c.Issued) / 4) })
}

// Renew is Current, but renews from Session.Due on.
func (s *Sessions) Renew(w http.ResponseWriter, r *http.Request) (Session, error) {
	return s.current(w, r, Session.Due)
}

// Due returns when a page should call Renew.
func (c Session) Due() time.Time {
	if c.Refresh == "" {
		return c.Expires
	}
	return c.Issued.Add(c.Expires.Sub(c.Issued) / 2)
}

func (s *Sessions) current(w http.ResponseWriter, r *http.Request, due func(Session) time.Time) (Session, error) {
	var c Session
	if !s.cookies.read(r, sessionCookie, &c) || !s.Settings.Now().Before(c.Ends) || s.LoggedOut(c) {
		return Session{}, ErrNoSession
	}
	var err error
	if c.Refresh != "" && !s.Settings.Now().Before(due(c)) {
		c, err = s.renew(r.Context(), c, due)
	}
	if s.LoggedOut(c) {
		return Session{}, ErrNoSession
	}
	if c.sealed != "" {
		s.cookies.write(w, r, sessionCookie, c.sealed, 0)
	}
	// A failure leaves the cookie alone: another node may just have sent a newer one.
	switch {
	case s.Settings.Now().Before(c.Expires):
		return c, nil
	case err == nil, errors.Is(err, ErrEnded):
		return Session{}, ErrExpired
	}
	return Session{}, err
}

// withTokens returns a session with what a provider's answer says.
func (s *Sessions) withTokens(ctx context.Context, d *discovery, c Session, tokens *oauth2.Token) (Session, error) {
	person, err := s.provider.verify(ctx, d, c, tokens)
	if err == nil && person.ID != nil {
		c.Cognito = person.ID["cognito:username"] != nil || person.ID["cognito:groups"] != nil
		c.Name, err = s.Settings.NameOf(ctx, person)
	}
	if err == nil {
		err = s.setRights(ctx, &c, person, tokens)
	}
	if err != nil {
		return Session{}, err
	}
	life := lifeOf(tokens, maxTokenLife)
	if c.Refresh = ""; d.Revocation != "" && tokens.RefreshToken != "" {
		c.Refresh, life = tokens.RefreshToken, min(life, maxRenewableLife)
	}
	if person.Unanswered {
		life = min(life, security.UnansweredLife)
	}
	c.Subject, c.Issued = person.Subject, s.Settings.Now()
	if _, end := security.Validity(idTokenOf(tokens)); !end.IsZero() {
		life = min(life, end.Sub(c.Issued))
	}
	c.Expires = c.Issued.Add(min(life, c.Ends.Sub(c.Issued)))
	c.sealed, err = s.cookies.seal(sessionCookie, c)
	return c, err
}

// setRights gives a session its groups, or its token for the cluster.
func (s *Sessions) setRights(ctx context.Context, c *Session, person *security.Person, tokens *oauth2.Token) (err error) {
	if s.GroupsOf != nil {
		known := !c.Groups.Incomplete()
		if c.Groups, err = s.GroupsOf(ctx, person); known && c.Groups.Incomplete() && person.ID == nil {
			return errNoIDToken // only a new login brings the groups
		}
		return err
	}
	if c.Renewals == 0 {
		// The pages explain a cluster that is down.
		if c.Form, _, err = Choose(ctx, idTokenOf(tokens), tokens.AccessToken, s.Try); errors.Is(err, ErrRefused) {
			return err
		}
	}
	c.Access = c.Form.of(idTokenOf(tokens), tokens.AccessToken)
	return nil
}

func (s *Sessions) logged(err error) error {
	if err != nil {
		s.Log.Warn("single sign-on has failed", "error", err)
	}
	return err
}

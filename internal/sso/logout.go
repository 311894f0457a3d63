package sso

import (
	"context"
	"net/http"
	"slices"
)

// maxHintBytes keeps the address of a logout within what web servers take.
const maxHintBytes = 3000

// LoggedOut reports whether this node has seen the logout of a session.
func (s *Sessions) LoggedOut(c Session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.renewals[c.ID]
	return n != nil && n.loggedOut.Load()
}

// Logout ends the session of a request, also if the provider fails. It returns the page
// that ends the provider's own session, if there is one.
func (s *Sessions) Logout(w http.ResponseWriter, r *http.Request) (address string, err error) {
	s.cookies.write(w, r, sessionCookie, "", 0)
	var c Session
	if !s.cookies.read(r, sessionCookie, &c) {
		return "", nil
	}
	n := s.renewalOf(c)
	n.loggedOut.Store(true)
	n.asking.Lock()
	defer n.asking.Unlock()
	c, n.result = n.newest(c, s.Settings.Now()), Session{}
	err = s.provider.call(context.WithoutCancel(r.Context()), func(ctx context.Context, d *discovery) error {
		hint, err := s.revoke(ctx, d, c.Refresh)
		address = s.endSessionURL(d, hint, c.Cognito)
		return err
	})
	return address, s.logged(err)
}

// revoke first gets an ID token. Providers want one for a logout, and the cookie has no room for it.
func (s *Sessions) revoke(ctx context.Context, d *discovery, refresh string) (idToken string, _ error) {
	if refresh == "" {
		return "", nil
	}
	all := []string{refresh}
	if last, err := d.refresh(ctx, refresh); err == nil {
		idToken, all = idTokenOf(last), append(all, last.RefreshToken)
	}
	for _, token := range slices.Compact(all) {
		if err := s.provider.revoke(ctx, d, token); err != nil {
			return idToken, err
		}
	}
	return idToken, nil
}

func (s *Sessions) endSessionURL(d *discovery, hint string, cognito bool) string {
	u, err := s.Settings.ParseURL(d.EndSession)
	if err != nil {
		return "" // the provider has none
	}
	q := u.Query()
	q.Set("client_id", s.Settings.ClientID)
	q.Set("post_logout_redirect_uri", s.URL(s.home))
	if cognito { // it knows only its own name for the parameter
		q.Set("logout_uri", s.URL(s.home))
	}
	if hint != "" && len(hint) <= maxHintBytes {
		q.Set("id_token_hint", hint)
	}
	u.RawQuery = q.Encode()
	return u.String()
}

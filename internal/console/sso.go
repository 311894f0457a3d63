package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"ottla/internal/acl"
	"ottla/internal/sso"
)

const (
	beginPath    = Path + "sso/login"
	callbackPath = Path + "sso/callback"
	renewPath    = Path + "sso/renew"
	// minRenewPause keeps a page that has just loaded from repeating the renewal of the page before.
	minRenewPause = 2 * time.Second
)

func (c *console) routeSSO(mux *http.ServeMux, origins *http.CrossOriginProtection) {
	c.people = sso.NewSessions(*c.SSO, Path, callbackPath)
	// A proxy may replace the Host header.
	_ = origins.AddTrustedOrigin(c.SSO.Settings.Origin.String()) // it has only scheme and host
	mux.HandleFunc("GET "+beginPath, c.beginSSO)
	mux.HandleFunc("GET "+callbackPath, c.finishSSO)
	mux.HandleFunc("POST "+renewPath, c.renewSSO)
}

// identifyPerson is identify for single sign-on.
func (c *console) identifyPerson(w http.ResponseWriter, r *http.Request) (visitor, error) {
	s, err := c.people.Current(w, r)
	if err != nil {
		return visitor{}, err
	}
	now := c.SSO.Settings.Now()
	who := visitor{
		user: User{Groups: s.Groups, Token: s.Access, Addr: addrOf(r)}, shownAs: s.Name,
		life: s.Expires.Sub(now), renewIn: max(minRenewPause, s.Due().Sub(now)),
		ended: func() bool { return c.people.LoggedOut(s) },
	}
	if c.SSO.GroupsOf != nil { // otherwise only the cluster knows the principal
		who.user.Principal = acl.PersonPrefix + s.Name
		who.shownAs = who.user.Principal
	}
	return who, nil
}

// beginURL has the configured host, to which the provider sends the browser back.
func (c *console) beginURL(next string) string {
	return c.people.URL(beginPath) + "?next=" + url.QueryEscape(ownPage(next))
}

func (c *console) beginSSO(w http.ResponseWriter, r *http.Request) {
	next := ownPage(r.URL.Query().Get("next"))
	address, err := c.people.Begin(w, r, next)
	if err != nil {
		c.showLogin(w, r, ssoFailure(err), next)
		return
	}
	http.Redirect(w, r, address, http.StatusSeeOther)
}

func (c *console) finishSSO(w http.ResponseWriter, r *http.Request) {
	next, err := c.people.Finish(w, r)
	if err != nil {
		c.showLogin(w, r, ssoFailure(err), next)
		return
	}
	c.closeSession(w, r) // it would win
	redirect(w, r, ownPage(next))
}

// renewSSO answers with the milliseconds after which console.js asks again.
func (c *console) renewSSO(w http.ResponseWriter, r *http.Request) {
	switch s, err := c.people.Renew(w, r); {
	case errors.Is(err, sso.ErrNoSession), errors.Is(err, sso.ErrExpired):
		http.Error(w, err.Error(), http.StatusUnauthorized)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadGateway)
	default:
		fmt.Fprint(w, max(minRenewPause, s.Due().Sub(c.SSO.Settings.Now())).Milliseconds())
	}
}

// logoutPerson reports whether it has answered the request.
func (c *console) logoutPerson(w http.ResponseWriter, r *http.Request) bool {
	address, err := c.people.Logout(w, r)
	if address == "" && err == nil {
		return false
	}
	box := &panel{Blocks: []block{{Text: "You are logged out of the console."}}, Links: []link{{Text: "Log out at the identity provider", URL: address}}}
	if err != nil {
		box.Error = "The identity provider could not be told of the logout, so end your session there too. The error was: " + err.Error()
	} else {
		leaveFor(w, address)
	}
	p := page{Title: "Logged out", Panels: []*panel{box}, status: http.StatusOK}
	p.send(w, r)
	return true
}

// leaveFor sends the browser on after it has shown the page. The policy lets no form
// be redirected to another site.
func leaveFor(w http.ResponseWriter, address string) { w.Header().Set("Refresh", "0; url="+address) }

func ssoFailure(err error) string { return "Single sign-on has failed: " + err.Error() }

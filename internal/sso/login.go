package sso

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// attempt is a login while the browser is at the provider. Its state is in the name of
// its cookie, so several tabs can log in at once.
type attempt struct {
	Nonce, Verifier, Next string
	Expires               time.Time
}

const (
	attemptCookie = "ottla_login_"
	attemptLife   = 15 * time.Minute
	// maxAttemptBytes limits the cookies of a browser's attempts.
	maxAttemptBytes = 3000
	maxNextBytes    = 1500
)

// Begin starts a login, and returns the provider's page for it.
func (s *Sessions) Begin(w http.ResponseWriter, r *http.Request, next string) (address string, err error) {
	if len(next) > maxNextBytes {
		next = ""
	}
	state := rand.Text()
	a := attempt{Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Next: next, Expires: s.Settings.Now().Add(attemptLife)}
	sealed, err := s.cookies.seal(attemptCookie+state, a)
	if err != nil {
		return "", err
	}
	err = s.provider.call(r.Context(), func(_ context.Context, d *discovery) error {
		address = d.client.AuthCodeURL(state, s.provider.authorization(s.returnAddress(), oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))...)
		_, err := s.Settings.ParseURL(address)
		return err
	})
	if err != nil {
		return "", s.logged(err)
	}
	s.trimAttempts(w, r, maxAttemptBytes-len(sealed))
	s.cookies.write(w, r, attemptCookie+state, sealed, int(attemptLife.Seconds()))
	return address, nil
}

func (s *Sessions) returnAddress() oauth2.AuthCodeOption {
	return oauth2.SetAuthURLParam("redirect_uri", s.URL(s.callback))
}

// trimAttempts deletes the oldest attempts, which browsers list first.
func (s *Sessions) trimAttempts(w http.ResponseWriter, r *http.Request, room int) {
	for _, c := range slices.Backward(r.Cookies()) {
		if !strings.HasPrefix(c.Name, s.cookies.prefixed(attemptCookie)) {
			continue
		}
		if room -= len(c.Name) + len(c.Value); room < 0 {
			s.cookies.set(w, c.Name, "", -1)
		}
	}
}

// Finish takes the browser back from the provider and opens its session. It returns what Begin got as next.
func (s *Sessions) Finish(w http.ResponseWriter, r *http.Request) (next string, _ error) {
	var a attempt
	name := attemptCookie + r.URL.Query().Get("state")
	if !s.cookies.read(r, name, &a) || s.Settings.Now().After(a.Expires) {
		return "", errors.New("this login is too old or was not begun in this browser, or the nodes have different cookie keys")
	}
	s.cookies.write(w, r, name, "", 0)
	opened, err := s.redeem(r, a)
	s.cookies.write(w, r, sessionCookie, opened.sealed, 0) // a failure deletes an older session
	return a.Next, s.logged(err)
}

func (s *Sessions) redeem(r *http.Request, a attempt) (opened Session, err error) {
	if err := s.provider.checkAnswer(r.URL.Query()); err != nil {
		return opened, err
	}
	err = s.provider.call(r.Context(), func(ctx context.Context, d *discovery) error {
		tokens, err := d.client.Exchange(ctx, r.URL.Query().Get("code"), s.returnAddress(), oauth2.VerifierOption(a.Verifier))
		if err != nil {
			return err
		}
		opened, err = s.withTokens(ctx, d, Session{ID: a.Nonce, Ends: s.Settings.Now().Add(sessionLife)}, tokens)
		return err
	})
	return opened, err
}

package security

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/internal/config"
)

type discovered struct {
	provider *oidc.Provider
	at       time.Time
}

// discoveryLife is also how long a withdrawn key stays valid in the console.
const discoveryLife = time.Hour

// Discover returns what the provider says of itself.
func (o *SSO) Discover(ctx context.Context) (*oidc.Provider, error) {
	if d := o.known.Load(); d != nil && o.Now().Sub(d.at).Abs() < discoveryLife {
		return d.provider, nil
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, o.HTTP), o.Issuer)
	if err != nil {
		return nil, fmt.Errorf("cannot read the settings of the identity provider %s: %.400s", o.Issuer, err.Error())
	}
	o.known.Store(&discovered{provider, o.Now()})
	return provider, nil
}

// userinfoCache has the recent answers of the userinfo endpoint, by access token. A command
// logs in on each connection, and providers limit the rate of requests.
type userinfoCache struct {
	mu      sync.Mutex
	answers map[[sha256.Size]byte]*userinfoAnswer
	calls   chan struct{}
}

// userinfoAnswer may be read after done is closed.
type userinfoAnswer struct {
	done  chan struct{}
	text  json.RawMessage
	err   error
	asked time.Time
}

const (
	userinfoLife, failedUserinfoLife = time.Minute, 15 * time.Second
	// userinfoTimeout limits a call, and the wait before it. Both together end before a client gives up its login.
	userinfoTimeout = 4 * time.Second

	maxUserinfoCalls   = 8
	maxUserinfoAnswers = 512
	maxUserinfoBytes   = 128 << 10
)

func (a *userinfoAnswer) outdated(now time.Time) bool {
	select {
	case <-a.done:
		age := now.Sub(a.asked).Abs()
		return age >= userinfoLife || a.err != nil && age >= failedUserinfoLife
	default:
		return false
	}
}

// entry tells whether the caller must fill the answer.
func (c *userinfoCache) entry(token string, now time.Time) (_ *userinfoAnswer, isNew bool) {
	key := sha256.Sum256([]byte(token))
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.answers[key]; a != nil && !a.outdated(now) {
		return a, false
	}
	if c.answers == nil || len(c.answers) >= maxUserinfoAnswers {
		c.answers = map[[sha256.Size]byte]*userinfoAnswer{}
	}
	c.answers[key] = &userinfoAnswer{done: make(chan struct{}), asked: now}
	return c.answers[key], true
}

// userinfoOf returns the claims that the provider has for a person (OpenID Connect Core, 5.3).
func (o *SSO) userinfoOf(ctx context.Context, p *Person) (claims Claims, _ error) {
	// A provider may filter the groups by client. A person could then escape a denial with the token of another application.
	if p.anyClient && !o.sameUserinfo {
		return nil, fmt.Errorf("the access token could be another client's: if your provider's userinfo is the same for all clients, set %s=true on the nodes", config.SSOUserinfoSame)
	}
	a, isNew := o.userinfo.entry(p.AccessToken, o.Now())
	if isNew {
		a.text, a.err = o.askUserinfo(context.WithoutCancel(ctx), p.AccessToken) // others wait for it
		close(a.done)
	}
	<-a.done
	if a.err != nil {
		p.Unanswered = true
		return nil, fmt.Errorf("the userinfo endpoint has failed: %.300q", strings.ReplaceAll(a.err.Error(), p.AccessToken, "[token]"))
	}
	if json.Unmarshal(a.text, &claims) != nil || claims["sub"] == nil || p.Subject != "" && claims["sub"] != p.Subject {
		return nil, errors.New("the userinfo endpoint describes another person than the ID token")
	}
	return claims, nil
}

func (o *SSO) askUserinfo(ctx context.Context, token string) (text json.RawMessage, _ error) {
	select {
	case o.userinfo.calls <- struct{}{}:
		defer func() { <-o.userinfo.calls }()
	case <-time.After(userinfoTimeout):
		return nil, errors.New("too many requests are already waiting for this endpoint")
	}
	// The call has its own time. Otherwise each call of a long queue would begin just before its deadline.
	ctx, cancel := context.WithTimeout(ctx, userinfoTimeout)
	defer cancel()
	provider, err := o.Discover(ctx)
	if err != nil {
		return nil, err
	}
	info, err := provider.UserInfo(oidc.ClientContext(ctx, o.HTTP), oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token}))
	if err == nil {
		err = info.Claims(&text)
	}
	if len(text) > maxUserinfoBytes {
		return nil, fmt.Errorf("its answer has more than %d bytes", maxUserinfoBytes)
	}
	return text, err
}

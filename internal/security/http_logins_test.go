package security

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/config"
)

// loginRig is a node whose users ann and bob have the password "right".
type loginRig struct {
	*Node
	t   *testing.T
	now time.Time
}

func newLoginRig(t *testing.T) *loginRig {
	n, l := &loginRig{t: t}, new(Listener)
	l.state.Store(&state{plain: newPlainUsers(map[string]string{"user_ann": "right", "user_bob": "right"})})
	n.Node = &Node{
		env:    Env{Now: func() time.Time { return n.now }, Log: slog.New(slog.DiscardHandler)},
		static: &config.Broker{HTTP: config.HTTP{LoginFailures: 10}}, listeners: []*Listener{l},
	}
	return n
}

func (n *loginRig) try(peer, user string, secret any) string {
	switch _, err := n.Login(n.t.Context(), netip.MustParseAddr(peer), user, fmt.Sprint(secret)); {
	case errors.Is(err, ErrTooManyLogins):
		return "limited"
	case err != nil:
		return "wrong"
	}
	return "accepted"
}

func (n *loginRig) want(peer, user string, secret any, want string) {
	n.t.Helper()
	if got := n.try(peer, user, secret); got != want {
		n.t.Fatalf("%q at %s with %v is %s, want %s", user, peer, secret, got, want)
	}
}

func TestOldSecretsLockNobodyOut(t *testing.T) {
	n := newLoginRig(t)
	for range 200 {
		n.want("::1", "ann", "old", "wrong")
		n.want("::1", "", "expired", "wrong")
	}
	n.want("::1", "ann", "right", "accepted")
	n.want("::1", "bob", "right", "accepted")
	n.want("::1", "user", "pencil", "wrong")
	n.users.Store(newUsers(imageOf(t, rfcUser), "", ""))
	n.want("::1", "user", "pencil", "accepted")
}

// Concurrent requests give no more guesses. A network has a larger limit than an address.
func TestGuessesAreLimited(t *testing.T) {
	n := newLoginRig(t)
	n.users.Store(newUsers(imageOf(t, rfcUser), "", ""))
	n.want("::1", "ann", "right", "accepted")
	var all sync.WaitGroup
	var checked atomic.Int32
	for i := range 50 {
		all.Go(func() {
			if n.try("::1", "ann", i) == "wrong" {
				checked.Add(1)
			}
		})
	}
	all.Wait()
	if checked.Load() != 10 {
		t.Errorf("%d passwords were checked", checked.Load())
	}
	n.want("::1", "ann", "right", "limited")
	n.want("::1", "bob", "right", "accepted")
	n.want("10.0.0.1", "ann", "right", "accepted")
	n.now = n.now.Add(time.Minute)
	n.want("::1", "ann", "right", "accepted")

	for i := range 1000 {
		n.want(fmt.Sprint("fd00::", i), "", "guess", "wrong")
	}
	n.want("fd00::ffff", "", "guess", "limited")
}

func TestGuessesAcrossNamesAreLimited(t *testing.T) {
	n := newLoginRig(t)
	n.want("::1", "ann", "right", "accepted")
	n.want("10.0.0.1", "bob", "right", "accepted")
	for i := range 100 {
		n.want("::1", fmt.Sprint("user", i), "guess", "wrong")
	}
	n.want("::1", "bob", "right", "limited")
	for i := range 10 { // ann is known at this address, and has only her own limit
		n.want("::1", "ann", "right", "accepted")
		n.want("::1", "ann", i, "limited")
	}
	n.want("::1", "ann", "right", "limited")
}

// A known password does not wait while the guess of another address is checked.
func TestGuessesDelayNoKnownLogin(t *testing.T) {
	n := newLoginRig(t)
	n.users.Store(newUsers(imageOf(t, rfcUser), "", ""))
	known := func() {
		if _, err := n.Login(t.Context(), netip.MustParseAddr("10.0.0.1"), "user", "pencil"); err != nil {
			t.Error(err)
		}
	}
	known()
	n.now = n.now.Add(time.Hour)
	n.logins.deriving.Lock() // a guess that takes long
	var guess sync.WaitGroup
	guess.Go(func() { n.Login(t.Context(), netip.MustParseAddr("10.0.0.2"), "user", "guess") })
	known()
	n.logins.deriving.Unlock()
	guess.Wait()
	if len(n.logins.turns) != 0 {
		t.Errorf("%d turns are left", len(n.logins.turns))
	}
}

// Failures of many addresses end no lockout, and do not lift the limit of further addresses.
func TestLockoutsOutliveACrowd(t *testing.T) {
	n := newLoginRig(t)
	lockOut := func(peer string) {
		for i := range 10 {
			n.want(peer, "ann", i, "wrong")
		}
	}
	lockOut("192.168.0.1")
	for i := range 2 * maxRemembered {
		n.try(fmt.Sprintf("10.0.%d.%d", i/250, i%250+1), "", "guess")
	}
	if len(n.logins.byAddress) > maxRemembered+1 || len(n.logins.guesses) > maxRemembered {
		t.Errorf("%d addresses and %d sources", len(n.logins.byAddress), len(n.logins.guesses))
	}
	lockOut("172.16.0.1")
	n.want("192.168.0.1", "ann", "right", "limited")
	n.want("172.16.0.1", "ann", "right", "limited")
}

func TestFailedLoginsAreLoggedAndCounted(t *testing.T) {
	var log strings.Builder
	n := newLoginRig(t)
	n.env.Log = slog.New(slog.NewTextHandler(&log, nil))
	n.try("10.0.0.1", "bob", "right")
	for i := range 12 {
		n.try("10.0.0.1", "ann", fmt.Sprint("hush", i))
	}
	text, failed := log.String(), n.FailedHTTPLogins().Load()
	if failed != 12 || strings.Count(text, "peer=10.0.0.1") != 12 || strings.Count(text, "ann") != 12 || strings.Contains(text, "hush") {
		t.Errorf("%d failures:\n%s", failed, text)
	}
}

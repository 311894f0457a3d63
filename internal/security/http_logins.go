package security

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/xsync"
)

// recentLogins has the accepted credentials, and the guesses of the current minute.
// HTTP clients log in with each request, and a password costs milliseconds.
//
// A guess is a wrong secret that its source has not sent before. So a program that repeats
// an old password makes one guess a minute.
type recentLogins struct {
	salt   string
	failed atomic.Int64 // see FailedHTTPLogins
	// deriving is held while a password is hashed, so guesses take one processor at most.
	deriving xsync.Mutex

	mu       sync.Mutex
	turns    map[netip.Addr]*turn // by origin
	accepted map[loginKey]Identity
	known    map[loginSource]bool // those that have had a right password

	since     time.Time
	guesses   map[loginSource][]uint64
	byAddress map[netip.Addr]int
	byOrigin  map[netip.Addr]int
}

// Each of the limits of a source, an address and an IPv6 network is limitFactor times the one before.
const limitFactor = 10

// maxRemembered bounds the tables of recentLogins.
const maxRemembered = 10_000

// loginSource is a user at an address. It has the digest of the name, because clients choose its length.
type loginSource struct {
	peer netip.Addr
	name string
}

// loginKey includes the user's Stamp in its digest, so that a changed password counts at once.
type loginKey struct{ user, digest string }

// loginAttempt is one login. The user of a token is empty.
type loginAttempt struct {
	loginSource
	loginKey
}

func (r *recentLogins) newAttempt(peer netip.Addr, user, stamp, secret string) loginAttempt {
	digest := func(text string) string { return string(scram256.mac([]byte(r.salt), text)) }
	return loginAttempt{loginSource{peer, digest(user)}, loginKey{user, digest(digest(stamp) + secret)}}
}

func (a loginAttempt) guess() uint64 { return binary.BigEndian.Uint64([]byte(a.digest)) }

// turn is the lock of an origin. It exists while requests hold it or wait for it.
type turn struct {
	xsync.Mutex
	requests int
}

// takeTurn waits for the earlier logins of an origin.
func (r *recentLogins) takeTurn(origin netip.Addr) (end func()) {
	r.mu.Lock()
	if r.turns == nil {
		r.turns = map[netip.Addr]*turn{}
	}
	t := r.turns[origin]
	if t == nil {
		t = new(turn)
		r.turns[origin] = t
	}
	t.requests++
	r.mu.Unlock()
	t.Lock()
	return func() {
		t.Unlock()
		r.mu.Lock()
		defer r.mu.Unlock()
		t.requests--
		if t.requests == 0 {
			delete(r.turns, origin)
		}
	}
}

// find returns the zero Identity and no error if the credentials must be checked. limit is
// that of a source. The cache would confirm a right guess, so it answers only where a wrong
// one counts. Tokens are exempt, because nobody can guess one.
func (r *recentLogins) find(now time.Time, a loginAttempt, limit int) (Identity, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	password, known := a.user != "", r.known[a.loginSource]
	exhausted := r.byAddress[r.countedAs(a.peer)] >= limit*limitFactor || r.byOrigin[Origin(a.peer)] >= limit*limitFactor*limitFactor
	switch who, cached := r.accepted[a.loginKey]; {
	case password && (len(r.guesses[a.loginSource]) >= limit || exhausted && !known):
		return Identity{}, ErrTooManyLogins
	case cached && (who.Expires.IsZero() || now.Before(who.Expires)):
		r.accept(a, who)
		return who, nil
	case exhausted:
		if known {
			r.count(a)
		}
		return Identity{}, ErrTooManyLogins
	case password && r.repeats(a): // a token may have become valid
		return Identity{}, wrongPassword(a.user)
	}
	return Identity{}, nil
}

func (r *recentLogins) expire(now time.Time) {
	if r.guesses == nil || now.Sub(r.since).Abs() >= time.Minute {
		r.since, r.guesses, r.byAddress, r.byOrigin = now, map[loginSource][]uint64{}, map[netip.Addr]int{}, map[netip.Addr]int{}
		// The key of a token may have been withdrawn. A password has its stamp.
		maps.DeleteFunc(r.accepted, func(key loginKey, _ Identity) bool { return key.user == "" })
	}
}

// add records the result of a check.
func (r *recentLogins) add(a loginAttempt, who Identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if who.Principal == "" {
		r.count(a)
	} else {
		r.accept(a, who)
	}
}

func (r *recentLogins) accept(a loginAttempt, who Identity) {
	r.accepted = remember(r.accepted, a.loginKey, who)
	if a.user != "" {
		r.known = remember(r.known, a.loginSource, true)
	}
}

// remember starts a new table when the old one is full.
func remember[K comparable, V any](table map[K]V, key K, value V) map[K]V {
	if table == nil || len(table) >= maxRemembered {
		table = map[K]V{}
	}
	table[key] = value
	return table
}

func (r *recentLogins) repeats(a loginAttempt) bool {
	return slices.Contains(r.guesses[a.loginSource], a.guess())
}

// count counts a guess. Without space for its source, the whole address gets the limit of a source.
func (r *recentLogins) count(a loginAttempt) {
	if r.repeats(a) {
		return
	}
	weight := limitFactor
	if earlier := r.guesses[a.loginSource]; earlier != nil || len(r.guesses) < maxRemembered || r.known[a.loginSource] {
		r.guesses[a.loginSource], weight = append(earlier, a.guess()), 1
	}
	peer := r.countedAs(a.peer)
	r.byAddress[peer] += weight
	r.byOrigin[Origin(peer)]++
}

// countedAs returns the address under which the guesses of a peer count. When
// there is no space for more addresses, it is the peer's /16 network. So the table
// has a bound, and no guess is forgotten.
func (r *recentLogins) countedAs(peer netip.Addr) netip.Addr {
	if len(r.byAddress) < maxRemembered || r.byAddress[peer] > 0 {
		return peer
	}
	return netip.PrefixFrom(peer, 16).Masked().Addr()
}

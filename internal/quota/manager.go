package quota

import (
	"maps"
	"math"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

const (
	// maxAccounts bounds the accounts that default quotas make. Further clients of
	// a rule share one account.
	maxAccounts = 10_000
	// keptName is the number of bytes of a client id that tell the accounts of a
	// default quota apart.
	keptName = 256
)

// Manager holds the quotas and accounts of a node. Its methods may be called
// concurrently. Only Store may wait. A client without a quota takes no lock.
type Manager struct {
	config  func() *config.Broker
	elapsed func() time.Duration
	rules   atomic.Pointer[rules]
	storage storageQuotas

	mu       sync.Mutex
	accounts map[key]*account
	accepts  map[string]account // max.connection.creation.rate by listener; "" is the broker
	logins   map[string]int     // open connections by user; the limits of connections bound it
	sweepAt  time.Duration      // the earliest time for the next search for idle accounts
	// uses counts the uses of all accounts. scrapedUses is its value at the last call of Metrics.
	uses, scrapedUses uint64
}

// New returns a manager without quotas. elapsed is a monotonic clock.
func New(config func() *config.Broker, elapsed func() time.Duration) *Manager {
	return &Manager{config: config, elapsed: elapsed, accounts: map[key]*account{}, accepts: map[string]account{}, logins: map[string]int{}}
}

// Follow takes a change of the committed metadata. One goroutine calls it.
func (m *Manager) Follow(image *metadata.Image, delta *metadata.Delta) {
	m.storage.follow(image, delta)
	if !delta.ClientQuotas {
		return
	}
	r := newRules(image)
	m.rules.Store(r)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.drop(func(k key, _ *account) bool { return r == nil || r.limits[k.keep(exactly)] == 0 })
}

func (m *Manager) drop(unused func(key, *account) bool) {
	maps.DeleteFunc(m.accounts, func(k key, a *account) bool {
		a.closed = unused(k, a)
		return a.closed
	})
}

// Any tells whether a client quota exists. A nil Manager has none.
func (m *Manager) Any() bool { return m != nil && m.rules.Load() != nil }

// Now reads the manager's clock.
func (m *Manager) Now() time.Duration { return m.elapsed() }

// Payer is a Client with its limits and accounts. A connection keeps one, so that
// its requests look nothing up. One goroutine at a time may use it.
type Payer struct {
	client Client
	rules  *rules
	rates  [Storage]struct {
		limit   float64
		window  time.Duration
		account *account // nil before the first charge
	}
}

// Payer returns the Payer of a client. That is last, unless last is nil or the client
// or the quotas have changed.
func (m *Manager) Payer(last *Payer, c Client) *Payer {
	c.ID = c.ID[:min(len(c.ID), maxName+1)] // no rule has a longer one
	r := m.rules.Load()
	if last != nil && last.rules == r && last.client == c {
		return last
	}
	p := &Payer{client: Client{c.User, strings.Clone(c.ID)}, rules: r}
	for kind := range Storage {
		_, p.rates[kind].limit = r.find(kind, c)
		p.rates[kind].window = m.window(kind)
	}
	return p
}

// Has reports whether the client has a quota of a rate.
func (p *Payer) Has(kind Kind) bool { return p.rates[kind].limit > 0 }

// with calls f with the client's account, locked and refilled, if there is a quota.
// It returns f's result as a throttle time.
func (m *Manager) with(kind Kind, p *Payer, f func(a *account, now time.Duration) time.Duration) time.Duration {
	if !p.Has(kind) {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, rate := m.elapsed(), &p.rates[kind]
	a := rate.account
	if a == nil || a.closed {
		k, _ := p.rules.find(kind, p.client)
		if a = m.open(k, now); len(m.accounts) <= maxAccounts { // a shared account is not for ever
			rate.account = a
		}
	}
	m.noteUse(a)
	a.refill(now, rate.window, rate.limit, kind < Mutation)
	throttle := max(0, f(a, now))
	a.throttled += throttle
	a.unclocked = min(-a.debt(now), time.Millisecond)
	return throttle
}

// chargeSmall charges an amount if that needs no clock, or if there is no quota.
func (m *Manager) chargeSmall(kind Kind, p *Payer, amount float64) bool {
	if !p.Has(kind) {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	rate := &p.rates[kind]
	charged := rate.account.chargeUnclocked(amount, rate.limit)
	if charged {
		m.noteUse(rate.account)
	}
	return charged
}

// window is the time whose quota a burst may use. Kafka does not count the running
// sample, except for mutations.
func (m *Manager) window(kind Kind) time.Duration {
	w, running := m.config().Quotas.Clients, 1
	if kind == Mutation {
		w, running = m.config().Quotas.Mutations, 0
	}
	return time.Duration(min(float64(max(1, w.Samples-running))*float64(w.Length), float64(maxThrottle)))
}

func (m *Manager) sample() time.Duration { return m.config().Quotas.Clients.Length }

func (m *Manager) open(k key, now time.Duration) *account {
	if k.level.id == byDefault {
		k.ID = k.ID[:min(len(k.ID), keptName)]
	}
	if a := m.accounts[k]; a != nil {
		return a
	}
	if len(m.accounts) >= maxAccounts && now >= m.sweepAt {
		m.sweepAt = now + time.Second
		m.drop(func(_ key, a *account) bool { return a.idle(now) })
	}
	if len(m.accounts) >= maxAccounts {
		k = k.keep(exactly)
	}
	if m.accounts[k] == nil {
		k.ID = strings.Clone(k.ID)
		m.accounts[k] = &account{}
	}
	return m.accounts[k]
}

// ChargeBytes charges bytes of Produce or Fetch and returns the throttle time.
func (m *Manager) ChargeBytes(kind Kind, p *Payer, bytes int) time.Duration {
	if m.chargeSmall(kind, p, float64(bytes)) {
		return 0
	}
	return m.with(kind, p, func(a *account, now time.Duration) time.Duration {
		a.charge(now, float64(bytes), maxThrottle)
		return a.debt(now)
	})
}

// AdmitBytes charges written bytes of a client that has no connection to mute, and returns the
// throttle time. If that is above most already, the bytes are refused and not charged.
func (m *Manager) AdmitBytes(c Client, bytes int, most time.Duration) (throttle time.Duration, ok bool) {
	ok = true
	throttle = m.with(Produce, m.Payer(nil, c), func(a *account, now time.Duration) time.Duration {
		if ok = a.debt(now) <= most; ok {
			a.charge(now, float64(bytes), maxThrottle)
		}
		return a.debt(now)
	})
	return throttle, ok
}

// ChargeTime charges the time of a request and returns the throttle time. It is one
// sample at most, so that a pause of the process does not expel a group's members.
func (m *Manager) ChargeTime(p *Payer, took time.Duration) time.Duration {
	if m.chargeSmall(Request, p, 100*took.Seconds()) {
		return 0
	}
	return m.with(Request, p, func(a *account, now time.Duration) time.Duration {
		a.charge(now, 100*took.Seconds(), a.window)
		return min(a.debt(now), m.sample())
	})
}

// FetchLimit returns how many bytes a fetch should return at most: the client's
// credit and one sample. over tells that the client is above its quota already.
func (m *Manager) FetchLimit(p *Payer) (bytes int, over bool) {
	bytes = math.MaxInt32
	m.with(Fetch, p, func(a *account, now time.Duration) time.Duration {
		credit := max(0, -a.debt(now)) + m.sample()
		bytes, over = int(min(a.limit*credit.Seconds(), math.MaxInt32)), a.debt(now) >= time.Millisecond
		return 0
	})
	return bytes, over
}

// Mutate charges partitions that are created or deleted. Any number passes while
// the client has no debt. With a debt, a strict request is refused and not charged
// (KIP-599). A strict request that passes is not throttled.
func (m *Manager) Mutate(c Client, partitions int, strict bool) (throttle time.Duration, ok bool) {
	throttle = m.with(Mutation, m.Payer(nil, c), func(a *account, now time.Duration) time.Duration {
		if strict && a.debt(now) >= time.Millisecond {
			return a.debt(now)
		}
		a.charge(now, float64(partitions), maxThrottle)
		if strict {
			return 0
		}
		return a.debt(now)
	})
	return throttle, !strict || throttle == 0
}

// Connect charges a new connection to its address. If the result is positive, the
// connection is not charged. The caller holds it that long and closes it (KIP-612).
func (m *Manager) Connect(ip netip.Addr) time.Duration {
	return m.with(Connection, m.Payer(nil, Client{User: addressName(ip)}), func(a *account, now time.Duration) time.Duration {
		after := *a
		after.charge(now, 1, m.sample())
		if after.debt(now) <= 0 {
			*a = after
		}
		return after.debt(now)
	})
}

// Accept charges a new connection to max.connection.creation.rate of its listener,
// and to that of the broker unless the listener is for nodes. It returns how long the
// listener must pause.
func (m *Manager) Accept(listener string, forNodes bool) time.Duration {
	c := m.config()
	pause := m.accept(listener, c.ListenerLimit(listener, "max.connection.creation.rate"))
	if forNodes {
		return pause
	}
	return max(pause, m.accept("", c.Quotas.ConnectionRate))
}

func (m *Manager) accept(name string, rate int32) time.Duration {
	if rate == math.MaxInt32 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, a := m.elapsed(), m.accepts[name]
	a.refill(now, m.window(Connection), float64(max(rate, 1)), false)
	a.charge(now, 1, m.sample())
	m.accepts[name] = a
	return max(0, a.debt(now))
}

package activity

import (
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/facts"
	"ottla/internal/logging"
	"ottla/internal/metrics"
	"ottla/internal/xsync"
)

const (
	// keepIdle is how long a client is reported after it has gone, and a topic or partition after its last use.
	keepIdle = time.Hour
	// Memory in bytes, without text. The first two include a map with its first entries.
	perClient   = 1152
	perTopic    = 448
	perPosition = 128
	perRefusal  = 128 + maxDetail
)

// instant is the wall clock as the time since 1970. It is smaller and cheaper to compare than a time.Time.
type instant = time.Duration

func instantOf(t time.Time) instant { return instant(max(t.UnixNano(), 0)) }

func timeOf(at instant) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(at))
}

// clients has the clients of a node. Its lock comes before that of a client.
type clients struct {
	limit int64
	used  atomic.Int64

	mu    xsync.Mutex
	all   map[facts.Client]*client
	joins int64
}

// client is what the connections of one program have done.
type client struct {
	table *clients
	who   facts.Client
	// joined is clients.joins at its last new connection. The table's lock guards it.
	joined int64

	mu xsync.Mutex
	// bytes is 0 once the client has been evicted.
	bytes                  int64
	first, last, pruned    instant
	connections            int
	connects               int64
	requests, opened, held metrics.Window // held is seconds of throttling
	tooOld                 string
	refusal                *facts.Refusal
	uses                   map[useKey]*use
	// recent saves the lookup for a client of one topic, and for the further partitions of a topic.
	recent *use
}

type useKey struct {
	topic string
	reads bool
}

// use is what a client has written to a topic, or read from it.
type use struct {
	useKey
	first, last   instant
	rate          metrics.Window
	total         int64
	version       int16
	readCommitted bool
	producerIDs   int64
	timestampMs   int64
	refusal       *facts.Refusal
	positions     map[int32]*position
}

// join adds a connection to a client. opened is false if the connection has been counted before.
func (t *clients) join(who facts.Client, now instant, opened bool) *client {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.makeRoom(now)
	c := t.all[who]
	if c == nil {
		c = &client{table: t, who: who, first: now, pruned: now, bytes: int64(perClient + clientBytes(who))}
		t.all[who] = c
		t.used.Add(c.bytes)
	}
	t.joins++
	c.joined = t.joins
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connections++
	c.last = now
	if opened {
		c.connects++
		c.opened.Add(now, 1)
	}
	return c
}

// makeRoom evicts clients if the table is nearly full. The last eighth is for the topics of clients that it
// already has. The caller holds mu.
func (t *clients) makeRoom(now instant) {
	if t.used.Load() <= t.limit/8*7 {
		return
	}
	const connected = 1 << 62
	all := make([]candidate[*client], 0, len(t.all))
	for _, c := range t.all {
		c.mu.Lock()
		entry, expired := candidate[*client]{entry: c, owner: ownerOf(c.who), bytes: c.bytes, worth: c.joined}, c.expired(now)
		if c.connections > 0 {
			entry.worth += connected
		}
		c.mu.Unlock()
		if expired {
			t.remove(c)
		} else {
			all = append(all, entry)
		}
	}
	for _, c := range evict(all, t.limit/8*5) {
		t.remove(c)
	}
}

func (t *clients) remove(c *client) {
	delete(t.all, c.who)
	c.mu.Lock()
	defer c.mu.Unlock()
	t.used.Add(-c.bytes)
	c.bytes, c.uses, c.recent, c.refusal = 0, nil, nil, nil
}

// The caller of the methods below holds the client's lock.

func (c *client) expired(now instant) bool { return c.connections == 0 && now-c.last > keepIdle }

// grow reserves n bytes. No client gets more than an eighth of the table.
func (c *client) grow(n int) bool {
	t := c.table
	if c.bytes == 0 || c.bytes+int64(n) > t.limit/8 || t.used.Load()+int64(n) > t.limit {
		return false
	}
	c.account(n)
	return true
}

func (c *client) account(n int) {
	c.bytes += int64(n)
	c.table.used.Add(int64(n))
}

// use returns the entry of a topic and marks it as used. It returns nil if there is no memory for a new one.
func (c *client) use(key useKey, now instant) *use {
	if c.recent == nil || c.recent.useKey != key {
		if c.recent = c.uses[key]; c.recent == nil && !c.addUse(key, now) {
			return nil
		}
	}
	c.recent.last = now
	return c.recent
}

func (c *client) addUse(key useKey, now instant) bool {
	if !c.grow(perTopic + len(key.topic)) {
		return false
	}
	if c.uses == nil {
		c.uses = map[useKey]*use{}
	}
	c.recent = &use{useKey: useKey{strings.Clone(key.topic), key.reads}, first: now}
	c.uses[c.recent.useKey] = c.recent
	return true
}

// refused returns the refusal that follows last. Reports share refusals, so none is ever changed.
func (c *client) refused(last *facts.Refusal, next facts.Refusal, now instant) *facts.Refusal {
	next.Time, next.Count, next.Detail = timeOf(now), 1, logging.Clean(next.Detail, maxDetail)
	if last != nil {
		next.Count += last.Count
	} else if !c.grow(perRefusal) {
		return nil
	}
	return &next
}

// prune forgets the topics and partitions that the client no longer uses.
func (c *client) prune(now instant) {
	c.pruned, c.recent = now, nil
	for key, u := range c.uses {
		before := len(u.positions)
		maps.DeleteFunc(u.positions, func(_ int32, p *position) bool { return now-p.last > keepIdle })
		c.account((len(u.positions) - before) * perPosition)
		if now-u.last <= keepIdle || len(u.positions) > 0 {
			continue
		}
		delete(c.uses, key)
		c.account(-perTopic - len(key.topic))
		if u.refusal != nil {
			c.account(-perRefusal)
		}
	}
}

package activity

import (
	"time"

	"ottla/internal/facts"
)

// Conn counts the requests of one connection for its client. Only the connection's goroutine may use it. It counts
// nothing before Identify. It allocates only for a new topic or partition, and for a refusal.
type Conn struct {
	store  *Store
	client *client
	id     int64
	// now is the arrival of the current request.
	now instant
	// joined, counted and polled are the last times of Identify, of count, and of a true result of WantsIdle.
	joined, counted, polled instant
	// requests have not been added to the client yet.
	requests int
	// nextProducerID is one more than the last producer id that has begun a sequence.
	nextProducerID int64
}

const (
	// countEvery is how often a busy connection adds its requests to its client, which takes a lock.
	countEvery = 10 * time.Millisecond
	// evictedFor is how long a connection stays unlisted at most, after its client was evicted. If it came back at
	// once, a node with too many clients would spend its time on evicting them.
	evictedFor = time.Minute
)

// Identify says whose requests follow. The strings may alias a request.
func (c *Conn) Identify(s *Store, who facts.Client, now time.Time) {
	if s != nil {
		c.Close()
		c.now = instantOf(now)
		c.client = s.clients.join(cleanClient(who), c.now, c.store == nil)
		c.store, c.joined, c.id = s, c.now, s.conns.Add(1)
	}
}

// Close takes the connection from its client.
func (c *Conn) Close() {
	c.update(func(cl *client) {
		c.count(cl)
		cl.connections--
	})
	c.client = nil
}

// update calls change with the client's lock, if the connection has a client.
func (c *Conn) update(change func(*client)) {
	if cl := c.client; cl != nil {
		cl.mu.Lock()
		defer cl.mu.Unlock()
		change(cl)
	}
}

// Request counts a request. The other methods take its arrival as their time.
func (c *Conn) Request(received time.Time) {
	if c.client == nil {
		return
	}
	c.now = instantOf(received)
	c.requests++
	if (c.now - c.counted).Abs() < countEvery {
		return
	}
	c.update(c.count)
	if (c.now - c.joined).Abs() >= evictedFor { // joining also makes room, on a node that gets no new connections
		former := c.client
		c.client, c.joined = c.store.clients.join(former.who, c.now, false), c.now
		former.mu.Lock()
		defer former.mu.Unlock()
		former.connections--
	}
}

func (c *Conn) count(cl *client) {
	cl.last = max(cl.last, c.now)
	cl.requests.Add(cl.last, float64(c.requests))
	c.counted, c.requests = c.now, 0
	if c.now-cl.pruned > keepIdle/4 {
		cl.prune(c.now)
	}
}

// Throttled counts a pause that a quota has imposed.
func (c *Conn) Throttled(pause time.Duration) {
	c.update(func(cl *client) { cl.held.Add(c.now, pause.Seconds()) })
}

// TooOld notes a request whose version is no longer supported, such as "Produce v2".
func (c *Conn) TooOld(request string) {
	c.update(func(cl *client) { cl.tooOld = request })
}

// Refused notes the client's last refusal. It sets the time and the count.
func (c *Conn) Refused(r facts.Refusal) {
	c.update(func(cl *client) { cl.refusal = cl.refused(cl.refusal, r, c.now) })
}

// RefusedIn is like Refused, for the client's entry among the readers or the writers of a topic.
func (c *Conn) RefusedIn(topic string, reads bool, version int16, r facts.Refusal) {
	c.update(func(cl *client) {
		if u := cl.use(useKey{topic, reads}, c.now); u != nil {
			u.version, u.refusal = version, cl.refused(u.refusal, r, c.now)
		}
	})
}

// Write is a batch that a partition has taken.
type Write struct {
	Topic       string
	Version     int16
	Bytes       int
	TimestampMs int64
	// ProducerID and Sequence are -1 without idempotence.
	ProducerID int64
	Sequence   int32
}

// Wrote counts a batch.
func (c *Conn) Wrote(w Write) {
	cl := c.client
	if cl == nil {
		return
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	u := cl.use(useKey{topic: w.Topic}, c.now)
	if u == nil {
		return
	}
	u.add(c.now, w.Bytes)
	u.version, u.timestampMs = w.Version, w.TimestampMs
	if w.Sequence == 0 && w.ProducerID+1 != c.nextProducerID {
		c.nextProducerID = w.ProducerID + 1
		u.producerIDs++
	}
}

func (u *use) add(now instant, bytes int) {
	u.rate.Add(now, float64(bytes))
	u.total += int64(bytes)
}

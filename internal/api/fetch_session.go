package api

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// sessionStale controls eviction from a full cache. A session idle for longer can be
// evicted by any session. A session older than this can be evicted by a larger one.
const sessionStale = 2 * time.Minute

// searchPause is the time for which a full cache is not searched again. A Java consumer without a
// session asks for one with each fetch, and a search holds up the fetches of all others.
const searchPause = time.Second

// fetchKey names a partition in a fetch: by the topic's id from version 13,
// by its name before. The other field is empty.
type fetchKey struct {
	id        metadata.UUID
	topic     string
	partition int32
}

// fetchPartition holds the fetch parameters of one partition. A session keeps it
// between requests, along with the offsets last sent to the client.
type fetchPartition struct {
	fetchKey
	offset           int64 // first offset to fetch
	maxBytes         int32
	leaderEpoch      int32 // as known to the client; -1 if not sent
	lastFetchedEpoch int32
	known            string // topic name, once the id is resolved

	toldHighWatermark, toldLogStart int64 // -1 if not sent yet
}

// news reports whether an incremental response must include the partition: it has
// records, an error or changed offsets. It also records the offsets as sent.
func (p *fetchPartition) news(highWatermark, logStart int64, records int, failed bool) bool {
	moved := p.toldHighWatermark != highWatermark || p.toldLogStart != logStart
	p.toldHighWatermark, p.toldLogStart = highWatermark, logStart
	if failed {
		// Send the partition again once the error clears.
		p.toldHighWatermark = -1
	}
	return moved || failed || records > 0
}

// fetchSession is a client's set of partitions, kept by the broker so that the
// client sends only what changed (KIP-227).
type fetchSession struct {
	id      int32
	byID    bool // partitions are named by topic id
	created time.Time
	client  string // its id, cut

	// busy is held by the request in progress.
	busy sync.Mutex
	// The rest is guarded by busy.
	epoch      int32
	partitions []*fetchPartition // in the order in which they are read
	index      map[fetchKey]*fetchPartition
	last       []*fetchPartition // scratch space for rotate

	used time.Time // guarded by the cache
	size int       // guarded by the cache
}

// update applies a request's changes: partitions to add or change, and those
// to forget.
func (s *fetchSession) update(changed []fetchPartition, forgotten []fetchKey) {
	for i := range changed {
		c := &changed[i]
		if p := s.index[c.fetchKey]; p != nil {
			p.offset, p.maxBytes = c.offset, c.maxBytes
			p.leaderEpoch, p.lastFetchedEpoch = c.leaderEpoch, c.lastFetchedEpoch
			continue
		}
		p := *c
		p.toldHighWatermark, p.toldLogStart = -1, -1
		s.index[c.fetchKey] = &p
		s.partitions = append(s.partitions, &p)
	}
	if len(forgotten) == 0 {
		return
	}
	for _, key := range forgotten {
		delete(s.index, key)
	}
	kept := s.partitions[:0]
	for _, p := range s.partitions {
		if s.index[p.fetchKey] == p {
			kept = append(kept, p)
		}
	}
	clear(s.partitions[len(kept):])
	s.partitions = kept
}

// borrow is like update for a temporary session, but does not copy. The session ends
// before partitions is modified.
func (s *fetchSession) borrow(partitions []fetchPartition) {
	if n := len(partitions); n > maxReused { // growing in steps would leave three times the garbage
		s.index, s.partitions = make(map[fetchKey]*fetchPartition, n), make([]*fetchPartition, 0, n)
	}
	for i := range partitions {
		c := &partitions[i]
		if p := s.index[c.fetchKey]; p != nil {
			*p = *c // the last entry wins
			continue
		}
		s.index[c.fetchKey] = c
		s.partitions = append(s.partitions, c)
	}
}

// reset empties a temporary session.
func (s *fetchSession) reset() {
	clear(s.index)
	clear(s.partitions)
	s.partitions = s.partitions[:0]
}

// rotate moves the partitions that returned records to the end, so that full responses
// do not always starve the same partitions.
func (s *fetchSession) rotate(gave func(*fetchPartition) bool) {
	last, kept := s.last[:0], s.partitions[:0]
	for _, p := range s.partitions {
		if gave(p) {
			last = append(last, p)
		} else {
			kept = append(kept, p)
		}
	}
	s.partitions = append(kept, last...)
	clear(last)
	s.last = last
}

// FetchSessions caches a broker's fetch sessions, at most
// max.incremental.fetch.session.cache.slots.
//
// When the cache is full, a new session evicts the least recently used session if that
// is stale. Otherwise it evicts the smallest session older than sessionStale, if that
// is smaller than the new one. Otherwise the client continues with full fetches. Many
// small clients therefore cannot evict the large ones, which benefit most from
// sessions.
//
// The total number of partitions is also limited, because every request can add
// nonexistent partitions to a session. A session that would exceed the limit is
// closed, and its client starts a new one.
type FetchSessions struct {
	now    func() time.Time
	random *rand.Rand // guarded by mu
	max    func() int
	most   int // limit on the partitions of all sessions

	mu         sync.Mutex
	sessions   map[int32]*fetchSession
	partitions int // total over all sessions
	// searched is the time of the last search that found nothing to evict for a session with searchedFor partitions.
	searched    time.Time
	searchedFor int
}

// maxSessionPartitions limits the partitions of all sessions to about 200 MB.
const maxSessionPartitions = 1 << 20

// sessionPartition is the memory per partition in a session, in bytes.
const sessionPartition = 256

// maxSessionClient is how much of a client id a session keeps, in bytes.
const maxSessionClient = 128

// NewFetchSessions returns an empty cache. memory limits the partitions of all
// sessions, in bytes; 0 means maxSessionPartitions. most returns the number of slots
// and is called for each new session.
func NewFetchSessions(now func() time.Time, random *rand.Rand, memory int64, most func() int) *FetchSessions {
	partitions := maxSessionPartitions
	if memory > 0 {
		partitions = int(min(memory/sessionPartition, maxSessionPartitions))
	}
	return &FetchSessions{now: now, random: random, max: most, most: partitions, sessions: map[int32]*fetchSession{}}
}

// create creates a session for a full fetch, or returns nil if no slot is available.
// The caller must call release.
func (c *FetchSessions) create(client string, byID bool, partitions []fetchPartition) *fetchSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	full := len(c.sessions) >= c.max() || c.partitions+len(partitions) > c.most
	if full && !c.evict(now, len(partitions)) || c.partitions+len(partitions) > c.most {
		return nil
	}
	s := &fetchSession{id: c.newID(), byID: byID, created: now, used: now, epoch: 1, index: make(map[fetchKey]*fetchPartition, len(partitions))}
	s.client = strings.Clone(client[:min(len(client), maxSessionClient)])
	s.busy.Lock()
	s.update(partitions, nil)
	c.sessions[s.id] = s
	c.resize(s)
	return s
}

// resize updates the partition counts for a cached session.
func (c *FetchSessions) resize(s *fetchSession) {
	c.partitions += len(s.partitions) - s.size
	s.size = len(s.partitions)
}

// drop removes a session from the cache. Its current holder can still use it.
func (c *FetchSessions) drop(s *fetchSession) {
	delete(c.sessions, s.id)
	c.partitions -= s.size
}

func (c *FetchSessions) newID() int32 {
	for {
		id := c.random.Int32()
		if _, taken := c.sessions[id]; id != 0 && !taken {
			return id
		}
	}
}

// evict tries to free a slot for a session with size partitions.
func (c *FetchSessions) evict(now time.Time, size int) bool {
	if size <= c.searchedFor && now.Sub(c.searched).Abs() < searchPause {
		return false
	}
	var oldest, smallest *fetchSession
	for _, s := range c.sessions {
		if oldest == nil || s.used.Before(oldest.used) {
			oldest = s
		}
		if now.Sub(s.created) > sessionStale && (smallest == nil || s.size < smallest.size) {
			smallest = s
		}
	}
	switch {
	case oldest != nil && now.Sub(oldest.used) > sessionStale:
		c.drop(oldest)
	case smallest != nil && smallest.size < size:
		c.drop(smallest)
	default:
		c.searched, c.searchedFor = now, size
		return false
	}
	return true
}

// resume looks up the session of an incremental fetch and applies the changes. The
// caller must call release. A session left without partitions is closed, and resume
// returns nil, nil. A session that outgrows the cache is also closed.
func (c *FetchSessions) resume(id, epoch int32, byID bool, changed []fetchPartition, forgotten []fetchKey) (*fetchSession, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[id]
	if s == nil {
		return nil, protocol.FetchSessionIDNotFound
	}
	// A busy session has not responded yet, so no client can know the next epoch.
	if !s.busy.TryLock() {
		return nil, protocol.InvalidFetchSessionEpoch
	}
	if err := s.check(epoch, byID); err != nil {
		s.busy.Unlock()
		return nil, err
	}
	s.update(changed, forgotten)
	before := s.size
	c.resize(s)
	switch {
	case s.size == 0:
		c.drop(s)
		s.busy.Unlock()
		return nil, nil
	case s.size > before && c.partitions > c.most:
		c.drop(s)
		s.busy.Unlock()
		return nil, protocol.FetchSessionIDNotFound
	}
	s.used = c.now()
	s.epoch = protocol.NextSessionEpoch(s.epoch)
	return s, nil
}

func (s *fetchSession) check(epoch int32, byID bool) error {
	if s.epoch != epoch {
		return protocol.InvalidFetchSessionEpoch
	}
	if s.byID != byID {
		return protocol.FetchSessionTopicIDError
	}
	return nil
}

// release unlocks a session after its response is built.
func (c *FetchSessions) release(s *fetchSession) { s.busy.Unlock() }

// end drops a session. It ignores unknown ids.
func (c *FetchSessions) end(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[id]; s != nil {
		c.drop(s)
	}
}

// Budgets is a budgets.Source.
func (c *FetchSessions) Budgets(u *budgets.Uses) {
	use := budgets.Use{Limit: int64(c.most) * sessionPartition, Users: func(_ context.Context, t *budgets.Tally) {
		c.eachInUse(func(client string, bytes int64) { t.AddAlike("client", client, bytes) })
	}}
	c.eachInUse(func(_ string, bytes int64) { use.Used += bytes })
	u[budgets.FetchSessions] = use
}

// eachInUse leaves out stale sessions, which any new one evicts.
func (c *FetchSessions) eachInUse(f func(client string, bytes int64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for _, s := range c.sessions {
		if now.Sub(s.used) <= sessionStale {
			f(s.client, int64(s.size)*sessionPartition)
		}
	}
}

package quota

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

const (
	measureEvery = time.Second
	listEvery    = 10 * time.Second
	// maxNames bounds the sizes, and the listed topics, that are kept.
	maxNames = 250_000
)

// storageQuotas limits the size of topics, and of all topics of a user.
//
//  1. A user's size is the sum over the topics that the user may write to.
//  2. Each node allows the share of the partitions that it leads. So nodes need not
//     exchange sizes. The shares change with each new partition, so a node also refuses a
//     user whose replicas there, with the followers, fill the whole quota.
//  3. Sizes are measured once in measureEvery, and writes are added meanwhile. A
//     user's topics are listed once in listEvery. A write adds its topic at once.
//
// Rejected: counting what each user has written. Records do not name their writer, so
// retention and compaction could not give the bytes back.
type storageQuotas struct {
	limits atomic.Pointer[map[string]int64] // by topic; nil if there are none

	mu                xsync.Mutex
	byTopic, byUser   map[string]*Usage
	writable          map[string][]string // by user
	listed            int                 // names in writable
	measureAt, listAt time.Duration
}

// Usage is the size of the partitions that this node leads, of one or more topics.
type Usage struct {
	Bytes           int64
	Led, Partitions int
	// Pending is the part of Bytes that is in delay topics.
	Pending int64
	// Overhead is the part of Bytes that is not in batches.
	Overhead int64
	// Followed is the size of the partitions that this node follows.
	Followed int64
}

func (s *storageQuotas) follow(image *metadata.Image, delta *metadata.Delta) {
	var old map[string]int64
	if p := s.limits.Load(); p != nil {
		old = *p
	}
	changed := map[string]int64{}
	for _, r := range delta.Configs {
		text, _ := image.Config(metadata.ResourceTopic, r.Name, StorageKey)
		if limit, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64); limit != old[r.Name] { // 0 if it is not set
			changed[r.Name] = limit
		}
	}
	if len(changed) == 0 {
		return
	}
	next := map[string]int64{}
	maps.Copy(next, old)
	maps.Copy(next, changed)
	maps.DeleteFunc(next, func(_ string, limit int64) bool { return limit == 0 })
	if len(next) == 0 {
		s.limits.Store(nil)
		return
	}
	s.limits.Store(&next)
}

// AnyStorage tells whether a storage quota exists. A nil Manager has none.
func (m *Manager) AnyStorage() bool {
	if m == nil {
		return false
	}
	r := m.rules.Load()
	return m.storage.limits.Load() != nil || r != nil && len(r.levels[Storage]) > 0
}

// StorageLimit returns the storage quota of a client, or 0.
func (m *Manager) StorageLimit(c Client) float64 {
	_, limit := m.rules.Load().find(Storage, c)
	return limit
}

// Topics shows the topics of the cluster to Store.
type Topics struct {
	// Measure returns the zero Usage for an unknown topic.
	Measure func(topic string) Usage
	// Writable returns the sorted names of the topics that the client may write to.
	Writable func() []string
	// Delivers is set if the bytes leave a delay topic. Pending ones then do not count, or they would block themselves.
	Delivers bool
}

// Store admits bytes to a topic, or returns POLICY_VIOLATION if the topic or the
// client has reached its quota. The empty Client has none. It may wait for the locks of logs.
func (m *Manager) Store(c Client, topic string, bytes int, topics Topics) error {
	s := &m.storage
	var ofClient, ofTopic float64
	if c != (Client{}) {
		ofClient = m.StorageLimit(c)
	}
	if limits := s.limits.Load(); limits != nil {
		ofTopic = float64((*limits)[topic])
	}
	if ofTopic == 0 && ofClient == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(m.elapsed())
	used := s.topicUsage(topic, topics)
	if used.Led == 0 {
		return nil // the append fails with the right error
	}
	if err := used.check("Topic", topic, ofTopic); err != nil {
		return err
	}
	if ofClient > 0 {
		sum := s.userUsage(c.User, topic, topics)
		counted := *sum
		if topics.Delivers {
			counted.Bytes -= counted.Pending
		}
		if err := counted.check("User", c.User, ofClient); err != nil {
			return err
		}
		if held := counted.Bytes + counted.Followed; float64(held) >= ofClient {
			return protocol.Errorf(protocol.PolicyViolation, "User %s has reached its storage quota (%s=%.0f). "+
				"Its replicas on this broker hold %d bytes. Delete records, or raise the quota.", c.User, StorageKey, ofClient, held)
		}
		sum.Bytes += int64(bytes)
	}
	used.Bytes += int64(bytes)
	return nil
}

// StoredMore counts what a write has taken beyond the bytes that Store has admitted.
func (m *Manager) StoredMore(c Client, topic string, bytes int64) {
	s := &m.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range [...]*Usage{s.byTopic[topic], s.byUser[c.User]} {
		if u != nil {
			u.Bytes += bytes
		}
	}
}

// check is step 2. A limit of 0 is none.
func (u *Usage) check(kind, name string, limit float64) error {
	if limit == 0 || float64(u.Bytes) < limit*float64(u.Led)/float64(u.Partitions) {
		return nil
	}
	advice := ""
	if u.Overhead > u.Bytes/10 {
		advice = fmt.Sprintf(" Small segments and their indexes take %d of those bytes: raise segment.ms.", u.Overhead)
	}
	return protocol.Errorf(protocol.PolicyViolation, "%s %s has reached its storage quota (%s=%.0f). "+
		"Its partitions that this broker leads (%d of %d) hold %d bytes. Delete records, or raise the quota.%s",
		kind, name, StorageKey, limit, u.Led, u.Partitions, u.Bytes, advice)
}

func (s *storageQuotas) expire(now time.Duration) {
	if now >= s.measureAt || len(s.byTopic)+len(s.byUser) > maxNames {
		s.byTopic, s.byUser, s.measureAt = map[string]*Usage{}, map[string]*Usage{}, now+measureEvery
	}
	if now >= s.listAt || s.listed > maxNames {
		s.writable, s.listed, s.listAt = map[string][]string{}, 0, now+listEvery
	}
}

// topicUsage does not keep the size of a topic without a leader on this node. A new
// leader would have no quota for a second.
func (s *storageQuotas) topicUsage(topic string, topics Topics) *Usage {
	u := s.byTopic[topic]
	if u == nil {
		if u = new(topics.Measure(topic)); u.Led > 0 {
			s.byTopic[strings.Clone(topic)] = u
		}
	}
	return u
}

// userUsage is step 1, for a user who writes to a topic.
func (s *storageQuotas) userUsage(user, topic string, topics Topics) *Usage {
	names, known := s.writable[user]
	if !known {
		names = topics.Writable()
	}
	at, listed := slices.BinarySearch(names, topic)
	if !listed {
		names = slices.Insert(names, at, strings.Clone(topic))
	}
	sum := s.byUser[user]
	if !known || !listed || sum == nil {
		sum = new(Usage)
		for _, name := range names {
			u := s.topicUsage(name, topics)
			*sum = Usage{
				sum.Bytes + u.Bytes, sum.Led + u.Led, sum.Partitions + u.Partitions,
				sum.Pending + u.Pending, sum.Overhead + u.Overhead, sum.Followed + u.Followed,
			}
		}
		s.listed += len(names) - len(s.writable[user])
		s.writable[user], s.byUser[user] = names, sum
	}
	return sum
}

package share

import (
	"context"
	"math"
	"slices"
	"sync/atomic"

	"ottla/internal/protocol"
	"ottla/internal/share/state"
	"ottla/internal/xsync"
)

// Member names a member of a share group, and its session.
type Member struct{ Group, ID string }

// The session epochs that open and close a session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

// The limits of a session, and its memory in bytes.
const (
	maxMemberID  = 36
	maxEntries   = 1 << 14
	sessionBytes = 2 << 10
	entryBytes   = 512 // with its place in a response
)

// session is what a member fetches from this broker. It ends with CloseEpoch, or
// with the connection that opened it. Then the member's records are released.
// A member that opens its session again keeps its records.
type session struct {
	m      *Manager
	member Member
	// detached: it serves one request, and is not in Manager.sessions. See detached.go.
	detached bool
	// entryBytes is what its entries take of Manager.bytes.
	entryBytes atomic.Int64

	mu      xsync.Mutex
	closed  bool
	epoch   int32 // of the next request
	opened  int   // how often; tells the current connection from earlier ones
	unwatch func() bool
	entries []*entry
	index   map[state.TopicPartition]*entry
	turn    int    // index of the entry that the next fetch begins with
	fetch   *Fetch // the only fetch that may acquire, or nil
	polls   polls
}

// entry is a partition of a session.
type entry struct {
	state.TopicPartition
	partition *partition // attached, or nil
	read      uint64     // see partition.attach
	// forgotten: the member does not fetch it any more, but may hold records.
	forgotten bool
}

// session returns the session of a request, locked, and advances its epoch.
// connection ends when the client's connection does.
func (m *Manager) session(connection context.Context, member Member, epoch int32) (*session, error) {
	if member.Group == "" || len(member.Group) > maxGroupID || member.ID == "" || len(member.ID) > maxMemberID {
		return nil, protocol.InvalidRequest
	}
	if epoch == protocol.DetachedEpoch {
		return m.detachedSession(member), nil
	}
	s, err := m.findSession(member, epoch == OpenEpoch)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	switch {
	case s.closed: // since it was found
		s.mu.Unlock()
		return m.session(connection, member, epoch)
	case epoch == OpenEpoch:
		s.open(connection)
	case epoch == s.epoch:
		s.epoch = s.epoch%math.MaxInt32 + 1
	case epoch != CloseEpoch:
		s.mu.Unlock()
		return nil, protocol.InvalidShareSessionEpoch
	}
	return s, nil
}

func (m *Manager) findSession(member Member, create bool) (*session, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, used, limit := m.sessions[member], int64(len(m.sessions)), int64(m.options.Config().ShareGroups.MaxSessions)
	switch {
	case s != nil:
		return s, nil
	case !create:
		return nil, protocol.ShareSessionNotFound
	case used >= limit && !m.options.SessionReserve.Admit(member.Group, 1, used, limit, m.sessionHolders):
		m.sessionRefusals++
		return nil, protocol.ShareSessionLimitReached
	case !m.admits(member.Group, sessionBytes):
		return nil, protocol.ShareSessionLimitReached
	}
	s = m.newSession(member)
	m.sessions[member] = s
	return s, nil
}

func (m *Manager) newSession(member Member) *session {
	m.bytes.Add(sessionBytes)
	return &session{m: m, member: member, index: map[state.TopicPartition]*entry{}, unwatch: func() bool { return false }}
}

// open starts the session again without partitions, and ties it to a connection.
func (s *session) open(connection context.Context) {
	s.unwatch()
	s.opened++
	opened := s.opened
	s.unwatch = context.AfterFunc(connection, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.opened == opened && !s.closed {
			s.close()
		}
	})
	s.epoch = 1
	for _, e := range s.entries {
		e.forgotten = true
	}
	s.sweep()
}

// close releases the records before the session leaves the manager. So it cannot
// release those of the member's next session.
func (s *session) close() {
	s.closed = true
	s.unwatch()
	s.setFetch(nil)
	for _, e := range s.entries {
		s.drop(e)
	}
	s.entries = nil
	s.m.bytes.Add(-sessionBytes)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	delete(s.m.sessions, s.member)
}

// setFetch ends the wait of the previous fetch. Its client has given it up.
func (s *session) setFetch(f *Fetch) {
	if s.fetch != nil {
		s.fetch.signal()
	}
	s.fetch = f
}

// update adds and forgets partitions. The error is SHARE_SESSION_LIMIT_REACHED.
func (s *session) update(named []Result, forget []state.TopicPartition) error {
	for i := range named {
		tp := named[i].TopicPartition
		if s.index[tp] == nil {
			if len(s.entries) >= maxEntries || !s.m.admits(s.member.Group, entryBytes) {
				return protocol.ShareSessionLimitReached
			}
			s.m.bytes.Add(entryBytes)
			s.entryBytes.Add(entryBytes)
			s.index[tp] = &entry{TopicPartition: tp}
			s.entries = append(s.entries, s.index[tp])
		}
		s.index[tp].forgotten = false
	}
	for _, tp := range forget {
		if e := s.index[tp]; e != nil {
			e.forgotten = true
		}
	}
	return nil
}

// sweep drops the forgotten entries in which the member holds no record.
func (s *session) sweep() {
	s.entries = slices.DeleteFunc(s.entries, func(e *entry) bool {
		if !e.forgotten || e.partition != nil && e.partition.heldBy(s.member.ID) > 0 {
			return false
		}
		s.drop(e)
		return true
	})
}

func (s *session) drop(e *entry) {
	if e.partition != nil {
		e.partition.detach(s)
	}
	delete(s.index, e.TopicPartition)
	s.m.bytes.Add(-entryBytes)
	s.entryBytes.Add(-entryBytes)
}

// attach gives an entry an open share partition. A partition may close between
// its lookup and the attachment; the second lookup then makes a new one.
func (s *session) attach(e *entry) (err error) {
	if e.partition != nil && e.partition.err() == nil {
		return nil
	}
	for range 2 {
		if e.partition, err = s.m.partition(state.Key{Group: s.member.Group, TopicPartition: e.TopicPartition}, true); err != nil {
			return err
		}
		if s.detached {
			e.partition.detached.Store(true)
		}
		var ok bool
		if e.read, ok = e.partition.attach(); ok {
			return nil
		}
	}
	return e.partition.err()
}

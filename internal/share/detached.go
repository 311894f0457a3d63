package share

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/share/state"
)

// A request with protocol.DetachedEpoch comes from no member of the group. Queues over
// HTTP use it. It differs from other requests in this:
//
//  1. Its session ends with it, and leaves its locks to an acknowledgement or their expiry.
//  2. It holds records under a hash of its member id. Others may see that name, but cannot use it.
//  3. A fetch first waits for the stored state. So an empty answer means that the group has begun.
//  4. A group without its own share.auto.offset.reset begins at the earliest record.
//  5. Its locks do not keep an administrator from deleting the group.
//  6. A fetch without records has an error if records may wait. So an empty answer is no guess.

// detachedSession returns the session of one request, locked. Its member's name is
// longer than any that a request can have.
func (m *Manager) detachedSession(member Member) *session {
	sum := sha256.Sum256([]byte(member.ID))
	s := m.newSession(Member{member.Group, "detached-" + hex.EncodeToString(sum[:16])})
	s.detached = true
	s.mu.Lock()
	return s
}

// endDetached closes the session of a detached fetch.
func (s *session) endDetached() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.close()
}

var errUnfinished = protocol.Errorf(protocol.OffsetNotAvailable,
	"Records wait, but the leader is still loading them from the bucket, passing over expired and aborted ones, or writing dead letters. "+
		"Try again; if this lasts, see 'ottla cluster health'.")

// confirmEmpty fails the sources of a fetch without records that may have some.
func (f *Fetch) confirmEmpty() {
	if f.records > 0 || f.failed {
		return
	}
	if f.unfinished != nil {
		f.fail(f.unfinished.key.TopicPartition, errUnfinished)
		return
	}
	for _, from := range f.sources {
		_, err := from.replica.ListOffset(replica.Latest, replica.ReadUncommitted, from.epoch)
		switch {
		case errors.Is(err, replica.ErrOffsetNotAvailable): // a new leader does not know yet which records are committed
			f.fail(from.key.TopicPartition, err)
		case from.m.options.Outdated() && from.replica.HasOtherInSync(): // its successor may have records
			f.fail(from.key.TopicPartition, protocol.NotLeaderOrFollower)
		}
	}
}

// maxReadWait is how long a share coordinator that is away delays a detached fetch.
const maxReadWait = time.Second

// awaitReads waits until all sources may acquire, and fails those that take too long.
func (f *Fetch) awaitReads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxReadWait)
	defer cancel()
	if !f.park() {
		cancel()
	}
	for _, from := range f.sources {
		if err := from.awaitRead(ctx); err != nil {
			f.fail(from.key.TopicPartition, err)
		}
	}
}

func (s source) awaitRead(ctx context.Context) error {
	for {
		ended := s.nextRead()
		if ended == nil {
			return s.err()
		}
		select {
		case <-ended:
		case <-s.ctx.Done():
			return s.err()
		case <-ctx.Done():
			return protocol.CoordinatorNotAvailable
		}
	}
}

// nextRead returns a channel that the next read closes, nil if the source needs none.
func (s source) nextRead() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readsDone >= s.read {
		return nil
	}
	if s.readEnded == nil {
		s.readEnded = make(chan struct{})
	}
	return s.readEnded
}

// confirmState precedes a write. The group may have been deleted and made again while
// detached locks or keys kept the partition open. Its state epoch can then be the same, and the
// old start offset would skip records.
func (p *partition) confirmState() error {
	s, err := p.ask(state.Read, state.State{})
	if protocol.CodeOf(err) == protocol.UnknownServerError || err == nil && !p.continues(s) {
		return replica.ErrNotLeader
	}
	return err
}

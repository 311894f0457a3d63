package share

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
	"ottla/internal/xsync"
)

// partition is a share partition in one leader epoch: the shell of an
// inflight.Window.
//
//  1. It reads its state from the share coordinator. It reads again for each
//     session that attaches, because an administrator may have reset the state.
//  2. Fetches and acknowledgements change the window under mu.
//  3. One write is under way at a time. It has all changes since the one before,
//     so the members of a group share a flush. An acknowledgement is answered
//     when its write is committed.
//  4. A failed write is repeated. No records are given out until it succeeds.
//  5. Waiting fetches form a queue. New records wake only the first. When that
//     one leaves it wakes the next, if records are left.
//  6. The partition closes when it is fenced or the leader epoch ends. It also
//     closes when it has no session, lock or backoff, and nothing to write. If it
//     has the keys of unfinished records, it first waits for keyKeepTime.
//
// Rejected: every fetch watches the replica, as in Fetch. One record would wake
// a hundred members, and only one gets it.
type partition struct {
	m       *Manager
	key     state.Key
	replica *replica.Partition
	epoch   int32
	// ctx ends when the partition closes. Its cause is the error for clients.
	ctx    context.Context
	cancel context.CancelCauseFunc

	// lettersFailure is why the last dead letters were not written.
	lettersFailure atomic.Pointer[error]

	// detached is set once a detached fetch has attached.
	detached atomic.Bool

	mu     xsync.Mutex
	window *inflight.Window // nil until the state is read
	config config.ShareGroup
	// configFrom is the node's config and the offset of the metadata from which config was made.
	configFrom struct {
		node   *config.Broker
		offset int64
	}
	sessions int
	waiting  []*Fetch
	timer    *time.Timer
	expiry   time.Duration // when timer fires; 0 if it is stopped
	charged  atomic.Int64  // to Manager.bytes
	// keysKept is until when the partition stays open for the keys that it has read; 0 afterwards.
	keysKept time.Duration
	cache    batchCache

	// readsWanted counts the sessions that attached. readsDone is its value at
	// the start of the last successful read.
	readsWanted, readsDone     uint64
	readEnded                  chan struct{} // closed when readsDone grows; nil if nobody waits
	stateEpoch, storedComplete int32
	storedStart                int64
	// writing is the write under way, and next the one after it. Each may be nil.
	writing, next *write
	failing       bool // the last write failed
	syncing       bool // sync runs
	forwarding    bool // forwardDeadLetters runs
}

// partitionBytes is the memory of a partition with its goroutine, without the
// runs of its window.
const partitionBytes = 6 << 10

func newPartition(m *Manager, key state.Key, led *replica.Partition, epoch int32) *partition {
	p := &partition{m: m, key: key, replica: led, epoch: epoch, timer: time.NewTimer(time.Hour)}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	p.timer.Stop()
	p.charge(partitionBytes)
	return p
}

func (p *partition) charge(bytes int64) {
	p.m.bytes.Add(bytes - p.charged.Swap(bytes))
}

// err returns why the partition is closed, nil while it is open.
func (p *partition) err() error {
	if p.ctx.Err() == nil {
		return nil
	}
	return context.Cause(p.ctx)
}

// watch is the goroutine of the partition. It follows the replica, the locks and the backoffs.
func (p *partition) watch() {
	waiter := replica.NewWaiter()
	defer waiter.Close()
	waiter.Watch(p.replica, 0, replica.ReadUncommitted, replica.Progress{LeaderEpoch: replica.NoEpoch})
	for p.err() == nil {
		select {
		case <-waiter.C:
			waiter.Changed()
			p.change(p.followLog)
		case <-p.timer.C:
			p.change(p.expire)
		case <-p.m.ctx.Done():
			p.change(func() { p.close(replica.ErrNotLeader) })
		case <-p.ctx.Done():
		}
	}
}

// change calls f under mu. Then it starts what the new state needs, and wakes a
// fetch. It reports false, without a call, if the partition is closed.
func (p *partition) change(f func()) bool {
	return p.changeQuietly(func() {
		f()
		p.wake()
	})
}

// changeQuietly is change for a fetch, which must not wake itself.
func (p *partition) changeQuietly(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err() != nil {
		return false
	}
	f()
	if p.err() == nil {
		p.proceed()
	}
	return true
}

func (p *partition) proceed() {
	if !p.syncing && p.needsSync() {
		p.syncing = true
		p.m.running.Go(p.sync)
	}
	if p.window != nil {
		p.noteDropped(p.window.TakeDropped())
		if !p.forwarding && p.window.Count(inflight.Archiving) > 0 {
			p.forwarding = true
			p.m.running.Go(p.forwardDeadLetters)
		}
		if p.cache.bytes > 0 {
			p.cache.dropUnused(p.m.options.Elapsed())
		}
		p.charge(partitionBytes + p.window.Bytes() + p.cache.bytes)
	}
	if p.sessions == 0 && p.readsWanted > 0 && !p.syncing && !p.forwarding && p.keysKept == 0 && (p.window == nil || p.window.NextDeadline() == 0) {
		p.close(replica.ErrNotLeader)
	}
}

// close ends the partition and wakes all who wait (KAFKA-19567). mu is held.
func (p *partition) close(cause error) {
	p.m.mu.Lock()
	delete(p.m.partitions, p.key)
	p.m.mu.Unlock()
	p.cancel(cause)
	p.timer.Stop()
	p.charge(0)
	p.next.finish(cause)
	for _, f := range p.waiting {
		f.signal()
	}
	p.window, p.next, p.waiting, p.cache = nil, nil, nil, batchCache{}
}

// followLog closes the partition if its leader epoch is over. Otherwise it
// archives what retention has deleted.
func (p *partition) followLog() {
	switch err := p.replica.Leads(p.epoch); {
	case errors.Is(err, replica.ErrFencedLeaderEpoch):
		p.close(replica.ErrNotLeader)
	case err != nil:
		p.close(err)
	case p.window != nil:
		p.window.Skip(0, p.replica.Log().StartOffset()-1)
	}
}

// configure puts the current configs of the group in force. It does not take those of
// a request: a fetch that has waited would bring back old ones.
func (p *partition) configure() {
	c, from := &p.config, &p.configFrom
	if node, img := p.m.options.Config(), p.m.options.Image(); node != from.node || img.Offset != from.offset {
		*c, from.node, from.offset = node.ShareGroup(img.Configs(metadata.ResourceGroup, p.key.Group)), node, img.Offset
	}
	used, memory := p.m.bytes.Load(), p.m.memory()
	p.window.Rules = inflight.Rules{
		DeliveryLimit: c.DeliveryLimit, MaxLocks: c.MaxLocks, DeadLetters: c.DeadLetterTopic != "",
		Backoff: c.Backoff, MaxBackoff: c.MaxBackoff,
		FewKeys: used > memory/2, // keys must leave room for new sessions
	}
	if used > memory && p.window.Bytes() > partitionBytes {
		p.window.Rules.MaxLocks = 1 // memory is short: a large window takes no new records
	}
	p.window.OrderByKey(c.OrderByKey)
}

// lockDeadline returns the deadline of a lock that begins now. The timer fires
// by then.
func (p *partition) lockDeadline(now, extra time.Duration) time.Duration {
	deadline := now + p.config.LockDuration + extra
	p.expireBy(deadline, now)
	return deadline
}

// expireBy makes the timer fire no later than a deadline. 0 is none.
func (p *partition) expireBy(deadline, now time.Duration) {
	if deadline != 0 && (p.expiry == 0 || deadline < p.expiry) {
		p.expiry = deadline
		p.timer.Reset(deadline - now)
	}
}

func (p *partition) expire() {
	p.configure()
	now := p.m.options.Elapsed()
	p.noteExpired(p.window.Expire(now))
	if p.expiry = 0; p.keysKept <= now {
		p.keysKept = 0
	}
	p.expireBy(p.window.NextDeadline(), now)
	p.expireBy(p.keysKept, now)
}

// acquirable returns the next offset to acquire, if the log has it.
func (p *partition) acquirable() (int64, bool) {
	next, ok := p.window.Next()
	if !ok || p.failing {
		return 0, false
	}
	return next, next < p.readableEnd()
}

// readableEnd returns the offset below which the group may read.
func (p *partition) readableEnd() int64 {
	if p.config.ReadCommitted {
		return p.replica.LastStableOffset()
	}
	return p.replica.HighWatermark()
}

// heldBack tells whether records may wait for the leader's own writes: of dead letters, or of the state.
func (p *partition) heldBack() bool {
	next, hasRoom := p.window.Next()
	unread, _ := p.window.NextUnread()
	return next < p.replica.HighWatermark() && (p.failing || !hasRoom && p.forwarding || p.config.OrderByKey && unread < 0)
}

// wake wakes the first waiting fetch if there is a record for it. A fetch with
// MinBytes, or one that is sent ahead, may decline. So the one after it is woken, too.
func (p *partition) wake() {
	if len(p.waiting) == 0 || p.window == nil {
		return
	}
	if _, ok := p.acquirable(); !ok && !p.hasUnreadKeys() {
		return
	}
	for _, f := range p.waiting {
		f.signal()
		if f.limits.MinBytes <= 1 && !f.ahead {
			return
		}
	}
}

func (p *partition) join(f *Fetch) {
	if !p.change(func() { p.waiting = append(p.waiting, f) }) {
		f.signal()
	}
}

func (p *partition) leave(f *Fetch) {
	p.change(func() {
		if i := slices.Index(p.waiting, f); i >= 0 {
			p.waiting = slices.Delete(p.waiting, i, i+1)
		}
	})
}

// attach counts a session. The session may acquire when readsDone has reached
// read. ok is false if the partition is closed.
func (p *partition) attach() (read uint64, ok bool) {
	ok = p.change(func() {
		p.sessions++
		p.readsWanted++
		read = p.readsWanted
	})
	return read, ok
}

// detach undoes attach. It releases the records of the session, unless that is detached.
func (p *partition) detach(s *session) {
	p.change(func() {
		p.sessions--
		if p.window == nil {
			return
		}
		if !s.detached {
			p.configure()
			p.window.ReleaseAll(s.member.ID)
		}
		p.keepKeys()
	})
}

// heldBy returns the number of records that are locked for a member.
func (p *partition) heldBy(member string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return 0
	}
	return p.window.Held(member)
}

// acknowledge applies acks. It returns the write that stores them, nil if
// everything is stored.
func (p *partition) acknowledge(s *session, acks []inflight.Ack) (w *write, err error) {
	open := p.change(func() {
		if p.window == nil {
			err = protocol.InvalidRecordState
			return
		}
		p.configure()
		start, now := p.window.Start(), p.m.options.Elapsed()
		if s.detached && acks[0].First < start { // a window would ignore it, although another member may have finished it
			err = protocol.Errorf(protocol.InvalidRecordState, "Offset %d is done.", acks[0].First)
			return
		}
		if err = p.window.Acknowledge(s.member.ID, acks, now, p.lockDeadline(now, 0)); err != nil {
			return
		}
		if p.config.Backoff > 0 {
			p.expireBy(p.window.NextDeadline(), now)
		}
		p.m.counters.count(acks, start)
		w = p.lastWrite()
	})
	if !open {
		return nil, p.err()
	}
	return w, err
}

package replication

import (
	"math"
	"slices"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// key names a partition in requests.
type key struct {
	topic     [16]byte
	partition int32
}

func keyOf(p *replica.Partition) key {
	tp := p.TopicPartition()
	return key{tp.TopicID, tp.Partition}
}

// cursor is a partition in a fetcher, for one leader epoch.
type cursor struct {
	*replica.Follower
	key     key
	fetcher *fetcher

	// The rest belongs to the fetcher's goroutine.
	// inSession is true while the leader's session has the partition.
	inSession bool
	// moved is true while the cursor is in fetcher.moved.
	moved bool
	// held is true while it is in fetcher.held.
	held bool
	// paused is true while it is in fetcher.paused.
	paused bool
	// unsaved is true while it is in fetcher.unsaved.
	unsaved bool
	// throttled is true if its records count for follower.replication.throttled.rate.
	throttled bool
	// flushing is true if a flush of the last records was requested, and the next request need not wait for it.
	flushing bool
	// told is the log end that the leader knows, from a request or from its own push. It changes under readAhead.sending.
	told replica.Position
	// toldHeld is true if that request asked for 0 bytes.
	toldHeld bool
	// pause is the wait after the partition's last failure.
	pause time.Duration
	// resume is the time at which the partition returns to the session.
	resume time.Duration
	// start is the search for a new log start in the bucket. It is nil unless the leader has evicted
	// the position.
	start *evictedStart

	// The remaining fields are guarded by readAhead.sending.

	// stored is the offset that the leader has last been told to count. It is at most told.Offset.
	stored int64
	// received is the offset of the last request or receipt.
	received int64
	// The flush up to awaited is overdue from the time overdue on.
	awaited int64
	overdue time.Duration
	// unreported is true while the cursor is in readAhead.unreported.
	unreported bool
}

func newCursor(f *replica.Follower) *cursor { return &cursor{Follower: f, key: keyOf(f.Partition)} }

// change adds a cursor to a fetcher, or ends it.
type change struct {
	cursor *cursor
	ended  bool
}

// notify passes a change to the goroutine, for its next request.
func (f *fetcher) notify(c change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// Only a new partition wakes the fetcher. Otherwise each partition that leaves a dead leader would
	// cause another attempt to connect.
	f.changes = append(f.changes, c)
	if c.ended {
		f.ahead.flushed.Ring() // no flush will take it off the list
	} else {
		xsync.Signal(f.wake)
	}
}

func (f *fetcher) applyChanges() {
	f.mu.Lock()
	changes := f.changes
	f.changes = nil
	f.mu.Unlock()
	for _, change := range changes {
		c := change.cursor
		if old := f.cursors[c.key]; old != nil && (old == c || !change.ended) {
			f.forget(old)
			delete(f.cursors, c.key)
		}
		if !change.ended {
			f.cursors[c.key] = c
			f.move(c)
		}
	}
}

// newSession makes the next requests name all partitions (KIP-227).
func (f *fetcher) newSession() {
	f.applyChanges()
	f.pushed = false
	f.request.Reset()
	clear(f.forgotten)
	f.moved = slices.DeleteFunc(f.moved, f.ended)
	for _, c := range f.cursors {
		c.inSession = false
		f.move(c)
	}
}

// continueSession resets the request after a response with a session id. If the leader has made no
// session, the next request names all partitions.
func (f *fetcher) continueSession(id int32) {
	epoch := f.request.SessionEpoch%math.MaxInt32 + 1
	f.request.Reset()
	clear(f.forgotten)
	if id != 0 {
		f.request.SessionID, f.request.SessionEpoch = id, epoch
		return
	}
	for _, c := range f.cursors {
		f.move(c)
	}
}

func (f *fetcher) ended(c *cursor) bool { return f.cursors[c.key] != c }

// move makes the next request name a partition, unless it is paused.
func (f *fetcher) move(c *cursor) {
	if !c.moved {
		c.moved, f.moved = true, append(f.moved, c)
	}
}

// forget takes a partition out of the session with the next request.
func (f *fetcher) forget(c *cursor) {
	if c.inSession {
		c.inSession, f.forgotten[c.key] = false, true
		f.request.Forgotten = append(f.request.Forgotten, protocol.ForgottenTopic{ID: c.key.topic, Partitions: []int32{c.key.partition}})
	}
}

// suspend takes a partition out of the session for a time.
func (f *fetcher) suspend(c *cursor, d time.Duration) {
	f.forget(c)
	c.resume = f.service.o.Elapsed() + d
	if len(f.paused) == 0 || c.resume < f.resume {
		f.resume = c.resume
	}
	if !c.paused {
		c.paused, f.paused = true, append(f.paused, c)
	}
}

// resumeDue ends the pauses that are over.
func (f *fetcher) resumeDue(now time.Duration) {
	if now < f.resume {
		return
	}
	f.resume = math.MaxInt64
	f.paused = slices.DeleteFunc(f.paused, func(c *cursor) bool {
		c.paused = now < c.resume
		if c.paused {
			f.resume = min(f.resume, c.resume)
		} else {
			f.move(c)
		}
		return !c.paused
	})
}

// maxAdded is the number of partitions that one request adds to the session. A leader limits
// the size of a request, and both sides keep buffers as large as the largest one.
const maxAdded = 2000

// heldWait is how often a fetcher looks at held partitions while others get records, and at a running
// save of log starts.
const heldWait = 10 * time.Millisecond

// prepare completes the next request.
func (f *fetcher) prepare() {
	o := &f.service.o
	cfg := &o.Config().Replication
	f.applyChanges()
	if len(f.paused) > 0 {
		f.resumeDue(o.Elapsed())
	}
	if len(f.unsaved) > 0 {
		f.saveStarts(o.Elapsed())
	}
	f.flushAdded()
	added := 0
	f.moved = slices.DeleteFunc(f.moved, func(c *cursor) bool {
		if !c.inSession && added == maxAdded {
			return false
		}
		due := !c.paused && !f.ended(c)
		// Kafka removes the forgotten partitions of a request after it has added the named ones. So a
		// partition that this request forgets must wait for the next.
		c.moved = due && f.forgotten[c.key]
		if due && !c.moved {
			if !c.inSession {
				added++
			}
			f.name(c, max(1, cfg.FetchMaxBytes)) // 0 means held
		}
		return !c.moved
	})
	f.logFailures()
	wait := cfg.FetchWaitMax
	if len(f.paused) > 0 {
		wait = min(wait, f.resume-o.Elapsed()+time.Millisecond)
	}
	if len(f.unsaved) > 0 {
		wait = min(wait, f.nextSave-o.Elapsed()+time.Millisecond)
	}
	switch { // do not let the leader wait while the fetcher has more to tell
	case len(f.moved) > 0 || len(f.held) > 0 && f.sharing == 0:
		wait = 0
	case len(f.held) > 0:
		wait = min(wait, heldWait)
	}
	r := &f.request
	r.ReplicaID, r.ReplicaEpoch = o.NodeID, o.BrokerEpoch()
	r.Push = f.ahead.allowed && len(f.held) == 0
	r.MaxWaitMillis, r.MinBytes, r.MaxBytes = int32(max(1, wait.Milliseconds())), max(1, cfg.FetchMinBytes), cfg.FetchResponseMaxBytes
}

// flushAdded flushes in one round the logs that enter the session. Otherwise the position of each
// would wait for a flush of its own.
func (f *fetcher) flushAdded() {
	var logs []*storage.Log
	for _, c := range f.moved {
		if !c.inSession && !c.paused && !f.ended(c) && c.MustFlush() {
			logs = append(logs, c.Log)
		}
	}
	storage.FlushFetched(logs)
}

// name adds the position of a partition to the request.
func (f *fetcher) name(c *cursor, maxBytes int32) {
	if c.start != nil && !f.startEvicted(c) {
		return
	}
	c.throttled = c.Throttled()
	if c.throttled && c.Lag() > 0 {
		if delay := f.service.throttle.Delay(); delay > 0 {
			f.suspend(c, delay)
			return
		}
	}
	flushing := (c.flushing || c.unreported && c.InSync()) && c.inSession
	c.flushing = false
	if c.held && c.inSession {
		f.tell(c, c.told, c.stored, 0)
	} else if at, stored, err := c.position(flushing); err != nil {
		f.fail(c, err)
	} else {
		f.tell(c, at, stored, maxBytes)
	}
}

// position returns the log end, and the offset that the leader may count. They differ only while flushing.
func (c *cursor) position(flushing bool) (at replica.Position, stored int64, err error) {
	if !flushing {
		at, err = c.Position()
		return at, at.Offset, err
	}
	if at, err = c.ReadPosition(); err != nil {
		return at, 0, err
	}
	stored, ok := c.Stored(at.Offset)
	if !ok {
		return at, 0, replica.ErrFencedLeaderEpoch
	}
	return at, max(stored, c.stored), nil // in page-cache mode, earlier records have counted without a flush
}

func (f *fetcher) tell(c *cursor, at replica.Position, stored int64, maxBytes int32) {
	if at.LogStart < c.told.LogStart { // the log has begun again at the base of the batch that contains its start
		f.saveStartSoon(c)
	}
	c.inSession, c.told, c.stored, c.received, c.toldHeld = true, at, stored, at.Offset, maxBytes == 0
	p := protocol.FetchPartition{
		Index: c.key.partition, CurrentLeaderEpoch: at.LeaderEpoch, FetchOffset: stored,
		LastFetchedEpoch: at.LastEpoch, LogStartOffset: at.LogStart, MaxBytes: maxBytes,
	}
	if stored < at.Offset {
		p.ReadOffset = at.Offset
		f.ahead.add(c)
	}
	f.request.Add(c.key.topic, p)
}

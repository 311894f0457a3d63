package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
)

// Errors for a request that its shard did not answer. Append errors are wrapped and
// passed through.
var (
	// ErrNotCoordinator means that this node does not lead the partition. It maps to
	// NOT_COORDINATOR.
	ErrNotCoordinator = errors.New("not the coordinator")
	// ErrLoading means that the state is loading (G7), or that too many requests are
	// waiting. It maps to COORDINATOR_LOAD_IN_PROGRESS. Kafka has no such limit and so no
	// error for it. With this code, clients back off and retry without the extra work of a
	// coordinator lookup.
	ErrLoading = errors.New("the coordinator is loading")
	// ErrTimedOut means that the records were written but not committed in time. It maps
	// to REQUEST_TIMED_OUT.
	ErrTimedOut = errors.New("timed out waiting for the replicas of the coordinator's topic")
)

// Shard limits.
const (
	maxQueued  = 1 << 14 // queued requests
	maxWaiting = 1 << 16 // requests without an answer
	maxDeltas  = 1 << 10 // changed topics that are listed one by one
	maxLoading = 4       // shards that load at once
)

// Options configures a Runtime.
type Options[M Machine] struct {
	// Topic is the internal topic.
	Topic  string
	NodeID int32
	// Open opens a partition that this node leads in that epoch.
	Open func(partition, epoch int32) (Log, error)
	// New returns an empty machine for a partition.
	New func(partition int32) M
	// Act does an Action, in a goroutine of its own. ctx ends with the shard. It
	// may be nil if the machine has no actions.
	Act func(ctx context.Context, shard Shard[M], action Action)
	// Now is the wall clock. Elapsed is the monotonic running time of the process. It
	// stops while the process is paused, so it may lag the timers of package time.
	Now     func() time.Time
	Elapsed func() time.Duration
	// Expiry returns the time by which things may expire; see storage.Options.Expiry.
	Expiry func() (nowMs int64, configsKnown bool)
	// Timeout bounds how long a reply waits for the high watermark.
	Timeout func() time.Duration
	// Size estimates a response's size in bytes, or returns 0 if it is small. If it is nil, nothing is
	// counted.
	Size func(any) int64
	// MaxParked limits the total size of a shard's replies that wait for the high watermark. Above it,
	// the shard serves no requests. If it is nil, there is no limit.
	MaxParked func() int64
	// Compression is the codec for new batches. Codecs compresses them and decompresses
	// existing ones.
	Compression func() record.Compression
	Codecs      *record.Codecs
	Log         *slog.Logger
}

// Runtime runs a Machine for each partition of an internal topic that this node leads.
// A machine and its partition form a shard, which has one goroutine, one bounded queue
// and one timer.
//
//  1. Follow starts a shard when this node becomes the partition's leader. It stops
//     the shard when the leader or leader epoch changes, because one epoch's in-memory
//     state may not match the next epoch's log.
//  2. The shard loads by applying the whole log in chunks. Control records end
//     transactions. Requests fail with ErrLoading during the load.
//  3. The shard then serves one request at a time. A step sees the latest state,
//     committed or not. Its records are appended as one batch and then applied. The
//     append uses the shard's leader epoch, so a stale shard cannot write. An expired
//     deadline is handled after the requests that were queued when it was noticed, so
//     a queued heartbeat counts as on time. If the shard is idle, Do runs the step in
//     the caller's goroutine, which saves two switches of goroutines.
//  4. Replies are parked in order until the high watermark passes the last applied
//     record. This includes steps that wrote nothing, because they may expose
//     uncommitted records. The replica wakes the shard; nothing polls. While the
//     parked replies exceed Options.MaxParked, requests stay queued and their
//     connections are not read. This lasts at most Timeout.
//  5. A failed append changes nothing. The step's callers get the error.
//  6. When a shard stops, waiting requests get ErrNotCoordinator. Their records may
//     still be committed, as with any lost response.
//
// Rejected: Kafka's snapshots of every map (timeline data structures), which serve
// reads as of the last commit. Here a read waits as long as a write, at most one
// flush, and the state has a single representation.
//
// Rejected: several partitions per goroutine. A step blocks in its append, and other
// partitions should not wait for that disk.
type Runtime[M Machine] struct {
	options Options[M]
	image   atomic.Pointer[metadata.Image]
	loads   chan struct{} // a token for each shard that loads
	started sync.WaitGroup

	mu     sync.RWMutex // never held during I/O
	shards map[int32]*shard[M]
	closed bool
}

// New returns a runtime without shards. Follow starts them.
func New[M Machine](o Options[M]) *Runtime[M] {
	r := &Runtime[M]{options: o, loads: make(chan struct{}, maxLoading), shards: map[int32]*shard[M]{}}
	r.image.Store(metadata.Empty())
	return r
}

// Image returns the metadata last passed to Follow.
func (r *Runtime[M]) Image() *metadata.Image { return r.image.Load() }

// Follow applies a committed metadata change, after the replicas have applied it. The
// first call passes the delta from an empty image. Follow does not block.
func (r *Runtime[M]) Follow(img *metadata.Image, delta *metadata.Delta) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	for _, s := range r.shards {
		s.follow(img, delta.Topics)
	}
	r.image.Store(img)
	for _, d := range delta.Topics {
		if d.Old != nil && d.Old.Name == r.options.Topic && d.New == nil {
			r.stopAll(d.Old.ID)
		}
	}
	for _, d := range delta.Topics {
		if d.New == nil || d.New.Name != r.options.Topic {
			continue
		}
		for _, id := range d.Partitions {
			r.lead(d.New, id)
		}
	}
}

// Retry restarts the shards whose partition could not be opened, for example because a
// disk was full. The owner calls it periodically.
func (r *Runtime[M]) Retry() {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.image.Load().TopicByName(r.options.Topic)
	if t == nil {
		return
	}
	for id, s := range r.shards {
		if s.unopened() {
			delete(r.shards, id)
			r.lead(t, id)
		}
	}
}

// lead starts or stops a partition's shard to match the metadata. The caller holds mu.
func (r *Runtime[M]) lead(t *metadata.Topic, id int32) {
	p, old := t.Partition(id), r.shards[id]
	leads := p != nil && p.Leader == r.options.NodeID
	if old != nil {
		if leads && old.topic == t.ID && old.epoch == p.LeaderEpoch {
			return
		}
		old.stop()
		delete(r.shards, id)
	}
	if leads {
		s := newShard(r, t.ID, id, p.LeaderEpoch, old)
		r.shards[id] = s
		r.started.Go(s.run)
	}
}

// stopAll stops the shards of a deleted topic. The caller holds mu.
func (r *Runtime[M]) stopAll(topic metadata.UUID) {
	for id, s := range r.shards {
		if s.topic == topic {
			s.stop()
			delete(r.shards, id)
		}
	}
}

// Close stops all shards and waits for them to exit.
func (r *Runtime[M]) Close() {
	r.mu.Lock()
	r.closed = true
	for id, s := range r.shards {
		s.stop()
		delete(r.shards, id)
	}
	r.mu.Unlock()
	r.started.Wait()
}

// Led lists the partitions that have a shard here, in no order, loaded or not.
func (r *Runtime[M]) Led() []int32 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	ids := make([]int32, 0, len(r.shards))
	for id := range r.shards {
		ids = append(ids, id)
	}
	return ids
}

// Step handles a request. No other step of the shard runs meanwhile. It must not block. It
// replies to the ticket or leaves that to a later step. The caller owns the request's
// memory, so records and state must use copies.
type Step[M Machine] func(m M, at Moment, to Ticket) Output

// Do runs a request on a shard and returns the response once its state is committed.
// The error is one of this package's errors, an append error, or ctx's cause.
// An idle shard runs the step and its append in the caller's goroutine. ctx does not
// interrupt that.
func (r *Runtime[M]) Do(ctx context.Context, partition int32, step Step[M]) (any, error) {
	c := &Call[M]{ctx: ctx, step: step, done: make(chan struct{})}
	if s := r.shard(partition); s == nil || !s.serveHere(c) {
		c.send(s)
	}
	return c.Wait()
}

// Begin is an asynchronous Do, for requests to several shards. It does not block. Wait returns
// the response.
func (r *Runtime[M]) Begin(ctx context.Context, partition int32, step Step[M]) *Call[M] {
	c := &Call[M]{ctx: ctx, step: step, done: make(chan struct{})}
	c.send(r.shard(partition))
	return c
}

// shard returns nil if this node does not lead the partition.
func (r *Runtime[M]) shard(partition int32) *shard[M] {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.shards[partition]
}

// send queues the call or fails it. s may be nil.
func (c *Call[M]) send(s *shard[M]) {
	err := ErrNotCoordinator
	if s != nil {
		err = s.enqueue(c)
	}
	if err != nil {
		c.finish(nil, err)
	}
}

// Refused returns a call that reaches no shard. Its Wait returns err.
func Refused[M Machine](err error) *Call[M] {
	c := &Call[M]{ctx: context.Background(), done: make(chan struct{})}
	c.finish(nil, err)
	return c
}

// Call is a request in flight.
type Call[M Machine] struct {
	ctx  context.Context
	step Step[M]
	// report marks a step of Shard.Report, which nobody waits for.
	report bool

	mu   sync.Mutex // held while the step runs
	gone bool       // the caller stopped waiting

	done     chan struct{}
	response any // valid after done is closed
	err      error
}

// Wait returns the answer. It is called once.
func (c *Call[M]) Wait() (any, error) {
	select {
	case <-c.done:
		return c.response, c.err
	default:
	}
	select {
	case <-c.done:
		return c.response, c.err
	case <-c.ctx.Done():
		c.mu.Lock()
		c.gone = true
		c.mu.Unlock()
		return nil, context.Cause(c.ctx)
	}
}

// left reports whether the caller stopped waiting.
func (c *Call[M]) left() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.gone
}

// decide runs the step, unless the caller stopped waiting. The step never runs after
// Wait returns, so it may read the caller's memory.
func (c *Call[M]) decide(m M, at Moment, to Ticket) (out Output, decided bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone {
		return Output{}, false
	}
	return c.step(m, at, to), true
}

// finish completes the call. The code that dequeued the call must call it once.
func (c *Call[M]) finish(response any, err error) {
	c.response, c.err = response, err
	close(c.done)
}

package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// state is a shard's lifecycle state.
type state uint8

const (
	loading state = iota
	active
	ended    // accepts no more requests
	unopened // ended before the log was opened
)

// shard is a machine and its partition, in one leader epoch.
type shard[M Machine] struct {
	runtime   *Runtime[M]
	topic     metadata.UUID
	partition int32
	epoch     int32
	// before is the shard of an earlier epoch. This shard waits for it to exit.
	before *shard[M]

	called   chan struct{} // signals that calls is not empty
	topics   chan struct{} // signals that news has topics
	stopping chan struct{}
	done     chan struct{}

	mu      sync.Mutex // never held during I/O
	state   state
	stopped bool
	calls   queue[*Call[M]]
	news    news

	// idle hands an action to a goroutine that waits in work.
	idle chan Action
	// idlers counts those goroutines.
	idlers atomic.Int32

	// hasNews is true while news has an image that the machine has not seen.
	hasNews atomic.Bool

	// turn has a token while the shard's goroutine waits for work. Whoever takes the token owns the
	// fields below, until it puts the token back (turn.go).
	turn    chan struct{}
	ctx     context.Context // of the actions
	image   *metadata.Image // the machine has seen all changes up to it
	machine M
	log     Log
	builder record.Builder
	// applied is the offset after the last applied record. Every reply waits for the high
	// watermark to reach it.
	applied int64
	next    Ticket
	waiting map[Ticket]*Call[M]
	sweepAt int // size of waiting that triggers a sweep
	parked  queue[parked[M]]
	actions queue[heldAction]
	size    atomic.Int64 // bytes of parked responses; any goroutine may read it
	timer   *time.Timer
	// timerDeadline is the time at which the timer fires, if timerSet is true.
	timerDeadline time.Duration
	// timerSet is true while the timer runs.
	timerSet bool
	// due is the time at which tick last noticed an expired deadline. Deadlines up to it count as
	// expired.
	due time.Duration
	// ahead is the number of queued requests to serve before those deadlines are handled.
	ahead int
}

// news holds an image from Follow and the changes that led to it, until the machine
// gets them. They are delivered together, so a change is never evaluated against an
// older image.
type news struct {
	image   *metadata.Image
	topics  []metadata.TopicDelta
	tooMany bool // topics overflowed and was dropped
}

// add stores the next image and reports whether topics changed.
func (n *news) add(img *metadata.Image, topics []metadata.TopicDelta) bool {
	n.image = img
	n.tooMany = n.tooMany || len(n.topics)+len(topics) > maxDeltas
	if n.tooMany {
		n.topics = nil
	} else {
		n.topics = append(n.topics, topics...)
	}
	return len(topics) > 0
}

// parked is a reply that waits for the high watermark.
type parked[M Machine] struct {
	call     *Call[M]
	response any
	offset   int64
	deadline time.Duration
	size     int64
}

// newShard returns a shard that starts from the runtime's current image. It is not
// notified of earlier changes.
func newShard[M Machine](r *Runtime[M], topic metadata.UUID, partition, epoch int32, before *shard[M]) *shard[M] {
	return &shard[M]{
		runtime: r, topic: topic, partition: partition, epoch: epoch, before: before, image: r.Image(),
		called: make(chan struct{}, 1), topics: make(chan struct{}, 1),
		stopping: make(chan struct{}), done: make(chan struct{}), idle: make(chan Action), turn: make(chan struct{}, 1),
		waiting: map[Ticket]*Call[M]{}, sweepAt: minSweep,
	}
}

// minSweep is the minimum number of waiting requests that triggers a sweep.
const minSweep = 64

// enqueue hands a request to the shard.
func (s *shard[M]) enqueue(c *Call[M]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.state {
	case loading:
		return ErrLoading
	case active:
	default:
		return ErrNotCoordinator
	}
	if s.calls.count >= maxQueued {
		return ErrLoading
	}
	s.calls.push(c)
	xsync.Signal(s.called)
	return nil
}

// dequeue removes and returns the oldest request, or nil if there is none.
func (s *shard[M]) dequeue() *Call[M] {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.calls.front()
	if first == nil {
		return nil
	}
	c := *first
	s.calls.pop()
	if s.calls.count > 0 {
		xsync.Signal(s.called)
	}
	return c
}

// queued returns the number of queued requests.
func (s *shard[M]) queued() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls.count
}

// follow stores an image and the topic changes since the previous one. Only topic
// changes wake the shard.
func (s *shard[M]) follow(img *metadata.Image, topics []metadata.TopicDelta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.news.add(img, topics)
	s.hasNews.Store(true)
	if changed {
		xsync.Signal(s.topics)
	}
}

// takeNews returns and clears what follow stored.
func (s *shard[M]) takeNews() (n news, some bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, some = s.news, s.hasNews.Swap(false)
	s.news = news{}
	return n, some
}

// stop tells the shard to end. Runtime.mu is held.
func (s *shard[M]) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.stopped = true
		close(s.stopping)
	}
}

func (s *shard[M]) unopened() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == unopened
}

// run is the shard's goroutine.
func (s *shard[M]) run() {
	defer close(s.done)
	if s.before != nil {
		<-s.before.done
		s.before = nil
	}
	if err := s.open(); err != nil {
		s.end(unopened)
		s.report("a coordinator cannot be loaded", err)
		return
	}
	defer s.log.Close()
	if err := s.load(); err != nil {
		s.end(ended)
		s.report("a coordinator cannot be loaded", err)
		s.awaitRepair()
		return
	}
	s.timer = time.NewTimer(0)
	defer s.timer.Stop()
	err := s.loop()
	s.end(ended)
	s.report("a coordinator ended", err)
}

// awaitRepair lets Runtime.Retry load again when the partition has a new log.
func (s *shard[M]) awaitRepair() {
	for s.log.Err() == nil {
		select {
		case <-s.stopping:
			return
		case <-s.log.Changed():
			s.log.Seen()
		}
	}
	if errors.Is(s.log.Err(), errReplaced) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.state = unopened
	}
}

// report logs why the shard is unavailable, unless it was stopped or lost leadership.
func (s *shard[M]) report(what string, err error) {
	if errors.Is(err, ErrNotCoordinator) {
		return
	}
	select {
	case <-s.stopping:
	default:
		s.runtime.options.Log.Error(what, "topic", s.runtime.options.Topic, "partition", s.partition, "epoch", s.epoch, "error", err)
	}
}

// open waits for its turn to load, and opens the log.
func (s *shard[M]) open() (err error) {
	select {
	case s.runtime.loads <- struct{}{}:
	case <-s.stopping:
		return ErrNotCoordinator
	}
	if s.log, err = s.runtime.options.Open(s.partition, s.epoch); err != nil {
		<-s.runtime.loads
	}
	return err
}

// ready returns s.called, or nil if the parked replies use too much memory.
func (s *shard[M]) ready() <-chan struct{} {
	if o := &s.runtime.options; o.MaxParked != nil && s.size.Load() > o.MaxParked() {
		return nil
	}
	return s.called
}

// now returns the Moment for the next step. It first delivers pending topic changes,
// so that a recreated topic's old state is gone before any step uses the topic.
func (s *shard[M]) now() Moment {
	if s.hasNews.Load() {
		if n, some := s.takeNews(); some {
			s.image = n.image
			if n.tooMany || len(n.topics) > 0 {
				s.carryOut(s.machine.TopicsChanged(s.moment(), n.topics))
			}
		}
	}
	return s.moment()
}

func (s *shard[M]) moment() Moment {
	o := &s.runtime.options
	return Moment{Wall: o.Now().UnixMilli(), Mono: o.Elapsed(), Image: s.image, expiry: o.Expiry}
}

// tick handles one due event once the requests queued before it are served. The timer
// triggers the next one.
func (s *shard[M]) tick() {
	next, some := s.machine.Next()
	if some && next > s.due {
		if now := s.runtime.options.Elapsed(); next <= now {
			s.due, s.ahead = now, s.queued()
		}
	}
	if !some || next > s.due || s.ahead > 0 {
		return
	}
	if at := s.now(); next <= at.Mono {
		s.carryOut(s.machine.Tick(at))
	}
}

// arm sets the timer to the machine's next deadline or the oldest parked reply's
// timeout, whichever is earlier. A deadline that waits for queued requests needs no
// timer, because tick runs after the last of them.
func (s *shard[M]) arm() {
	next, some := s.machine.Next()
	some = some && (s.ahead == 0 || next > s.due)
	if first := s.parked.front(); first != nil && (!some || first.deadline < next) {
		next, some = first.deadline, true
	}
	switch {
	case !some:
		if s.timerSet {
			s.timer.Stop()
			s.timerSet = false
		}
	case !s.timerSet || next < s.timerDeadline: // a timer that fires too early only costs one pass of the loop
		s.timer.Reset(max(next-s.runtime.options.Elapsed(), 0))
		s.timerDeadline, s.timerSet = next, true
	}
}

// serve runs a request on the machine.
func (s *shard[M]) serve(c *Call[M]) {
	if c.report {
		s.carryOut(c.step(s.machine, s.now(), NoTicket))
		return
	}
	if len(s.waiting) >= s.sweepAt {
		s.sweep()
	}
	if len(s.waiting) >= maxWaiting {
		c.finish(nil, ErrLoading)
		return
	}
	at := s.now()
	s.next++
	out, decided := c.decide(s.machine, at, s.next)
	if !decided {
		return
	}
	s.waiting[s.next] = c
	s.carryOut(out)
}

// sweep drops the requests whose callers stopped waiting. The next sweep runs when the
// number of waiting requests has doubled.
func (s *shard[M]) sweep() {
	for t, c := range s.waiting {
		if c.left() {
			delete(s.waiting, t)
		}
	}
	s.sweepAt = max(minSweep, 2*len(s.waiting))
}

// carryOut appends and applies the records of an output. It then queues the replies and the actions
// until the records are committed. If the append fails, the callers get the error.
func (s *shard[M]) carryOut(out Output) {
	if err := s.write(out); err != nil {
		if len(out.Replies) == 0 {
			s.runtime.options.Log.Warn("a coordinator could not write", "topic", s.runtime.options.Topic, "partition", s.partition, "error", err)
		}
		for _, r := range out.Replies {
			if c := s.take(r.To); c != nil {
				c.finish(nil, err)
			}
		}
		return
	}
	for _, a := range out.Actions {
		s.actions.push(heldAction{a, s.applied})
	}
	deadline := s.runtime.options.Elapsed() + s.runtime.options.Timeout()
	for _, r := range out.Replies {
		if c := s.take(r.To); c != nil {
			s.park(parked[M]{call: c, response: r.Response, offset: s.applied, deadline: deadline})
		}
	}
}

// park queues a reply until the high watermark reaches its offset.
func (s *shard[M]) park(p parked[M]) {
	if size := s.runtime.options.Size; size != nil && p.response != nil {
		p.size = size(p.response)
	}
	s.size.Add(p.size)
	s.parked.push(p)
}

// unpark completes the oldest parked reply.
func (s *shard[M]) unpark(response any, err error) {
	p := s.parked.front()
	s.size.Add(-p.size)
	p.call.finish(response, err)
	s.parked.pop()
}

// take removes and returns a ticket's waiting request, or nil if there is none.
func (s *shard[M]) take(t Ticket) *Call[M] {
	c := s.waiting[t]
	delete(s.waiting, t)
	return c
}

// release sends the committed replies and fails those that timed out.
func (s *shard[M]) release() {
	if s.parked.front() == nil {
		return
	}
	hw := s.log.HighWatermark()
	if s.parked.front().offset <= hw && s.log.Err() != nil {
		hw = -1 // the high watermark may now cover the records of another leader
	}
	for p := s.parked.front(); p != nil && p.offset <= hw; p = s.parked.front() {
		s.unpark(p.response, nil)
	}
	if s.parked.front() == nil {
		return
	}
	now := s.runtime.options.Elapsed()
	for p := s.parked.front(); p != nil && p.deadline <= now; p = s.parked.front() {
		s.unpark(nil, ErrTimedOut)
	}
}

// end fails all outstanding requests and rejects new ones.
func (s *shard[M]) end(as state) {
	s.mu.Lock()
	s.state = as
	s.mu.Unlock()
	for c := s.dequeue(); c != nil; c = s.dequeue() {
		c.finish(nil, ErrNotCoordinator)
	}
	for _, c := range s.waiting {
		c.finish(nil, ErrNotCoordinator)
	}
	for p := s.parked.front(); p != nil; p = s.parked.front() {
		s.unpark(nil, ErrNotCoordinator)
	}
	s.waiting = nil
}

// write appends the records of an output and applies them.
func (s *shard[M]) write(out Output) error {
	if out.Txn != nil && out.Txn.End != nil {
		return s.appendMarker(out.Txn)
	}
	for records := out.Records; len(records) > 0; {
		n := len(records)
		if out.Split {
			n = fitting(records, s.log.MaxBatchBytes())
		}
		if err := s.append(records[:n], out.Txn, out.Ending); err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// recordOverhead is an upper bound on the size of a record's lengths, deltas and
// attributes.
const recordOverhead = 32

// fitting returns how many records fit in one batch, at least one. The log rejects a
// single record that is too large.
func fitting(records []Record, limit int) int {
	size := record.HeaderLen
	for i, r := range records {
		if size += len(r.Key) + len(r.Value) + recordOverhead; size > limit && i > 0 {
			return i
		}
	}
	return len(records)
}

// append writes one batch and applies it.
func (s *shard[M]) append(records []Record, txn *Transaction, ending bool) error {
	o := &s.runtime.options
	timestamp := o.Now().UnixMilli()
	options := record.BuilderOptions{Compression: o.Compression(), Codecs: o.Codecs}
	producer, check := NoProducer, storage.TxnCheck{Ending: ending}
	if txn != nil {
		producer, check = txn.ProducerID, txn.Check
		options.Transactional, options.Producer = true, &record.ProducerInfo{ID: producer, Epoch: txn.Epoch}
	}
	s.builder.Reset(options)
	for _, r := range records {
		s.builder.Append(timestamp, r.Key, r.Value)
	}
	batch, err := s.builder.Build()
	if err != nil {
		return err
	}
	base, err := s.log.Append(batch, check)
	if err != nil {
		return err
	}
	for i, r := range records {
		s.apply(r, Origin{Offset: base + int64(i), Timestamp: timestamp, ProducerID: producer})
	}
	s.applied = base + int64(len(records))
	return nil
}

// appendMarker writes the end of a transaction and applies it.
func (s *shard[M]) appendMarker(txn *Transaction) error {
	batch, err := txn.Marker(s.runtime.options.Now())
	if err != nil {
		return err
	}
	offset, err := s.log.Append(batch, txn.Check)
	if err != nil {
		return err
	}
	s.machine.EndTransaction(txn.ProducerID, txn.End.Commit)
	s.applied = offset + 1
	return nil
}

// apply applies a record. An invalid record is logged and skipped.
func (s *shard[M]) apply(r Record, o Origin) {
	if err := s.machine.Apply(r, o); err != nil {
		s.runtime.options.Log.Error("a record is skipped", "topic", s.runtime.options.Topic, "partition", s.partition, "offset", o.Offset, "error", err)
	}
}

// load applies the whole log to a new machine, and then lets the shard accept requests.
func (s *shard[M]) load() error {
	err := s.replay()
	<-s.runtime.loads
	if err != nil {
		return fmt.Errorf("load %s-%d: %w", s.runtime.options.Topic, s.partition, err)
	}
	at := s.moment()
	s.carryOut(s.machine.Loaded(at))
	s.mu.Lock()
	s.state = active
	s.mu.Unlock()
	return nil
}

func (s *shard[M]) replay() error {
	s.machine = s.runtime.options.New(s.partition)
	s.applied = s.log.EndOffset()
	for batch, err := range s.log.Batches() {
		if err != nil {
			return err
		}
		select {
		case <-s.stopping:
			return ErrNotCoordinator
		default:
		}
		if err := s.replayBatch(batch); err != nil {
			return err
		}
	}
	return nil
}

// replayBatch applies the records of a batch. A later marker commits or aborts a
// transactional batch.
func (s *shard[M]) replayBatch(batch record.Batch) error {
	producer := NoProducer
	if batch.IsTransactional() && batch.HasProducer() {
		producer = batch.ProducerID()
	}
	for r, err := range batch.Records(s.runtime.options.Codecs) {
		if err != nil {
			return err
		}
		if !batch.IsControl() {
			s.apply(Record{r.Key, r.Value}, Origin{Offset: r.Offset, Timestamp: r.Timestamp, ProducerID: producer})
			continue
		}
		kind, err := record.ParseControlKey(r.Key)
		if err != nil {
			return err
		}
		if kind == record.ControlCommit || kind == record.ControlAbort {
			s.machine.EndTransaction(batch.ProducerID(), kind == record.ControlCommit)
		}
	}
	return nil
}

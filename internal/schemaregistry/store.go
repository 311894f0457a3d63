package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
	"ottla/internal/record"
	"ottla/internal/xsync"

	"ottla/internal/protocol"
)

const (
	// maxStaleness is how long a schema that was found by its id is served without
	// a look at the log. Only a deletion can make such an answer wrong.
	maxStaleness = time.Second
	// patience is how long a read waits for the log if memory has an answer.
	patience = 2 * time.Second
	// attemptTimeout limits one attempt to reach a leader, which may be dead.
	attemptTimeout = 5 * time.Second
)

// store keeps the state in step with the log. Nothing follows the log in the
// background. A request asks for a round, which reads up to the log's end.
// Requests that arrive during a round share the next one. So a read sees every
// write that was acknowledged before it, on any node.
type store struct {
	options  Options
	patience time.Duration
	ctx      context.Context // ends with close
	cancel   context.CancelFunc
	rounds   sync.WaitGroup

	writer  semaphore   // writers of one node take turns, so only nodes compete
	checked incarnation // has the right cleanup.policy; guarded by writer

	log   *topicLog // set by the first round
	moved bool      // the last round failed, so the next one looks for the leader

	mu      sync.Mutex
	state   *state    // nil before the first load
	readAt  time.Time // the start of the round that gave state
	downAt  time.Time // the last sign of an outage since then, or zero
	next    *round    // the round that has not started yet
	running bool
}

// round is one attempt to read the log to its end.
type round struct {
	done  chan struct{}
	state *state
	err   error
}

var errClosed = &apiError{storeFailed, "The node is shutting down."}

func newStore(o Options) *store {
	s := &store{options: o, patience: patience, writer: make(semaphore, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *store) close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.rounds.Wait()
	if s.log != nil {
		s.log.client.Close()
	}
}

// last returns the state of the last round, or nil.
func (s *store) last() *state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// freshness says which state may answer a read.
type freshness int

const (
	current freshness = iota
	recent            // up to maxStaleness old, if the answer is no error
)

// read calls answer, perhaps several times, and returns its last result. While the
// log is not available, memory still gives what it has. An error such as "not
// found" comes only from a current state.
func (s *store) read(ctx context.Context, want freshness, answer func(*state) error) error {
	s.mu.Lock()
	known, age, failing := s.state, s.options.Now().Sub(s.readAt).Abs(), s.isDown()
	s.mu.Unlock()
	if known != nil && (failing || want == recent && age < maxStaleness) && answer(known) == nil {
		if age > maxStaleness/2 {
			s.join() // the next read need not wait either
		}
		return nil
	}
	if known != nil {
		short, cancel := context.WithTimeout(ctx, s.patience)
		defer cancel()
		if state, err := s.sync(short); err == nil {
			return answer(state)
		}
		s.mu.Lock()
		if known = s.state; ctx.Err() == nil {
			s.downAt = s.options.Now()
		}
		s.mu.Unlock()
		if answer(known) == nil {
			return nil
		}
	}
	state, err := s.sync(ctx)
	if err != nil {
		return err
	}
	return answer(state)
}

// isDown reports whether a read has lost its patience, and rounds still fail. The
// caller holds mu.
func (s *store) isDown() bool { return s.options.Now().Sub(s.downAt).Abs() < attemptTimeout+patience }

// write appends what decide returns for the current state. If another node was
// faster, it decides again.
func (s *store) write(ctx context.Context, decide func(*state) ([]entry, error)) error {
	if err := s.writer.acquire(ctx); err != nil {
		return err
	}
	defer s.writer.release()
	for {
		state, err := s.sync(ctx)
		if err != nil {
			return err
		}
		entries, err := decide(state)
		if err != nil || len(entries) == 0 {
			return err
		}
		written := false
		if state.log.exists {
			written, err = s.appendOwn(ctx, state, state.withSpellings(entries))
		} else {
			err = s.retry(ctx, func() error { return s.create(ctx) })
		}
		if err != nil {
			return err
		}
		if written {
			_, _ = s.sync(ctx) // for this node's recent reads; the write stands without it
			return nil
		}
	}
}

// appendOwn is append, unless ids must be left out first. The caller then decides again.
func (s *store) appendOwn(ctx context.Context, base *state, entries []entry) (written bool, _ error) {
	var first []entry
	err := s.retry(ctx, func() (err error) {
		first, err = s.log.leaveOutIDs(ctx, base)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(first) == 0 {
		return s.append(ctx, base, entries)
	}
	_, err = s.append(ctx, base, first)
	return false, err
}

// create returns nil when the topic is visible.
func (s *store) create(ctx context.Context) error {
	if err := s.options.CreateTopic(ctx, newTopic()); errors.Is(err, protocol.InvalidReplicationFactor) {
		return storeFailed.errorf("%v", err)
	} else if err != nil {
		return err
	}
	in, err := s.log.locate(ctx)
	if err == nil && !in.exists {
		return kerr.UnknownTopicOrPartition
	}
	return err
}

// append repeats the conditional append until its outcome is known.
func (s *store) append(ctx context.Context, base *state, entries []entry) (written bool, err error) {
	in, first := base.log, true
	err = s.retry(ctx, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		if !first {
			if in, err = s.log.locate(ctx); err != nil || in.topicID != base.log.topicID {
				return err
			}
			// After an unclean election, this batch's epoch would fence the next writers.
			if end, err := s.log.offset(ctx, in, fetch.Latest); err != nil || end < base.end {
				return err
			}
		}
		first = false
		if s.checked != in {
			if err := s.log.checkPolicy(ctx); err != nil {
				return err
			}
			s.checked = in
		}
		written, err = s.log.appendAt(ctx, in, base.end, entries, s.options.Now())
		return err
	})
	return written, err
}

// retry repeats attempt until it succeeds, fails for good, or ctx ends.
func (s *store) retry(ctx context.Context, attempt func() error) error {
	pauses := xsync.Backoff{First: time.Millisecond, Max: 250 * time.Millisecond}
	for pause := pauses.First; ; pause = pauses.After(pause) {
		err := attempt()
		if err == nil || isFinal(err) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-s.ctx.Done():
			return errClosed
		case <-ctx.Done():
			return fmt.Errorf("%w (last error: %w)", ctx.Err(), err)
		}
	}
}

func isFinal(err error) bool {
	_, ours := errors.AsType[*apiError](err)
	refusal, refused := errors.AsType[*kerr.Error](err)
	return ours || refused && !refusal.Retriable && !errors.Is(err, kerr.FencedLeaderEpoch)
}

// sync returns a state with all that was committed before the call.
func (s *store) sync(ctx context.Context) (synced *state, err error) {
	err = s.retry(ctx, func() error {
		r := s.join()
		select {
		case <-r.done:
			synced = r.state
			return r.err
		case <-s.ctx.Done():
			return errClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return synced, err
}

// join returns a round that starts after the call, unless the store is closed.
func (s *store) join() *round {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	if !s.running && s.ctx.Err() == nil {
		s.running = true
		s.rounds.Go(s.run)
	}
	return s.next
}

// run does rounds as long as somebody asks for one.
func (s *store) run() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.next != nil && s.ctx.Err() == nil {
		r, known, start := s.next, s.state, s.options.Now()
		s.next = nil
		s.mu.Unlock()
		r.state, r.err = s.refresh(known)
		if s.moved = r.err != nil; s.moved {
			time.Sleep(10 * time.Millisecond) // reads from memory ask without a pause
		}
		s.mu.Lock()
		if r.err == nil {
			s.state, s.readAt, s.downAt = r.state, start, time.Time{}
		} else if s.isDown() {
			s.downAt = s.options.Now()
		}
		close(r.done)
	}
	s.running = false
}

// refresh continues known if that is safe, and loads the whole log if not. A new
// leader may have been elected uncleanly. A gap may be a tombstone that compaction
// has removed since the last round.
func (s *store) refresh(known *state) (*state, error) {
	if s.log == nil {
		client, err := kgo.NewClient(append(s.options.Client(), kgo.ClientID("schema-registry"), kgo.DisableClientMetrics())...)
		if err != nil {
			return nil, err
		}
		s.log = &topicLog{client, record.NewCodecs()}
	}
	in, err := s.leader(known)
	if err != nil || !in.exists {
		return newState(in, 0), err
	}
	if known != nil && known.log == in {
		next, records, err := s.catchUp(known)
		if err == nil && records == next.end-known.end || err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
			return next, err
		}
	}
	return s.load(in)
}

func (s *store) leader(known *state) (incarnation, error) {
	if known != nil && known.log.exists && !s.moved {
		return known.log, nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, attemptTimeout)
	defer cancel()
	return s.log.locate(ctx)
}

func (s *store) load(in incarnation) (*state, error) {
	ctx, cancel := context.WithTimeout(s.ctx, attemptTimeout)
	defer cancel()
	// A new leader refuses this until its high watermark is up to date (KIP-207).
	if _, err := s.log.offset(ctx, in, fetch.Latest); err != nil {
		return nil, err
	}
	start, err := s.log.offset(ctx, in, fetch.Earliest)
	if err != nil {
		return nil, err
	}
	loaded, _, err := s.catchUp(newState(in, start))
	return loaded, err
}

// catchUp returns the state at the high watermark and the number of records read.
func (s *store) catchUp(known *state) (next *state, records int64, err error) {
	next = known
	for target := int64(math.MaxInt64); next.end < target; {
		ctx, cancel := context.WithTimeout(s.ctx, attemptTimeout)
		batches, end, err := s.log.fetch(ctx, next.log, next.end)
		cancel()
		if err != nil {
			return nil, 0, err
		}
		target = min(target, end)
		if next == known && len(batches) > 0 {
			next = known.clone()
		}
		for _, batch := range batches {
			if err := s.applyBatch(next, batch); err != nil {
				return nil, 0, err
			}
			records += int64(batch.Count())
		}
	}
	return next, records, nil
}

func (s *store) applyBatch(to *state, batch record.Batch) error {
	for r, err := range batch.Records(s.log.codecs) {
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", batch.BaseOffset(), err)
		}
		if batch.IsControl() || r.Offset < to.end {
			continue
		}
		to.written = r.Offset + 1
		if err := to.apply(entry{r.Key, r.Value}); err != nil {
			s.options.Log.Warn("the schema registry skips a record that it cannot read", "topic", Topic, "offset", r.Offset, "error", err)
		}
	}
	to.end = batch.NextOffset()
	return nil
}

package share

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// Limits are the sizes of a ShareFetch.
type Limits struct {
	MaxWait time.Duration
	// The first record batch may exceed MaxBytes. Nothing is fetched unless it is positive.
	MinBytes, MaxBytes int
	// See inflight.Acquisition. Nothing is fetched unless MaxRecords is positive.
	MaxRecords, BatchSize int64
	Exact                 bool
	// Asking matters only if the group keeps keys in order.
	Asking Asking
	// Park is called before the fetch waits, with the memory that it holds. If it
	// returns false the fetch does not wait.
	Park func(bytes int) bool
}

// Fetch is one ShareFetch.
//
//  1. The session adds and forgets partitions, and applies the acknowledgements.
//  2. Records are acquired from its partitions, beginning after the one that
//     gave the last records.
//  3. Without any the fetch joins the queues of its partitions and waits. An
//     error ends the wait, unless it says that a partition does not exist.
//  4. The fetch ends when the acknowledgements are committed. Their write runs
//     during steps 2 and 3. If the group keeps keys in order, step 2 waits for
//     that write, because the write frees the next records of those keys.
type Fetch struct {
	request *Request
	limits  Limits
	session *session
	sources []source
	woken   chan struct{}

	records int64
	bytes   int
	failed  bool
	parked  bool
	ahead   bool             // see polls.go
	work    int64            // see survey
	portion inflight.Portion // of the source that is being read, if that keeps keys in order
	slices  []*storage.Slice
	// extraLock is added to the lock of the group. See inflight.Pace.Lock.
	extraLock time.Duration
	// visits has the leaders that the member asks in sequence, if there are several.
	visits []int32
	// unfinished is a source that had records at the last try, but gave none.
	unfinished *partition
	// evictedBytes is the size of the slices from the bucket.
	evictedBytes int
}

// source is a share partition that a fetch may acquire from.
type source struct {
	*partition
	read  uint64 // see partition.attach
	index int    // in session.entries
}

// waitingBytes is the memory of a partition in a waiting fetch.
const waitingBytes = 256

// Fetch does a ShareFetch and fills r.Results. ctx must end with the client's
// connection, and not before: a session that this call opens ends with it. The
// caller must Release the result after it has sent the records.
//
// Errors of the whole request: those of Acknowledge, and
// SHARE_SESSION_LIMIT_REACHED. That one comes after MaxWait, because clients ask
// again at once.
func (m *Manager) Fetch(ctx context.Context, r *Request, forget []state.TopicPartition, limits Limits) (*Fetch, error) {
	detached := r.Epoch == protocol.DetachedEpoch
	if (r.Epoch == OpenEpoch || detached) && slices.ContainsFunc(r.Results, func(r Result) bool { return len(r.acks) > 0 }) {
		return nil, protocol.InvalidRequest
	}
	f := &Fetch{request: r, limits: limits, woken: make(chan struct{}, 1)}
	if err := f.begin(ctx, m, forget); err != nil {
		if errors.Is(err, protocol.ShareSessionLimitReached) && limits.MaxWait > 0 && f.park() {
			xsync.Sleep(ctx, limits.MaxWait)
		}
		return nil, err
	}
	if detached {
		defer f.session.endDetached()
		f.awaitReads(ctx)
	}
	acquires := true
	if r.Config.OrderByKey {
		arrived := m.options.Now()
		r.awaitWrites(ctx)
		acquires = f.fitMember(ctx, arrived)
	}
	if len(f.sources) > 0 {
		if acquires && !f.try(limits.MinBytes) {
			f.wait(ctx)
		}
		if detached {
			f.confirmEmpty()
		}
		f.end()
	}
	if f.records > 0 && f.visits != nil {
		m.countPoll(r.Member.Group, f.visits)
	}
	r.awaitWrites(ctx)
	return f, nil
}

// Release releases the files of the records.
func (f *Fetch) Release() {
	for _, s := range f.slices {
		s.Release()
	}
}

// begin is step 1. It also finds the sources.
func (f *Fetch) begin(ctx context.Context, m *Manager, forget []state.TopicPartition) error {
	r := f.request
	s, err := m.session(ctx, r.Member, r.Epoch)
	if err != nil {
		return err
	}
	defer s.mu.Unlock()
	f.session = s
	if err := s.update(r.Results, forget); err != nil {
		s.close()
		return err
	}
	s.acknowledge(r)
	s.sweep()
	if f.limits.MaxRecords <= 0 || f.limits.MaxBytes == 0 {
		return nil
	}
	f.sources = make([]source, 0, len(s.entries))
	for i := range s.entries {
		f.addSource((s.turn + i) % len(s.entries))
	}
	s.setFetch(nil)
	if len(f.sources) > 0 {
		s.setFetch(f)
	}
	return nil
}

func (f *Fetch) addSource(index int) {
	s := f.session
	e := s.entries[index]
	if e.forgotten {
		return
	}
	err := s.m.authorize(f.request, e.TopicPartition)
	if err == nil && f.limits.MaxBytes < 0 {
		err = protocol.Errorf(protocol.UnknownServerError, "MaxBytes must not be negative.") // Kafka's code
	}
	if err == nil {
		err = s.attach(e)
	}
	if err != nil {
		f.fail(e.TopicPartition, err)
		return
	}
	f.sources = append(f.sources, source{e.partition, e.read, index})
}

// fail sets the error of a partition. An error that lasts does not end the wait,
// or the client would ask in a tight loop.
func (f *Fetch) fail(tp state.TopicPartition, err error) {
	f.request.result(tp).Err = err
	switch protocol.CodeOf(err) {
	case protocol.UnknownTopicID, protocol.UnknownTopicOrPartition, protocol.TopicAuthorizationFailed, protocol.ReplicaNotAvailable:
	default:
		f.failed = true
	}
}

// try is step 2, if the sources have minBytes. It reports whether the fetch is
// complete.
func (f *Fetch) try(minBytes int) bool {
	s := f.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetch != f {
		return true
	}
	f.unfinished = nil
	if minBytes > 1 && !f.failed && !f.has(minBytes) {
		return false
	}
	urgent := f.survey()
	for i := range f.sources {
		from := f.sources[(max(0, urgent)+i)%len(f.sources)]
		if f.records >= f.limits.MaxRecords || f.bytes >= f.limits.MaxBytes || len(f.slices) >= maxSlices {
			break
		}
		before := f.records
		if err := from.acquire(f); err != nil {
			f.fail(from.key.TopicPartition, err)
		}
		if f.records > before && urgent < 0 {
			s.turn = from.index + 1
		}
	}
	if f.records > 0 && f.request.Config.OrderByKey {
		s.notePoll(f.records, f.request.Config.LockDuration+f.extraLock)
	}
	return f.records > 0 || f.failed
}

// maxSlices bounds the files that a response keeps open.
const maxSlices = 256

// has reports whether the sources have so many bytes, or an error to tell.
func (f *Fetch) has(bytes int) bool {
	for _, from := range f.sources {
		n, err := from.available(f, bytes)
		if bytes -= n; bytes <= 0 || err != nil {
			return true
		}
	}
	return false
}

func (f *Fetch) park() bool {
	f.parked = f.parked || f.limits.Park((len(f.sources)+len(f.request.Results))*waitingBytes)
	return f.parked
}

// wait is step 3. When the time is up it takes less than MinBytes.
func (f *Fetch) wait(ctx context.Context) {
	if f.limits.MaxWait <= 0 || !f.park() {
		f.try(0)
		return
	}
	for _, from := range f.sources {
		from.join(f)
	}
	timer := time.NewTimer(f.limits.MaxWait)
	defer timer.Stop()
	for done := false; !done; {
		select {
		case <-f.woken:
			done = f.try(f.limits.MinBytes)
		case <-timer.C:
			f.try(0)
			done = true
		case <-ctx.Done():
			done = true
		}
	}
	for _, from := range f.sources {
		from.leave(f)
	}
}

// end lets go of the fetch, so that an idle session does not keep its memory.
func (f *Fetch) end() {
	s := f.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetch == f {
		s.fetch = nil
	}
}

func (f *Fetch) signal() {
	xsync.Signal(f.woken)
}

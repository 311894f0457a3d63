package txn

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// Machine holds the transactional ids of one partition of Topic. It is a coordinator.Machine.
//
//  1. A request is decided on the newest state, committed or not. It writes at most one record.
//  2. A Prepare record comes with the action that writes its markers. The runtime starts the
//     action when the record is committed (T8). The action reports to marked.
//  3. A request that needs the transaction before it to be complete waits in a queue of its id.
//     It is decided again after the Complete record, or refused with CONCURRENT_TRANSACTIONS
//     after maxWait. Waiting additions are written in one batch with the Complete record.
//  4. Timeouts run on the monotonic clock. Only a load compares with the record's start time.
//  5. An append may fail. So a step that must succeed sets a timer for its repetition, and Apply
//     cancels the timer.
//
// Rejected: refusing at once in step 3, as Kafka does. The caller then sleeps 20 ms, which limits
// a producer to some 60 transactions a second.
type Machine struct {
	config func() *config.Broker
	// full tells whether the node has no memory for so many more bytes of an id.
	full   func(id string, more int) bool
	totals *totals
	gauges *gauges

	ids    ids
	timers coordinator.Timers[timerKey]
	// fencing is set while fenceAll has work.
	fencing bool
}

var _ coordinator.Machine = (*Machine)(nil)

// gauges describe a machine, and totals count for all machines. Any goroutine may read them.
type (
	gauges struct{ bytes, ids, open, committing atomic.Int64 }
	totals struct{ committed, aborted, timedOut atomic.Int64 }
)

// transaction is a transactional id. All but its state is lost when the partition moves.
type transaction struct {
	*state
	waiting []waiter
	retries
}

// retries is what an id remembers of requests that may come again.
type retries struct {
	// bumped is the last InitProducerId that named a producer. Its retry gets the same answer.
	bumped struct{ from, to Producer }
	// doubted is the producer that was asked to repeat an EndTxn: see End.MayEndBeforeProduce.
	doubted Producer
}

// request is a request that may change a transactional id. t is nil for an unknown id.
type request interface {
	decide(m *Machine, at coordinator.Moment, t *transaction) decision
}

// decision is the outcome of a request.
type decision struct {
	code     protocol.Code
	producer Producer // valid without an error
	write    *state   // nil: no change
	wait     bool     // decide again when the transaction is complete
}

// result is the answer of a Machine to its Coordinator.
type result struct {
	code       protocol.Code
	producer   Producer
	partitions Partitions
	verdicts   map[int]verdict // by the number of the suspect
}

// waiter is a request in step 3.
type waiter struct {
	request  request
	to       coordinator.Ticket
	deadline time.Duration
}

type timerKey struct {
	id   string
	kind timerKind
}

type timerKind int8

const (
	abortTimer    timerKind = iota // an ongoing transaction has timed out
	completeTimer                  // the Complete record could not be written
	resumeTimer                    // the first waiter can be answered
	expireTimer                    // look for idle ids
	fenceTimer                     // the next step of fenceAll
)

const (
	maxWait    = 500 * time.Millisecond
	maxWaiters = 64          // of one id; each leader of a partition may send one
	writeRetry = time.Second // pause after a failed append
	maxExpired = 10_000      // ids in one step
)

func newMachine(config func() *config.Broker, full func(string, int) bool, totals *totals) *Machine {
	g := &gauges{}
	return &Machine{config: config, full: full, totals: totals, gauges: g, ids: ids{busy: map[string]*transaction{}, gauges: g}}
}

// Apply folds a record.
func (m *Machine) Apply(r coordinator.Record, _ coordinator.Origin) error {
	id, s, err := parseRecord(r)
	if err != nil {
		return err
	}
	t := m.ids.take(id)
	if s != nil && s.State == prepareCommit {
		m.gauges.committing.Add(1)
	}
	if t != nil && t.State == prepareCommit {
		m.gauges.committing.Add(-1)
	}
	if s == nil {
		return nil
	}
	if t == nil {
		t = &transaction{}
		t.bumped.from, t.bumped.to, t.doubted = NoProducer, NoProducer, NoProducer
	} else {
		s.inheritNeverAborted(t.state)
	}
	if from, ok := s.bumpedFrom(); ok {
		t.bumped.from, t.bumped.to = from, s.producer()
	}
	t.state = s
	m.ids.put(id, t)
	m.timers.Cancel(timerKey{id, completeTimer})
	if s.State != ongoing && !s.complete() { // the batch with Complete may also begin the next transaction
		m.timers.Cancel(timerKey{id, abortTimer})
	}
	if s.complete() && len(t.waiting) > 0 {
		m.timers.Set(timerKey{id, resumeTimer}, 0)
	}
	return nil
}

// EndTransaction does nothing: Topic has no transactional records.
func (*Machine) EndTransaction(int64, bool) {}

// TopicsChanged does nothing: markers skip the partitions that no longer exist.
func (*Machine) TopicsChanged(coordinator.Moment, []metadata.TopicDelta) coordinator.Output {
	return coordinator.Output{}
}

// Loaded starts the timeouts of ongoing transactions and the markers of prepared ones.
func (m *Machine) Loaded(at coordinator.Moment) (out coordinator.Output) {
	if m.fencing {
		m.timers.Set(timerKey{kind: fenceTimer}, at.Mono)
	} else {
		m.timers.Set(timerKey{kind: expireTimer}, at.Mono+m.config().Transactions.ExpirationCheck)
	}
	for _, id := range slices.Sorted(maps.Keys(m.ids.busy)) {
		switch s := m.ids.busy[id].state; {
		case m.fencing && !s.committingV2():
		case s.State == ongoing:
			m.startTimeout(at, id, s)
		case s.prepared():
			out.Actions = append(out.Actions, markers{id: id, state: s})
		}
	}
	return out
}

// startTimeout sets the abortTimer.
func (m *Machine) startTimeout(at coordinator.Moment, id string, s *state) {
	if s.TimeoutMillis != noTimeout {
		m.timers.Set(timerKey{id, abortTimer}, at.Mono+s.timeLeft(at))
	}
}

// timeLeft is the rest of the timeout, at least 0. A start in the future does not prolong it.
func (s *state) timeLeft(at coordinator.Moment) time.Duration {
	return time.Duration(max(int64(s.TimeoutMillis)-max(at.Wall-s.StartTimestamp, 0), 0)) * time.Millisecond
}

// Next returns the earliest deadline.
func (m *Machine) Next() (time.Duration, bool) { return m.timers.Next() }

// Tick handles the earliest deadline, if it is over.
func (m *Machine) Tick(at coordinator.Moment) coordinator.Output {
	key, due := m.timers.Due(at.Mono)
	switch t := m.ids.busy[key.id]; {
	case !due:
	case key.kind == expireTimer:
		return m.expire(at)
	case key.kind == fenceTimer:
		return m.fenceAll(at)
	case t == nil:
	case key.kind == resumeTimer && len(t.waiting) > 0:
		return m.resume(at, key.id, t)
	case key.kind == completeTimer:
		return m.complete(at, key.id, t)
	case key.kind == abortTimer && t.State == ongoing:
		m.timers.Set(key, at.Mono+writeRetry)
		aborted := t.fence(at, record.NoProducerID)
		out := m.write(at, key.id, aborted)
		out.Actions[0] = markers{id: key.id, state: aborted, timedOut: true}
		return out
	}
	return coordinator.Output{}
}

// submit decides a request, or queues it. A request never overtakes a waiting one.
func (m *Machine) submit(at coordinator.Moment, to coordinator.Ticket, id string, r request) coordinator.Output {
	t, d := m.ids.find(id), later
	switch {
	case m.fencing:
		d = decision{code: stillFencing}
	case t == nil:
		d = r.decide(m, at, nil)
	case len(t.waiting) == 0:
		before := t.retries
		if d = r.decide(m, at, t); t.retries != before {
			m.ids.update(id, t)
		}
	}
	if !d.wait || len(t.waiting) == maxWaiters {
		return m.answer(at, to, id, d)
	}
	if t.waiting = append(t.waiting, waiter{r, to, at.Mono + maxWait}); len(t.waiting) == 1 {
		m.timers.Set(timerKey{id, resumeTimer}, at.Mono+maxWait)
	}
	return m.write(at, id, d.write)
}

// resume decides the first waiting request again.
func (m *Machine) resume(at coordinator.Moment, id string, t *transaction) coordinator.Output {
	w := t.waiting[0]
	d := w.request.decide(m, at, t)
	if d.wait && at.Mono < w.deadline {
		m.timers.Set(timerKey{id, resumeTimer}, w.deadline)
		return m.write(at, id, d.write)
	}
	if t.waiting = t.waiting[1:]; len(t.waiting) > 0 {
		m.timers.Set(timerKey{id, resumeTimer}, 0)
	} else {
		t.waiting = nil
		m.ids.update(id, t)
	}
	return m.answer(at, w.to, id, d)
}

func (m *Machine) answer(at coordinator.Moment, to coordinator.Ticket, id string, d decision) coordinator.Output {
	out := m.write(at, id, d.write)
	out.Replies = []coordinator.Reply{d.reply(to)}
	return out
}

func (d decision) reply(to coordinator.Ticket) coordinator.Reply {
	return coordinator.Reply{To: to, Response: &result{code: d.code, producer: d.producer}}
}

// write returns the output that makes s the state of an id. s may be nil.
func (m *Machine) write(at coordinator.Moment, id string, s *state) (out coordinator.Output) {
	if s == nil {
		return out
	}
	out.Records = []coordinator.Record{s.record(at, id)}
	if s.prepared() {
		out.Actions = []coordinator.Action{markers{id: id, state: s}}
		out.Ending = len(s.Topics) > 0
	}
	return out
}

func (s *state) record(at coordinator.Moment, id string) coordinator.Record {
	// Version 0 has no field for what a client of transaction.version 2 relies on.
	s.Version = min(1, max(at.Image.Feature(metadata.FeatureTransactionVersion), s.ClientTransactionVersion))
	return coordinator.Record{Key: encodeKey(id), Value: s.encode()}
}

// marked completes a transaction whose markers are all committed. A machine starts one action for
// each Prepare record, and nothing else ends that state. So the report cannot be stale.
func (m *Machine) marked(at coordinator.Moment, id string) coordinator.Output {
	t := m.ids.busy[id]
	if t.commits() {
		m.totals.committed.Add(1)
	} else {
		m.totals.aborted.Add(1)
	}
	out := m.complete(at, id, t)
	m.addWaiting(at, id, t, &out)
	return out
}

// addWaiting decides the additions at the front of the queue, as if the Complete record in out were
// applied. It puts one record for all of them into the same batch, so that they share its flush.
func (m *Machine) addWaiting(at coordinator.Moment, id string, t *transaction, out *coordinator.Output) {
	if len(t.waiting) == 0 {
		return
	}
	next := transaction{state: t.completed(at, t.successor())}
	next.neverAborted = false // the record does not have the field
	next.inheritNeverAborted(t.state)
	for ; len(t.waiting) > 0; t.waiting = t.waiting[1:] {
		add, ok := t.waiting[0].request.(*Add)
		if !ok {
			break
		}
		d := add.decide(m, at, &next)
		next.state = cmp.Or(d.write, next.state)
		out.Replies = append(out.Replies, d.reply(t.waiting[0].to))
	}
	if next.State == ongoing {
		out.Records = append(out.Records, next.record(at, id))
		out.Ending = false // a full disk refuses the batch, and the completeTimer then writes Complete alone
	}
}

func (m *Machine) complete(at coordinator.Moment, id string, t *transaction) coordinator.Output {
	m.timers.Set(timerKey{id, completeTimer}, at.Mono+writeRetry)
	out := m.write(at, id, t.completed(at, t.successor()))
	out.Ending = true
	return out
}

// expire removes the ids that were idle for transactional.id.expiration.ms.
func (m *Machine) expire(at coordinator.Moment) coordinator.Output {
	cfg, now := m.config(), at.Expiry()
	next := cfg.Transactions.ExpirationCheck
	var expired []string
	for id, t := range m.ids.all {
		if t.open() || len(t.waiting) > 0 || now-t.LastUpdateTimestamp < cfg.Producers.TransactionIDExpiration.Milliseconds() {
			continue
		}
		if expired = append(expired, string(id)); len(expired) == maxExpired {
			next = min(next, writeRetry)
			break
		}
	}
	m.timers.Set(timerKey{kind: expireTimer}, at.Mono+next)
	slices.Sort(expired)
	out := coordinator.Output{Split: true}
	for _, id := range expired {
		out.Records = append(out.Records, coordinator.Record{Key: encodeKey(id)})
	}
	return out
}

package share

import (
	"context"
	"time"

	"ottla/internal/share/inflight"
)

// If a group keeps keys in order, the broker chooses the size of each poll, by inflight.Pace.
//
// Some clients fetch ahead: they send the next fetch while the application still works on the
// previous poll. franz-go does so by default. That needs two more rules:
//
//  1. A session has one request at a time, so the acknowledgements that would free the next
//     records wait for that fetch to end. The fetch therefore waits only briefly.
//  2. A record that must travel alone is neither fetched ahead nor followed by a poll that is.
//     It would wait in a client's buffer, while another member could work on it.

// polls is what a session remembers of the member's polls.
type polls struct {
	pace inflight.Pace
	// count is their number. at is the time of the last one, and alone says that its record had to travel alone.
	count int64
	at    time.Duration
	alone bool
	// renews is set once the member has renewed a lock. It then works on several polls at once, and looks after
	// their locks itself. So neither its pace nor rule 2 limits it.
	renews bool
}

// notePoll follows a fetch that has acquired records. The caller holds mu.
func (s *session) notePoll(records int64, lock time.Duration) {
	s.polls.count, s.polls.at = s.polls.count+1, s.m.options.Elapsed()
	s.polls.pace.Acquired(records, s.polls.at, lock)
}

// noteFinished follows the acknowledgements of a request. The caller holds mu.
func (s *session) noteFinished(lock time.Duration) {
	if !s.polls.pace.Busy() {
		return
	}
	var held int64
	for _, e := range s.entries {
		if e.partition != nil {
			held += e.partition.heldBy(s.member.ID)
		}
	}
	s.polls.pace.Holds(held, s.m.options.Elapsed(), lock)
}

// fitMember chooses the records, the lock and the wait of a fetch. It reports false if the fetch must not acquire.
// A detached fetch has no past, and its caller has chosen the size.
func (f *Fetch) fitMember(ctx context.Context, arrived time.Time) bool {
	s, lock := f.session, f.request.Config.LockDuration
	if s.detached {
		return true
	}
	s.mu.Lock()
	polls := s.polls
	s.mu.Unlock()
	leaders := f.leaders()
	if !polls.renews {
		f.limits.MaxRecords = min(f.limits.MaxRecords, polls.pace.Limit(lock))
		f.extraLock = polls.pace.Lock(f.limits.MaxRecords, f.limits.Asking == AllAlways && len(leaders) > 1, lock) - lock
	}
	if polls.pace.Busy() {
		// Rule 1. The wait grows with the time that the member has worked, so that long work causes few empty fetches.
		const shortest = 2 * time.Millisecond
		f.limits.MaxWait = min(f.limits.MaxWait, max(shortest, (s.m.options.Elapsed()-polls.at)/4))
		f.ahead = !polls.renews
	}
	switch {
	case len(leaders) < 2:
	case f.limits.Asking == InSequence:
		f.limits.MaxWait, f.visits = min(f.limits.MaxWait, f.visitTime()), leaders
	case f.limits.Asking == AllWhenIdle && !polls.renews && !polls.pace.Fits(len(leaders), lock):
		return f.awaitSlot(ctx, leaders, arrived)
	}
	return true
}

// choose is inflight.Window.Portion with rule 2.
func (f *Fetch) choose(w *inflight.Window, members int64) inflight.Portion {
	switch {
	case !f.ahead || members == 1:
		return w.Portion(members, f.records, f.work)
	case f.session.polls.alone:
		return inflight.Portion{Most: f.records}
	}
	p := w.Portion(members, f.records+1, f.work)
	p.Most--
	return p
}

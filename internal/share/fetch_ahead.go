package share

import (
	"slices"
	"time"

	"ottla/internal/share/inflight"
)

// Some clients fetch ahead: they send the next fetch while the application still works on the
// previous poll. franz-go does so by default. That needs two rules if keys are kept in order:
//
//  1. A session has one request at a time, so the acknowledgements that would free the next
//     records wait for that fetch to end. The fetch therefore waits only briefly.
//  2. A record that must travel alone is neither fetched ahead nor followed by a poll that is.
//     It would wait in a client's buffer, while another member could work on it.

// polls is what a session remembers of the member's polls.
type polls struct {
	// records counts the records of all polls. at is the time of the last one, and alone says that its record had to travel alone.
	records int64
	at      time.Duration
	alone   bool
	// renews is set once the member has renewed a lock. It then works on several polls at once, and rule 2 would block it.
	renews bool
}

// noteFetchAhead applies rule 1. The wait grows with the time that the member has worked, so
// that long work causes few empty fetches.
func (f *Fetch) noteFetchAhead() {
	const shortest = 2 * time.Millisecond
	s := f.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(f.sources, func(from source) bool { return from.heldBy(s.member.ID) }) {
		f.limits.MaxWait = min(f.limits.MaxWait, max(shortest, (s.m.options.Elapsed()-s.polls.at)/4))
		f.ahead = !s.polls.renews
	}
}

// choose is inflight.Window.Portion with rule 2.
func (f *Fetch) choose(w *inflight.Window, members int64, now time.Duration) inflight.Portion {
	switch {
	case !f.ahead || members == 1:
		return w.Portion(members, f.records, now)
	case f.session.polls.alone:
		return inflight.Portion{Most: f.records}
	}
	p := w.Portion(members, f.records+1, now)
	p.Most--
	return p
}

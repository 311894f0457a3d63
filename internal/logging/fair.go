package logging

import (
	"context"
	"maps"
	"time"
)

const (
	// sharedBy is how many clients can use their whole rate before they take lines from others.
	sharedBy = 10
	// The lines about one subject get a small burst, and then a tenth of their client's rate.
	subjectBurst = 10
	subjectPause = 10 * pause
)

// cause is who has caused a line, and what the line is about.
type cause struct{ client, subject string }

type causeKey struct{}

// CausedBy returns the context for a line that a client has caused. Each client then has its own rate limit, so one
// that keeps retrying does not crowd out the others. Likewise the lines about one subject do not crowd out the client's
// other lines; subject may be empty. The caller limits the length of both.
func CausedBy(client, subject string) context.Context {
	return context.WithValue(context.Background(), causeKey{}, cause{client, subject})
}

// shares has the rate limits of the clients of one reason. For each client and subject it has the time at which
// the whole burst is available again. Only written lines add to it, so the reason's own limit bounds its size.
type shares struct {
	rested map[cause]time.Duration
	pruned time.Duration
}

// take reports whether a line may be written, and counts it if so.
func (s *shares) take(c cause, now time.Duration) bool {
	if s.rested == nil {
		s.rested = map[cause]time.Duration{}
	}
	if now-s.pruned > subjectPause {
		s.pruned = now
		maps.DeleteFunc(s.rested, func(_ cause, at time.Duration) bool { return at <= now })
	}
	whole := cause{client: c.client}
	client, subject := max(s.rested[whole], now)+pause, max(s.rested[c], now)+subjectPause
	if client-now > burst*pause || c != whole && subject-now > subjectBurst*subjectPause {
		return false
	}
	s.rested[c] = subject
	s.rested[whole] = client
	return true
}

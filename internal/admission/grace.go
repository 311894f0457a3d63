package admission

import "time"

// Grace is how long a client may keep a full listener waiting before a new connection takes its
// place. No fixed time will do. With a long one, a flood of silent connections drains so slowly
// that real clients give up in the backlog. With a short one, slow clients are closed just
// before they would log in, and try again for ever. So the time follows the clients:
//
//  1. Each connection that is closed shortens the grace period.
//  2. Each client that gets through extends it to twice the time that this client has needed.
//  3. A few connections are exempt. So some clients get through however slow they are, and step 2 happens.
//
// Clients that have begun their login have a period of their own. So a flood of connections that
// send nothing does not shorten the time for a login.
//
// The zero value is ready for use. Its owner guards it with a lock.
type Grace struct {
	silent, begun period
	exempt        int
}

// period is the grace period of one kind of connections.
type period struct {
	length     time.Duration
	lastClosed time.Time
}

func (g *Grace) period(begun bool) *period {
	if begun {
		return &g.begun
	}
	return &g.silent
}

const (
	// UsualGrace applies when the listener has closed no connection for forgetGrace.
	UsualGrace  = 3 * time.Second
	forgetGrace = time.Minute

	minGrace, maxGrace = 50 * time.Millisecond, 10 * time.Second

	// Recheck is how often a full listener looks for a connection whose grace period is over.
	Recheck = minGrace / 5
)

// Length returns the grace period. begun is true for a client that has sent a valid ClientHello or request.
func (g *Grace) Length(now time.Time, begun bool) time.Duration {
	p := g.period(begun)
	if now.Sub(p.lastClosed).Abs() >= forgetGrace {
		return UsualGrace
	}
	return p.length
}

// Closed counts a connection that was closed to make room. When that has happened to
// all places of the listener, the grace period has fallen to about a seventh.
func (g *Grace) Closed(now time.Time, begun bool, places int) {
	length := g.Length(now, begun)
	*g.period(begun) = period{max(length-2*length/time.Duration(places), minGrace), now}
}

// Passed counts a client that has got through, and has kept the listener waiting for so long.
func (g *Grace) Passed(waited time.Duration) {
	needed := min(2*waited, maxGrace)
	g.silent.length, g.begun.length = max(g.silent.length, needed), max(g.begun.length, needed)
}

// Exempt reports whether a new connection is exempt from being closed. If so, the caller must
// call EndExemption when that connection has got through or has ended.
func (g *Grace) Exempt(places int) bool {
	if g.exempt >= max(places/32, 1) {
		return false
	}
	g.exempt++
	return true
}

// EndExemption lets another connection be exempt.
func (g *Grace) EndExemption() { g.exempt-- }

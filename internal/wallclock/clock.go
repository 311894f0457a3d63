// Package wallclock decides how far a node trusts its wall clock (D2).
//
// A Clock keeps the time that the node believes. It advances with the monotonic clock, and
// follows small steps of the wall clock. After a large step, or if most nodes believe another
// time, the two differ: the wall clock is then in doubt, and nothing expires by it.
//
// Start reading at Clock, then compare.go and restart.go.
package wallclock

import (
	"sync"
	"sync/atomic"
	"time"
)

// Options are the clocks of a machine.
type Options struct {
	// Now is the wall clock, Elapsed the monotonic one.
	Now     func() time.Time
	Elapsed func() time.Duration
	// Suspended is the time for which the machine has slept, as far as Elapsed lacks it. It may be nil.
	Suspended func() time.Duration
	// MaxSkew is the largest difference between two clocks that agree.
	MaxSkew time.Duration
}

// Clock is the time of one node. Any goroutine may use it.
type Clock struct {
	options Options
	mu      sync.Mutex // held to replace state
	state   atomic.Pointer[state]
}

// origin stands for a clock: its time in ms since 1970 when Elapsed was 0. It is constant until that clock is set.
type origin int64

// state is immutable once it is published.
type state struct {
	wall, believed origin
	suspended      time.Duration
	// compared is set while most of the compared nodes believe the same time, and
	// everCompared once they have. peers is the number of others among them.
	compared, everCompared bool
	peers                  int
	// latest is the latest time that a node believed at the last comparison.
	latest origin
	// confirmed is set while the operator's word counts more than the other nodes.
	confirmed bool
	// wallsAgree is set while most wall clocks agree with this one, since wallsAgreeSince.
	wallsAgree      bool
	wallsAgreeSince time.Duration
	// stopped is the time without a long stop before this start. It is used until stopCountsAt.
	stopped      origin
	stopCountsAt time.Duration
}

// noise is how far two readings of one clock may differ, in ms.
const noise = 500

// New returns a clock that lets nothing expire before the first call of Compare.
func New(o Options) *Clock {
	if o.Suspended == nil {
		o.Suspended = func() time.Duration { return 0 }
	}
	c := &Clock{options: o}
	_, wall := c.read()
	c.state.Store(&state{wall: wall, believed: wall, suspended: o.Suspended()})
	return c
}

func (c *Clock) read() (time.Time, origin) {
	now := c.options.Now()
	return now, c.originOf(now.UnixMilli())
}

func (c *Clock) originOf(nowMs int64) origin {
	return origin(nowMs - c.options.Elapsed().Milliseconds())
}

func (c *Clock) agree(a, b origin) bool {
	return int64(max(a-b, b-a)) <= c.options.MaxSkew.Milliseconds()
}

// current reads the wall clock, and returns a state that accounts for that reading.
// So no caller sees a jump before it is noticed.
func (c *Clock) current() (time.Time, *state) {
	now, wall := c.read()
	if s := c.state.Load(); max(wall-s.wall, s.wall-wall) <= noise {
		return now, s
	}
	return c.update(func(*state) {})
}

// update accounts for a step of the wall clock, and then makes a change.
func (c *Clock) update(change func(*state)) (time.Time, *state) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := *c.state.Load()
	now, wall := c.read()
	suspended := c.options.Suspended()
	slept := origin((suspended - s.suspended).Milliseconds())
	if !c.agree(wall, s.wall+slept) {
		s.confirmed, s.wallsAgree = false, false
	}
	s.wall, s.believed, s.suspended = wall, s.believed+slept, suspended
	if c.uncountedStop(&s) > 0 && wall >= s.stopped {
		s.believed = min(s.believed, wall) // the clock of the start is being corrected
	}
	c.believe(&s, s.believed)
	change(&s)
	c.state.Store(&s)
	return now, &s
}

// believe takes the wall clock itself for a time that agrees with it.
func (c *Clock) believe(s *state, t origin) {
	s.believed = t
	if c.agree(t, s.wall) {
		s.believed = s.wall
	}
}

// Now is the time for timestamps. One that is too early would expire on every node. So it is the
// time of most nodes, and without a majority the latest time that may be right.
func (c *Clock) Now() time.Time {
	now, s := c.current()
	t := max(s.wall, s.believed)
	switch {
	case s.compared && s.peers > 0:
		t = s.believed
	case !s.everCompared && s.peers > 0:
		t = max(t, s.latest)
	}
	if t == s.wall {
		return now
	}
	return time.UnixMilli(now.UnixMilli() + int64(t-s.wall))
}

// Expiry is the time by which things may expire, in ms since 1970. It is 0 while expiry is paused.
// A node without peers leaves a jump out and goes on, because no other clock could end its pause.
func (c *Clock) Expiry() int64 {
	now, s := c.current()
	if !s.compared || s.peers > 0 && s.believed != s.wall {
		return 0
	}
	return now.UnixMilli() + min(0, int64(s.believed-s.wall)-c.uncountedStop(s))
}

// Reached is the latest time that has come by every clock that may be right, in ms since 1970.
// It is 0 while no time has a majority. Unlike Expiry it goes on beside a wrong wall clock, and
// counts a long stop at once.
func (c *Clock) Reached() int64 {
	now, s := c.current()
	if !s.compared {
		return 0
	}
	lead := int64(s.believed - s.wall)
	if s.peers == 0 {
		lead = min(lead, 0)
	}
	return now.UnixMilli() + lead
}

// Confirm takes the true time from an operator. If the wall clock agrees, it is trusted until it jumps.
func (c *Clock) Confirm(now time.Time) (agrees bool) {
	c.update(func(s *state) {
		if agrees = c.agree(c.originOf(now.UnixMilli()), s.wall); agrees {
			s.believed, s.confirmed, s.compared, s.everCompared = s.wall, true, true, true
			s.stopCountsAt = 0
		}
	})
	return agrees
}

// Status is what a Clock knows.
type Status struct {
	// AheadMs is the lead of the wall clock over the believed time; 0 if they agree.
	AheadMs int64
	// Undecided is set while there is no majority for any time.
	Undecided bool
	// Alone is set if no other node has told its time.
	Alone bool
	// StoppedMs is the length of a stop before this start that does not count yet.
	StoppedMs int64
}

// Status tells whether the wall clock is in doubt.
func (c *Clock) Status() Status {
	_, s := c.current()
	return Status{
		AheadMs:   int64(s.wall - s.believed),
		Undecided: !s.compared && s.peers > 0,
		Alone:     s.peers == 0,
		StoppedMs: c.uncountedStop(s),
	}
}

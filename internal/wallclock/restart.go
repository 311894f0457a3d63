package wallclock

import "time"

// Resume continues the doubt of an earlier process from its last Reading, unless the wall
// clock has been corrected since. Otherwise a restart would confirm every jump.
func (c *Clock) Resume(last Reading) {
	c.update(func(s *state) {
		wall, believed := c.originOf(last.Wall), c.originOf(last.Believed)
		stillAhead := wall > believed && (s.wall > wall || c.agree(s.wall, wall))
		stillBehind := wall < believed && s.wall < believed
		if stillAhead || stillBehind {
			c.believe(s, max(believed, s.wall+believed-wall))
		}
	})
}

// A node without peers cannot tell a long stop from a start with a wrong clock. So a stop of
// more than longStop counts only after LongStopWait, which gives a time server or an operator a chance.
const (
	longStop     = 24 * time.Hour
	LongStopWait = time.Hour
)

// Follow takes a late result of Expiry of the earlier process; 0 if there was none.
func (c *Clock) Follow(expiryMs int64) {
	if expiryMs == 0 {
		return
	}
	c.update(func(s *state) {
		switch last := c.originOf(expiryMs); {
		case last > s.believed:
			c.believe(s, last)
		case int64(s.believed-last) > longStop.Milliseconds():
			s.stopped, s.stopCountsAt = last, c.options.Elapsed()+LongStopWait
		}
	})
}

// uncountedStop returns the length in ms of a long stop that does not count yet, or 0.
func (c *Clock) uncountedStop(s *state) int64 {
	length := int64(s.believed - s.stopped)
	if s.peers > 0 || c.options.Elapsed() >= s.stopCountsAt || length <= longStop.Milliseconds() {
		return 0
	}
	return length
}

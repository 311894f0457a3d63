package wallclock

import (
	"slices"
	"time"
)

// Reading is what a node tells others, in ms since 1970.
type Reading struct {
	Wall     int64 `json:"wall"`
	Believed int64 `json:"believed"`
}

// Reading returns the times of this node.
func (c *Clock) Reading() Reading {
	now, s := c.current()
	return Reading{now.UnixMilli(), now.UnixMilli() + int64(s.believed-s.wall)}
}

// Sample is the Reading of another node in a form that does not age.
type Sample struct {
	node           int32
	wall, believed origin
}

// Sample converts a reading that has just arrived.
func (c *Clock) Sample(node int32, r Reading) Sample {
	return Sample{node, c.originOf(r.Wall), c.originOf(r.Believed)}
}

// JointJumpWait is how long most wall clocks must agree after they have jumped together.
// They may share a machine or a wrong time server.
const JointJumpWait = time.Hour

// Compare lets the majority of this node and the samples decide the time. It returns the
// nodes whose wall clock is far from what this node then believes, with their lead in ms.
func (c *Clock) Compare(samples []Sample) (far map[int32]int64) {
	_, s := c.update(func(s *state) {
		c.compareWalls(s, samples)
		c.vote(s, samples)
		s.peers, s.everCompared = len(samples), s.everCompared || s.compared
	})
	far = map[int32]int64{}
	for _, other := range samples {
		if !c.agree(other.wall, s.believed) {
			far[other.node] = int64(other.wall - s.believed)
		}
	}
	return far
}

func (c *Clock) compareWalls(s *state, samples []Sample) {
	walls := []origin{s.wall}
	for _, other := range samples {
		walls = append(walls, other.wall)
	}
	if !s.wallsAgree {
		s.wallsAgreeSince = c.options.Elapsed()
	}
	s.wallsAgree = len(samples) > 0 && c.mostAgree(walls, s.wall)
}

func (c *Clock) vote(s *state, samples []Sample) {
	votes := []origin{s.believed}
	for _, other := range samples {
		votes = append(votes, other.believed)
	}
	// A jump to the time of a node that has not jumped is a correction.
	witnessed := slices.ContainsFunc(votes, func(t origin) bool { return c.agree(t, s.wall) })
	waited := c.options.Elapsed()-s.wallsAgreeSince >= JointJumpWait
	if s.confirmed || s.wallsAgree && (witnessed || waited) {
		s.believed, s.compared = s.wall, true
		return
	}
	slices.Sort(votes)
	median := votes[len(votes)/2]
	s.latest = slices.Max(votes)
	s.compared = c.mostAgree(votes, s.believed)
	if !s.compared && c.mostAgree(votes, median) {
		s.compared = true
		c.believe(s, median)
	}
}

func (c *Clock) mostAgree(clocks []origin, with origin) bool {
	agreeing := 0
	for _, t := range clocks {
		if c.agree(t, with) {
			agreeing++
		}
	}
	return 2*agreeing > len(clocks)
}

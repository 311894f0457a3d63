package wallclock

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

// machines share the true time. Each has a wall clock that is wrong by its skew.
type machines struct {
	*testing.T
	elapsed, slept time.Duration
	skews          []time.Duration
	clocks         []*Clock
}

func boot(t *testing.T, skews ...time.Duration) *machines {
	m := &machines{T: t, skews: skews, clocks: make([]*Clock, len(skews))}
	for i := range skews {
		m.start(i)
	}
	m.compare()
	return m
}

func (m *machines) truth() time.Time { return time.Unix(1_800_000_000, 0).Add(m.elapsed + m.slept) }

func (m *machines) start(i int) {
	m.clocks[i] = New(Options{
		Now: func() time.Time { return m.truth().Add(m.skews[i]) }, MaxSkew: time.Minute,
		Elapsed: func() time.Duration { return m.elapsed }, Suspended: func() time.Duration { return m.slept },
	})
}

func (m *machines) compare() {
	for range 2 {
		m.elapsed += 5 * time.Second
		for _, c := range m.clocks {
			var samples []Sample
			for id, other := range m.clocks {
				if other != c {
					samples = append(samples, c.Sample(int32(id), other.Reading()))
				}
			}
			c.Compare(samples)
		}
	}
}

const paused = time.Duration(-1)

// want compares the leads of Now and Expiry over the true time.
func (m *machines) want(i int, now, expiry time.Duration) {
	m.Helper()
	got := paused
	if ms := m.clocks[i].Expiry(); ms != 0 {
		got = time.UnixMilli(ms).Sub(m.truth())
	}
	if lead := m.clocks[i].Now().Sub(m.truth()); lead != now || got != expiry {
		m.Errorf("clock %d leads by %v and expires by %v, want %v and %v", i, lead, got, now, expiry)
	}
}

func TestOneOfThree(t *testing.T) {
	for _, skew := range []time.Duration{8 * day, -8 * day, 2 * time.Minute} {
		m := boot(t, skew, 0, 0)
		m.elapsed += 2 * JointJumpWait
		m.compare()
		m.want(0, 0, paused)
		m.want(1, 0, 0)
		m.skews[0] = 0
		m.want(0, 0, 0)
		m.skews[1] = skew
		m.want(1, 0, paused) // before any comparison
		m.start(2)
		m.want(2, 0, paused)
	}
}

func TestNoMajority(t *testing.T) {
	m := boot(t, 0, 0)
	m.skews[1] = -8 * day
	m.start(1)
	m.compare()
	m.want(0, 0, paused)
	m.want(1, 0, paused)
	if m.clocks[1].Confirm(m.truth()) || !m.clocks[0].Confirm(m.truth()) {
		t.Error("the wrong clock is confirmed")
	}
	m.compare()
	m.want(0, 0, 0)
	m.skews[1] = 0
	m.compare()
	m.want(1, 0, 0)
	m.skews[0] = day // the confirmation ends
	m.compare()
	m.want(0, 0, paused)
}

func TestTwoWrongClocksAreCorrected(t *testing.T) {
	m := boot(t, day, -day, 0)
	m.skews = []time.Duration{0, 0, 0}
	m.compare()
	for i := range m.clocks {
		m.want(i, 0, 0)
	}
}

func TestJointJump(t *testing.T) {
	m := boot(t, 0, 0, 0)
	m.elapsed += day
	m.skews = []time.Duration{day, day, day}
	m.compare()
	m.want(0, 0, paused)
	m.elapsed += JointJumpWait
	m.compare()
	m.want(0, day, day)
}

func TestSleepAndSmallStepsAreNoJump(t *testing.T) {
	m := boot(t, 0)
	m.slept += 8 * day
	m.want(0, 0, 0)
	for range 5 {
		m.skews[0] += 40 * time.Second
		m.want(0, m.skews[0], m.skews[0])
	}
}

func TestAloneThroughRestarts(t *testing.T) {
	for _, skew := range []time.Duration{8 * day, -8 * day} {
		m := boot(t, 0)
		m.skews[0] = skew
		for _, skew := range []time.Duration{skew, skew, 0} {
			last := m.clocks[0].Reading()
			m.skews[0], m.elapsed = skew, m.elapsed+2*time.Hour
			m.start(0)
			m.clocks[0].Resume(last)
			m.compare()
			m.want(0, max(0, skew), min(0, skew))
		}
	}
}

func TestStartAloneWithAnotherTime(t *testing.T) {
	m := boot(t, 0)
	restart := func(skew, stop time.Duration) {
		last := m.clocks[0].Expiry()
		m.skews[0], m.elapsed = skew, m.elapsed+stop
		m.start(0)
		m.clocks[0].Follow(last)
		m.compare()
	}
	for range 2 {
		restart(30*day, 0)
		m.want(0, 30*day, 0)
	}
	m.skews[0] = 0
	m.want(0, 0, 0)
	restart(0, 3*day)
	m.want(0, 0, -3*day)
	m.elapsed += LongStopWait
	m.want(0, 0, 0)
	restart(-30*day, 0)
	m.want(0, 0, -30*day)
}

// BenchmarkNow compares the clock of an append with the machine's.
func BenchmarkNow(b *testing.B) {
	start := time.Now()
	c := New(Options{Now: time.Now, Elapsed: func() time.Duration { return time.Since(start) }, MaxSkew: time.Minute})
	for name, now := range map[string]func() time.Time{"machine": time.Now, "checked": c.Now} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				now()
			}
		})
	}
}

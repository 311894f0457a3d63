package iosched

import (
	"testing"
	"time"
)

// queuedDisk runs a Scheduler on a disk whose writes take 2 ms below its bandwidth, and queue above it.
type queuedDisk struct {
	*Scheduler
	pass      func(time.Duration)
	bandwidth float64
	// queued is the time that the disk needs for what it has got. Below 0 it is a credit.
	queued time.Duration
}

func newQueuedDisk(mibs float64) *queuedDisk {
	s, pass := idleDisk(2 * time.Millisecond)
	return &queuedDisk{Scheduler: s, pass: pass, bandwidth: mibs * (1 << 20)}
}

// load flushes so many MiB a second, and writes them twice while the budget allows. It returns the parts
// of the flushes that were written twice, and that were delayed.
func (v *queuedDisk) load(mibs float64, d time.Duration) (twice, delayed float64) {
	const step = 2 * time.Millisecond
	flushes, bytes := float64(d/step), int64(mibs*(1<<20)*step.Seconds())
	for range d / step {
		written := bytes
		if v.Spares(2 * bytes) {
			written, twice = 2*bytes, twice+1/flushes
		}
		v.Count(Journal, 1, written)
		v.queued = max(v.queued-step, -100*time.Millisecond) + time.Duration(float64(written)/v.bandwidth*float64(time.Second))
		v.Wrote(bytes, step+max(v.queued, 0))
		if v.queued > step {
			delayed += 1 / flushes
		}
		v.pass(step)
	}
	return twice, delayed
}

func (v *queuedDisk) mibs() float64 { return v.Stats().Budget.Bytes / (1 << 20) }

func TestBudgetRisesWithTheLoadOnALargeVolume(t *testing.T) {
	v := newQueuedDisk(1000)
	v.load(200, 10*time.Second)
	if twice, delayed := v.load(200, time.Second); twice < 0.99 || delayed > 0 || v.Speed() < 4 {
		t.Errorf("%.2f of the flushes are written twice, and %.2f are delayed, with a budget of %.0f MiB/s", twice, delayed, v.mibs())
	}
}

func TestBudgetDoesNotKeepDrivingASmallVolumeToItsLimit(t *testing.T) {
	for _, mibs := range []float64{10, 30, 60, 70, 100} {
		v := newQueuedDisk(125)
		v.load(mibs, 10*time.Second)
		if _, delayed := v.load(mibs, maxHold+time.Minute); delayed > 0.002 {
			t.Errorf("at %.0f MiB/s, %.4f of the flushes are delayed", mibs, delayed)
		}
	}
}

func TestBudgetFallsWhenTheBurstCreditEnds(t *testing.T) {
	v := newQueuedDisk(1000)
	v.load(100, 10*time.Second)
	if v.mibs() < 200 {
		t.Fatalf("with the credit, a budget of %.0f MiB/s does not cover two writes of the load", v.mibs())
	}
	v.bandwidth = 125 << 20
	v.load(100, 10*time.Second)
	if _, delayed := v.load(100, maxHold); delayed > 0.002 || v.mibs() < 100 || v.mibs() > 125 {
		t.Errorf("%.4f of the flushes are delayed, with a budget of %.0f MiB/s", delayed, v.mibs())
	}
}

// On XFS, a write to the journal often waits for one write of a checkpoint. Sometimes several in a row do.
func TestBudgetRisesAlthoughTheFileSystemDelaysSomeWrites(t *testing.T) {
	const write, perSecond = 20 * time.Millisecond, 200
	s, pass := idleDisk(write)
	enough := 0
	for i := range 120 * perSecond {
		s.Count(Checkpoint, 1, 4096)
		if i%3 == 0 || i%(15*perSecond) < delayedWrites {
			s.Wrote(4096, 2*write)
		} else {
			s.Wrote(4096, write)
		}
		pass(time.Second / perSecond)
		if i%perSecond == 0 && s.Stats().Budget.Operations > perSecond {
			enough++
		}
	}
	if enough < 90 {
		t.Errorf("the budget covers the load in %d of 120 seconds", enough)
	}
}

func TestStatedLimitsAreNotLearned(t *testing.T) {
	for _, mibs := range []float64{16, 400} {
		v := newQueuedDisk(1000)
		v.budget.learner.stated = Limits{Operations: 100, Bytes: mibs * (1 << 20)}
		v.load(200, 10*time.Second)
		if v.mibs() != mibs*usable || v.Stats().Budget.Operations != 100*usable {
			t.Errorf("%.0f MiB/s are stated, and the budget is %+v", mibs, v.Stats().Budget)
		}
	}
}

// A volume with many operations and a long latency takes background work without a delay.
func TestBackgroundWorkTakesNoTurnsOfFlushesOnALargeVolume(t *testing.T) {
	const write = 20 * time.Millisecond
	s, pass := idleDisk(write)
	second := func() (flushes int) {
		for ms := range 1000 {
			if ms%5 == 0 {
				_ = s.Do(Request{Kind: Checkpoint}, func() error { return nil })
			}
			if wait, soon := s.NextSpare(); soon && wait == 0 || ms%20 == 0 {
				s.Count(Journal, 1, 4096)
				s.Wrote(4096, write)
				flushes++
			}
			pass(time.Millisecond)
		}
		return flushes
	}
	first := second()
	second()
	second()
	if later := second(); first > 55 || later < 95 || later > 105 {
		t.Errorf("%d flushes in the first second and %d later, want about 50 and 100", first, later)
	}
}

package iosched

import (
	"testing"
	"time"
)

// idleDisk returns a Scheduler that knows the time of a write, and a function that lets time pass.
func idleDisk(write time.Duration) (_ *Scheduler, pass func(time.Duration)) {
	now := time.Unix(1, 0)
	s := New(func() time.Time { return now }, Limits{})
	s.Wrote(0, write)
	now = now.Add(time.Hour)
	return s, func(d time.Duration) { now = now.Add(d) }
}

func TestSpareOperationsAreSpacedAfterABurst(t *testing.T) {
	s, pass := idleDisk(20 * time.Millisecond)
	for i := range 3 * MaxOverlap {
		var want time.Duration
		if i >= MaxOverlap {
			want = 10 * time.Millisecond
		}
		wait, soon := s.NextSpare()
		if wait != want || !soon {
			t.Fatalf("operation %d waits %v, soon: %v", i, wait, soon)
		}
		pass(wait)
		s.Count(Journal, 1, 4096)
	}
}

func TestBusyFastDiskSparesNoOperation(t *testing.T) {
	const write = 100 * time.Microsecond
	s, pass := idleDisk(write)
	for range 100 {
		s.Count(Journal, 1, 4096)
		pass(write)
	}
	if _, soon := s.NextSpare(); soon || !s.Spares(MaxStep) {
		t.Errorf("it spares an operation: %v; bandwidth: %v", soon, s.Spares(MaxStep))
	}
}

func TestBackgroundWorkUsesTheBudget(t *testing.T) {
	s, pass := idleDisk(time.Millisecond)
	_ = s.Do(Request{Kind: Read, Bytes: 100 * assumedBytes}, func() error { return nil })
	if _, soon := s.NextSpare(); soon || s.Spares(1) {
		t.Error("a busy disk has something to spare")
	}
	pass(-time.Hour)
	s.Spares(1)
	pass(maxOwedTime + maxSavedTime)
	if !s.Spares(MaxStep) {
		t.Error("the debt has outlasted the work")
	}
}

// A volume with three writes in flight allows 150 operations a second at 20 ms. It counts two for each step here.
func TestFlushesLeaveRoomForTheCommitsOfBackgroundWork(t *testing.T) {
	s, pass := idleDisk(20 * time.Millisecond)
	s.budget.learner.stated.Operations = 150
	operations := 0
	for ms := range 10_000 {
		if ms%40 == 0 {
			_ = s.Do(Request{Kind: Checkpoint, Bytes: MinStep}, func() error { return nil })
			operations += 2
		}
		if wait, soon := s.NextSpare(); soon && wait == 0 {
			s.Count(Journal, 1, 4096)
			operations++
		}
		pass(time.Millisecond)
	}
	if operations < 1200 || operations > 1300 {
		t.Errorf("%d operations in 10 s, want 85 %% of 1,500", operations)
	}
}

func TestOnlyALastingDelayPausesTheBudget(t *testing.T) {
	s, pass := idleDisk(time.Millisecond)
	for i := range 100 * MaxOverlap {
		s.Wrote(0, time.Second)
		if i%MaxOverlap == MaxOverlap-1 {
			s.Wrote(0, time.Millisecond)
		}
	}
	if !s.Spares(1) {
		t.Fatal("single stalls have paused the budget")
	}
	for range delayedWrites {
		s.Wrote(0, 3*time.Millisecond)
	}
	if s.Spares(1) {
		t.Error("a disk with a queue has something to spare")
	}
	pass(maxPause)
	if !s.Spares(1) {
		t.Error("the pause does not end")
	}
}

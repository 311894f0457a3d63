package storage

import (
	"testing"
	"time"
)

func TestFlushLatency(t *testing.T) {
	var timer flushTimer
	now := time.Unix(0, 0)
	flush := func(bytes int64, took time.Duration) {
		timer.appended.Add(bytes)
		f := timer.begin(now)
		now = now.Add(took)
		timer.end(f, now)
	}
	want := func(what string, typical, longest time.Duration) {
		t.Helper()
		if got := timer.take(now); got.Typical.Round(time.Millisecond) != typical || got.Longest != longest {
			t.Errorf("%s: %+v, want %v and %v", what, got, typical, longest)
		}
	}
	for range 400 {
		flush(100, time.Millisecond)
	}
	flush(100, 100*time.Millisecond)
	want("one outlier", 21*time.Millisecond, 100*time.Millisecond)
	want("none", 0, 0)
	flush(9*flushUnit, 300*time.Millisecond)
	want("a large one", 30*time.Millisecond, 300*time.Millisecond)
	timer.begin(now)
	now = now.Add(3 * time.Second)
	want("one that hangs", 3*time.Second, 3*time.Second)
}

func TestAppendedBytesAreToldOnce(t *testing.T) {
	var timer flushTimer
	timer.appended.Add(1)
	first := timer.takeAppended()
	timer.appended.Add(10)
	timer.begin(time.Unix(0, 0))
	timer.appended.Add(100)
	if second, third := timer.takeAppended(), timer.takeAppended(); first != 1 || second != 110 || third != 0 {
		t.Errorf("got %d, %d and %d", first, second, third)
	}
}

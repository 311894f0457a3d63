package iosched

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// volume serves its queue in order, in virtual time.
type volume struct {
	bytesPerSecond float64
	latency        atomic.Int64

	mu   sync.Mutex
	busy time.Time
}

func (v *volume) io(bytes int64) {
	v.mu.Lock()
	if now := time.Now(); v.busy.Before(now) {
		v.busy = now
	}
	v.busy = v.busy.Add(time.Duration(float64(bytes) / v.bytesPerSecond * float64(time.Second)))
	done := v.busy
	v.mu.Unlock()
	time.Sleep(time.Until(done) + time.Duration(v.latency.Load()))
}

type rig struct {
	*Scheduler
	volume  volume
	stop    atomic.Bool
	workers sync.WaitGroup
}

func newRig(t *testing.T, bytesPerSecond float64, latency time.Duration) *rig {
	r := &rig{Scheduler: New(time.Now, Limits{})}
	r.volume.bytesPerSecond = bytesPerSecond
	r.volume.latency.Store(int64(latency))
	t.Cleanup(func() { r.stop.Store(true); r.workers.Wait() })
	return r
}

func (r *rig) work(n int, request Request) {
	for range n {
		r.workers.Go(func() {
			for q := request; !r.stop.Load(); {
				q.Bytes = r.Step()
				_ = r.Do(q, func() error { r.volume.io(q.Bytes); return nil })
			}
		})
	}
}

// flush flushes for a time. It returns the longest flush, and the share of the bandwidth that each kind has got.
func (r *rig) flush(d time.Duration, bytes int64) (longest time.Duration, used [NumKinds]float64) {
	before, from := r.Stats(), time.Now()
	for time.Since(from) < d {
		began := time.Now()
		r.volume.io(bytes)
		r.Flushed(time.Since(began))
		longest = max(longest, time.Since(began))
	}
	for kind, c := range r.Stats().Kinds {
		used[kind] = float64(c.Bytes-before.Kinds[kind].Bytes) / time.Since(from).Seconds() / r.volume.bytesPerSecond
	}
	return longest, used
}

func TestFlushesGoFirstOnEveryDisk(t *testing.T) {
	for name, disk := range map[string]struct {
		bytesPerSecond float64
		latency        time.Duration
	}{
		"a small volume": {125 << 20, time.Millisecond},
		"a large volume": {1000 << 20, time.Millisecond},
		"a distant one":  {500 << 20, 5 * time.Millisecond},
		"a local disk":   {2000 << 20, 100 * time.Microsecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, disk.bytesPerSecond, disk.latency)
				alone, _ := r.flush(time.Second, 4<<10)
				r.work(200, Request{Kind: Read})
				r.flush(5*time.Second, 4<<10)
				longest, used := r.flush(2*time.Second, 4<<10)
				if longest > 2*alone+3*tolerance || used[Read] < 0.8 {
					t.Errorf("a flush takes %v, alone %v; the readers get %.2f of the disk", longest, alone, used[Read])
				}
			})
		})
	}
}

func TestWindowFollowsTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 500<<20, time.Millisecond)
		r.flush(time.Second, 4<<10)
		r.work(50, Request{Kind: Read})
		r.flush(3*time.Second, 4<<10)
		r.volume.latency.Store(int64(10 * time.Millisecond))
		r.flush(10*time.Second, 4<<10)
		if _, used := r.flush(time.Second, 4<<10); used[Read] < 0.8 {
			t.Errorf("after the disk's own latency has risen, the readers get %.2f of it", used[Read])
		}
		// The delay that the readers cause must not pass for the disk's own.
		r.volume.latency.Store(int64(time.Millisecond))
		r.flush(time.Minute, 4<<10)
		if longest, _ := r.flush(time.Second, 4<<10); longest > 3*tolerance {
			t.Errorf("a flush takes %v", longest)
		}
		time.Sleep(idleTime)
		if stats := r.Stats(); r.Pacing() || stats.Window != maxWindow || stats.FlushLatency != 0 {
			t.Errorf("without flushes: %+v", stats)
		}
	})
}

func TestNoKindStarves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 125<<20, time.Millisecond)
		r.flush(time.Second, 4<<10)
		r.work(500, Request{Kind: Read})
		r.flush(5*time.Second, 4<<10) // so the others come late
		r.work(16, Request{Kind: Checkpoint})
		r.work(4, Request{Kind: Scrub})
		_, used := r.flush(5*time.Second, 4<<20)
		if used[Scrub] == 0 || used[Read] < 1.5*used[Scrub] || used[Checkpoint] < 3*used[Read] {
			t.Errorf("beside flushes that fill the disk the kinds get %.3f", used)
		}
	})
}

func TestUrgencyWidensTheWindow(t *testing.T) {
	var got []float64
	for _, urgency := range []int64{0, 8} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, 125<<20, time.Millisecond)
			r.flush(time.Second, 4<<10)
			r.work(16, Request{Kind: Checkpoint, Urgency: urgency})
			_, used := r.flush(300*time.Millisecond, 2<<20)
			got = append(got, used[Checkpoint])
		})
	}
	if got[1] < 2*got[0] {
		t.Errorf("a checkpoint gets %.2f of the disk, an urgent one %.2f", got[0], got[1])
	}
}

func TestHungRequestStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, release := New(time.Now, Limits{}), make(chan struct{})
		s.Flushed(time.Millisecond)
		go func() { _ = s.Do(Request{Kind: Scrub, Bytes: MaxStep}, func() error { <-release; return nil }) }()
		synctest.Wait()
		var order []int
		for i := range 3 {
			_ = s.Do(Request{Kind: Read, Bytes: MinStep}, func() error { order = append(order, i); return nil })
		}
		want := Counts{Operations: 3, Bytes: 3 * MinStep, Waited: 3 * stallTime}
		if got := s.Stats().Kinds[Read]; got != want || !slices.Equal(order, []int{0, 1, 2}) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		close(release)
	})
}

func TestNeedlessWorkCountsNoBytes(t *testing.T) {
	s := New(time.Now, Limits{})
	for _, result := range []error{nil, ErrNeedless} {
		_ = s.Do(Request{Kind: Read, Bytes: 100}, func() error { return result })
	}
	if got := s.Stats().Kinds[Read].Bytes; got != 100 || s.inFlight != 0 {
		t.Errorf("%d bytes are counted, %d in flight", got, s.inFlight)
	}
}

func TestClockThatJumpsBack(t *testing.T) {
	now := time.Unix(1e9, 0)
	s := New(func() time.Time { return now }, Limits{})
	s.Flushed(time.Millisecond)
	now = now.Add(-time.Hour)
	if s.Pacing() {
		t.Error("a flush in the future keeps the disk paced")
	}
	s.Flushed(3 * time.Millisecond)
	if s.Stats().FlushLatency != 3*time.Millisecond {
		t.Errorf("the interval has not ended: %+v", s.Stats())
	}
}

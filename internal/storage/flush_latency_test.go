package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/vfs"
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

// modelDisk completes so many operations and bytes at each multiple of a period.
type modelDisk struct {
	period            time.Duration
	operations, bytes int64
}

func (m modelDisk) counter() vfs.WorkCounter {
	start := time.Now()
	return func() (int64, int64) {
		periods := int64(time.Since(start) / m.period)
		return periods * m.operations, periods * m.bytes
	}
}

func TestTimeForAUnitOfWorkTellsASickDiskFromABusyOne(t *testing.T) {
	const slow = 100 * time.Millisecond // for the controller
	for name, tc := range map[string]struct {
		disk modelDisk
		sick bool
	}{
		"500 operations a second":       {modelDisk{2 * time.Millisecond, 1, 4 << 10}, false},
		"21 MiB a second":               {modelDisk{47 * time.Millisecond, 1, 1 << 20}, false},
		"throttled in slices":           {modelDisk{50 * time.Millisecond, 25, 0}, false},
		"hung":                          {modelDisk{time.Hour, 0, 0}, true},
		"20 operations a second":        {modelDisk{50 * time.Millisecond, 1, 4 << 10}, true},
		"300 ms each, sixteen in turns": {modelDisk{300 * time.Millisecond / 16, 1, 4 << 10}, true},
		"300 ms each, 128 at once":      {modelDisk{300 * time.Millisecond, 128, 8 << 20}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			timer := flushTimer{counter: tc.disk.counter(), now: time.Now}
			f := timer.begin(time.Now())
			for report := range 10 {
				time.Sleep(500 * time.Millisecond)
				if l := timer.take(time.Now()); (l.PerUnit >= slow) != tc.sick || l.Typical != l.Longest {
					t.Errorf("%s: report %d is %+v", name, report, l)
				}
			}
			time.Sleep(BusyLimit)
			if l := timer.take(time.Now()); l.PerUnit < slow {
				t.Errorf("%s: a flush that never ends is %+v", name, l)
			}
			timer.end(f, time.Now())
		})
	}
}

func TestLateSampleSharesItsTimeAmongTheUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timer := flushTimer{counter: modelDisk{2 * time.Millisecond, 1, 0}.counter(), now: time.Now, sampling: true}
		timer.begin(time.Now())
		time.Sleep(time.Second)
		if l := timer.take(time.Now()); l.PerUnit.Round(time.Millisecond) != 20*time.Millisecond || !l.Worked {
			t.Errorf("%+v", l)
		}
	})
}

func TestWithoutADeviceAFlushIsDividedByWhatTheNodeAskedFor(t *testing.T) {
	now := time.Unix(0, 0)
	d := &dir{disk: iosched.New(func() time.Time { return now }, iosched.Limits{})}
	d.watchDisk(func(string) vfs.WorkCounter { return nil })
	d.flushes.dirtyWork = nil
	for _, tc := range []struct {
		files      int
		took, want time.Duration
	}{{990, 6 * time.Second, 60 * time.Millisecond}, {1, 300 * time.Millisecond, 300 * time.Millisecond}, {990, BusyLimit, BusyLimit}} {
		f := d.flushes.begin(now)
		d.disk.Count(iosched.Flush, tc.files, 0)
		now = now.Add(tc.took)
		d.flushes.end(f, now)
		if got := d.flushes.take(now); got.PerUnit.Round(time.Millisecond) != tc.want {
			t.Errorf("%d files in %v: %+v, want %v", tc.files, tc.took, got, tc.want)
		}
	}
}

func TestWithoutADeviceTheKernelMayWriteBackWhatIsDirty(t *testing.T) {
	for logs, want := range map[int]time.Duration{1: 0, 100: 2 * time.Second, 800: writeBackLimit} {
		c := &clock{startMs}
		r := newJournalRig(t, logs, withJournalOf(4<<20), func(o *Options) { o.Now, o.OpenFilesMax = c.now, 4*logs })
		r.round("a")
		timer := &r.m.dirs[0].flushes
		flush := func(ms int64) time.Duration {
			f := timer.begin(c.now())
			c.ms += ms
			timer.end(f, c.now())
			return r.m.TakeFlushLatency().PerUnit
		}
		for range 2 { // a quick flush renews the time
			flush(1)
			var hidden time.Duration
			for hidden < time.Minute && flush(500) < slowUnit {
				hidden += 500 * time.Millisecond
			}
			if hidden != want {
				t.Errorf("%d logs in the journal explain slow flushes for %v, want %v", logs, hidden, want)
			}
		}
	}
}

package storage

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/vfs"
)

// FlushLatency describes the flushes of some time. Its durations are zero if there were none.
type FlushLatency struct {
	// Typical is the mean latency, with each flush weighted by its duration. So one slow flush among
	// many quick ones is not averaged away. The latency of a large flush is divided by its number of
	// flushUnit bytes.
	Typical time.Duration
	// PerUnit is like Typical, but divides a flush by the units of work that the disk has done
	// meanwhile. Waiting in a long queue does not raise it, so it tells a sick disk from a busy one.
	PerUnit time.Duration
	Longest time.Duration
	// Pause is the longest time for which a flush has waited while its disk did no unit of work. It is 0 unless that
	// is far longer than usual, and it leaves out a wait that has not ended.
	Pause time.Duration
	// Worked is true if a disk has done a unit of work in that time, with or without a flush.
	Worked bool
}

const (
	// flushUnit is the number of bytes that count as one flush, so that a busy disk does not look slow.
	// A disk that needs 100 ms for them writes 40 MiB/s.
	flushUnit = 4 << 20
	// workUnit is one unit of a disk's work, in bytes.
	workUnit = 1 << 20
	// operationWork is what one operation counts in bytes, so ten operations are also a unit.
	operationWork = workUnit/10 + 1
	// slowUnit is the time for a unit at which a disk is slow. That is 10 MiB or 100 operations a
	// second.
	slowUnit = 100 * time.Millisecond
	// writeBackLimit is half of the time between the kernel's write-backs. A disk that needs longer for one is too slow.
	writeBackLimit = 15 * time.Second
	// A wait counts as a pause from shortestPause on, if it is also pauseFactor times as long as a flush should be.
	shortestPause, pauseFactor = 100 * time.Millisecond, 10
	// sampleInterval is well below the latency of a sick disk.
	sampleInterval = 25 * time.Millisecond
)

// BusyLimit is the longest wait that other work of a disk can excuse. Beyond it, the wait counts in
// full, because one file may hang while others go on.
const BusyLimit = 30 * time.Second

// flushTimer measures the flushes of a dir, those in progress too, against the work of its disk.
//
//  1. While a flush runs, the device's counter is read at each sampleInterval. It includes what no
//     call of the node shows: the progress of a syncfs, and what the kernel writes back by itself.
//  2. Each unit of work splits the running flushes into a finished part and a new one. PerUnit is the
//     mean duration of those parts.
//  3. Without such a counter, there is only what the node has asked of the disk. A flush is then
//     divided by the units that were asked for while it ran.
//  4. The kernel may also write back what the node has left dirty. So without a counter, slow
//     flushes count only after the time that a healthy disk could need for that.
//
// Rejected: the work between two heartbeats, without samples. A disk that needs 300 ms for each
// operation, but takes a hundred at once, would look like a healthy one with a queue.
type flushTimer struct {
	appended atomic.Int64 // bytes since the last flush began
	// counter returns the work of the disk. It is nil for a log outside a Manager.
	counter vfs.WorkCounter
	// now is the clock for samples. It is set only if counter reads the device's own counter.
	now func() time.Time
	// dirtyWork estimates the work of writing back what the node has left dirty. It is nil if counter
	// reads the device.
	dirtyWork func() int64

	mu      sync.Mutex
	running []runningFlush
	// typical collects FlushLatency.Typical since the last take.
	typical weightedMean
	// perUnit collects FlushLatency.PerUnit since the last take.
	perUnit weightedMean
	// longest is the longest flush since the last take.
	longest time.Duration
	// longestPart is the longest part that has ended since the last take.
	longestPart time.Duration
	// notTaken plus appended is the number of bytes appended since the last takeAppended.
	notTaken int64
	// workAtSample is the disk's work at the last sample that found a new unit.
	workAtSample int64
	// workAtTake is the disk's work at the last take.
	workAtTake int64
	// sampled is the time of the last sample.
	sampled time.Time
	// progressed is the time of the last sample that found a new unit.
	progressed time.Time
	// sampling is true while the timer for tick runs.
	sampling bool
	// busyUntil is the time until which a write-back of the kernel may explain slow flushes. It is zero
	// while flushes are quick.
	busyUntil time.Time
}

type timedFlush struct {
	began time.Time
	bytes int64
	work  int64 // the work at its beginning, if the device has no counter
}

// runningFlush is a flush in progress. Its current part began at since.
type runningFlush struct {
	timedFlush
	since time.Time
}

func (f timedFlush) latency(now time.Time) FlushLatency {
	took := max(now.Sub(f.began), 0)
	return FlushLatency{Typical: took / time.Duration(1+f.bytes/flushUnit), Longest: took}
}

// weightedMean weighs latencies by the time that was spent with them, in seconds.
type weightedMean struct{ sum, weighted float64 }

func (m *weightedMean) add(spent, latency time.Duration) {
	m.sum += spent.Seconds()
	m.weighted += spent.Seconds() * latency.Seconds()
}

func (m *weightedMean) take() (mean time.Duration) {
	if m.sum > 0 {
		mean = time.Duration(m.weighted / m.sum * float64(time.Second))
	}
	*m = weightedMean{}
	return mean
}

// watchDisk gives the flush timer its counter.
func (d *dir) watchDisk(diskWork func(dir string) vfs.WorkCounter) {
	if diskWork != nil {
		d.flushes.counter = diskWork(d.path)
	}
	if d.flushes.counter != nil {
		d.flushes.now = d.env.now
		return
	}
	d.flushes.counter = func() (operations, bytes int64) {
		for _, c := range d.disk.Stats().Kinds {
			operations, bytes = operations+c.Operations, bytes+c.Bytes
		}
		return operations, bytes
	}
	d.flushes.dirtyWork = func() int64 {
		logs, bytes := d.flusher.leftDirty()
		return 2*logs*operationWork + bytes // two operations for each log: its records and its size
	}
}

func (t *flushTimer) seesDevice() bool { return t.now != nil }

func (t *flushTimer) work() int64 {
	if t.counter == nil {
		return 0
	}
	operations, bytes := t.counter()
	return operations*operationWork + bytes
}

func (t *flushTimer) begin(now time.Time) timedFlush {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := timedFlush{began: now, bytes: t.appended.Swap(0)}
	t.notTaken += f.bytes
	if !t.seesDevice() {
		f.work = t.work()
	} else if !t.sampling {
		t.sampling = true
		time.AfterFunc(sampleInterval, t.tick)
	}
	t.running = append(t.running, runningFlush{f, now})
	return f
}

// tick samples the device's counter, and sets its timer again while a flush runs.
func (t *flushTimer) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sampling = len(t.running) > 0
	if t.sampling {
		t.sample(t.now())
		time.AfterFunc(sampleInterval, t.tick)
	}
}

// sample reads the counter. If the disk has done a unit of work, it ends the current part of each
// running flush. The caller holds mu.
func (t *flushTimer) sample(now time.Time) (work int64) {
	work, unseen := t.work(), max(now.Sub(t.sampled), 0)
	units := time.Duration((work - t.workAtSample) / workUnit)
	t.sampled = now
	if units != 0 { // negative if the counter has wrapped around
		t.workAtSample = work
	}
	if units <= 0 {
		return work
	}
	t.progressed = now
	for i := range t.running {
		if f := &t.running[i]; t.seesDevice() && now.Sub(f.began) < BusyLimit {
			// A late sample must not make the disk look slow: the units share the time since the last.
			spent, _ := t.part(f, now)
			shared := min(spent, unseen)
			t.endPart(spent, min(spent-shared+shared/units, f.latency(now).Typical))
			f.since = now
		}
	}
	return work
}

// part returns how long the current part of a flush has lasted, and the latency that it counts as. The
// caller holds mu.
func (t *flushTimer) part(f *runningFlush, now time.Time) (spent, latency time.Duration) {
	spent = max(now.Sub(f.since), 0)
	latency = spent
	if !t.seesDevice() && spent < BusyLimit {
		latency /= time.Duration(1 + (t.work()-f.work)/workUnit)
	}
	return spent, min(latency, f.latency(now).Typical)
}

// endPart is called with mu held.
func (t *flushTimer) endPart(spent, latency time.Duration) {
	t.perUnit.add(spent, latency)
	t.longestPart = max(t.longestPart, latency)
}

func (t *flushTimer) end(f timedFlush, now time.Time) {
	l := f.latency(now)
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.running, func(r runningFlush) bool { return r.timedFlush == f })
	t.endPart(t.part(&t.running[i], now))
	t.running = slices.Delete(t.running, i, i+1)
	t.typical.add(l.Longest, l.Typical)
	t.longest = max(t.longest, l.Longest, time.Nanosecond)
}

func (t *flushTimer) take(now time.Time) FlushLatency {
	t.mu.Lock()
	defer t.mu.Unlock()
	work := t.sample(now)
	l := FlushLatency{Typical: t.typical.take(), PerUnit: t.perUnit.take(), Longest: t.longest, Worked: work-t.workAtTake >= workUnit}
	l.Pause = t.longestPart
	t.longest, t.longestPart, t.workAtTake = 0, 0, work
	for i := range t.running {
		running := t.running[i].latency(now)
		_, running.PerUnit = t.part(&t.running[i], now)
		l = l.max(running)
	}
	if t.mayWriteBack(l, now) {
		l.PerUnit, l.Worked = slowUnit/2, true
	}
	return l
}

// mayWriteBack tells whether slow flushes may be waiting for a write-back of the kernel, which the
// timer cannot see without the device's counter. The caller holds mu.
func (t *flushTimer) mayWriteBack(l FlushLatency, now time.Time) bool {
	switch {
	case t.dirtyWork == nil || l.Longest == 0:
		return false
	case l.PerUnit < slowUnit:
		t.busyUntil = time.Time{}
	case t.busyUntil.IsZero():
		t.busyUntil = now.Add(min(time.Duration(t.dirtyWork()/workUnit)*slowUnit, writeBackLimit))
	}
	left := t.busyUntil.Sub(now)
	return left > 0 && left <= writeBackLimit // the clock may jump back
}

func (t *flushTimer) stalled(waited time.Duration, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.sampled).Abs() >= sampleInterval { // thousands of logs may ask at once
		t.sample(now)
	}
	return min(waited, now.Sub(t.progressed).Abs())
}

func (t *flushTimer) takeAppended() (bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	appended := t.appended.Load()
	bytes, t.notTaken = t.notTaken+appended, -appended
	return bytes
}

func (l FlushLatency) max(m FlushLatency) FlushLatency {
	return FlushLatency{max(l.Typical, m.Typical), max(l.PerUnit, m.PerUnit), max(l.Longest, m.Longest), max(l.Pause, m.Pause), l.Worked || m.Worked}
}

// timeFlush measures a flush outside the rounds of the flusher.
func (d *dir) timeFlush(flush func()) {
	timed := d.flushes.begin(d.env.now())
	flush()
	d.flushes.end(timed, d.env.now())
}

// Stalled returns how much of the wait of a write or flush counts as a stall. That is the time since
// the disk last did a unit of work, or the whole wait once it reaches BusyLimit. It does not wait for
// the disk.
func (l *Log) Stalled(waited time.Duration) time.Duration {
	if waited == 0 || waited >= BusyLimit {
		return waited
	}
	return l.dir.flushes.stalled(waited, l.env.now())
}

// UsualWrite returns the usual time of a write to the journal of the log's dir, or 0 before the first one.
func (l *Log) UsualWrite() time.Duration { return l.dir.disk.UsualWrite() }

// TakeFlushLatency returns the latency of the slowest online dir since the last call. It waits for no disk.
func (m *Manager) TakeFlushLatency() (l FlushLatency) {
	for _, d := range m.dirs {
		if d.failed() != nil {
			continue
		}
		own := d.flushes.take(d.env.now())
		if own.Pause < max(shortestPause, pauseFactor*d.disk.BaseLatency()) {
			own.Pause = 0
		}
		l = l.max(own)
	}
	return l
}

// TakeAppended returns the bytes that all logs have got since the last call. It does no I/O.
func (m *Manager) TakeAppended() (bytes int64) {
	for _, d := range m.dirs {
		bytes += d.flushes.takeAppended()
	}
	return bytes
}

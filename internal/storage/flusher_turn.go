package storage

import (
	"time"

	"ottla/internal/iosched"
	"ottla/internal/xsync"
)

// work runs rounds while they are due. The flusher has a goroutine for each frame that may be in flight,
// and they take turns to begin a round. So a round needs no switch of goroutines between its start and
// its notifications.
func (f *flusher) work(r *runningRound) {
	for f.takeTurn() {
		f.runRound(r, f.running.Go)
	}
}

// workAtBell is the first goroutine. It does all rounds while the load is light, mostly on the thread of the appends.
func (f *flusher) workAtBell() {
	defer f.bell.Close()
	for r := new(runningRound); ; {
		f.work(r)
		f.mu.Lock()
		ended, rests := f.ended, !f.due()
		f.rests = rests
		f.mu.Unlock()
		if ended {
			return
		}
		if rests {
			f.bell.Wait()
		}
	}
}

// ring wakes the first goroutine, and tells whether that was resting. The caller holds mu.
func (f *flusher) ring() bool {
	if !f.rests {
		return false
	}
	f.rests = false
	f.bell.Ring()
	return true
}

func (f *flusher) takeTurn() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.due() {
		return false
	}
	f.turnTaken = true
	return true
}

// schedule wakes a goroutine if a round is due. After large appends more are likely to follow, so their
// round gets a thread of its own. The caller holds mu.
func (f *flusher) schedule() {
	if f.due() && (f.unflushed > maxEntryBytes || !f.ring()) {
		xsync.Signal(f.wake)
	}
}

// due tells whether a round may begin now. If the disk's budget allows one soon, it sets a timer for that.
// The caller holds mu.
func (f *flusher) due() bool {
	switch {
	case f.ended || f.turnTaken || len(f.queue) == 0 && !f.all:
		return false
	case f.taken >= syncfsLogs || f.writing >= iosched.MaxOverlap:
		return false
	case f.writing == 0:
		return true
	}
	wait, soon := f.dir.disk.NextSpare()
	if soon && wait > 0 {
		f.wakeAfter(wait)
	}
	return soon && wait == 0
}

func (f *flusher) wakeAfter(wait time.Duration) {
	if f.timer == nil {
		f.timer = time.AfterFunc(wait, func() { xsync.Signal(f.wake) })
		return
	}
	f.timer.Reset(wait)
}

// passTurn lets the next round begin, and take the same logs, while r waits for its last frame.
func (f *flusher) passTurn(r *runningRound) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r.passed, r.bytes = true, f.untake(r.logs)
	f.writing++
	f.turnTaken = false
	f.schedule()
}

// endTurn lets the next round begin. The caller goes on to run it.
func (f *flusher) endTurn() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.turnTaken = false
}

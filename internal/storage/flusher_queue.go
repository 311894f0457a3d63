package storage

import "slices"

// flusherPlace is the place of a log in the rounds of its flusher. It is guarded by flusher.mu.
type flusherPlace struct {
	// queued is true if the log waits for a round. While taken is true as well, it is not in
	// flusher.queue yet.
	queued bool
	// taken is true from the beginning of the log's round until that has flushed the log, or has passed its turn.
	taken bool
	// queuedBytes and takenBytes are the log's part of flusher.unflushed.
	queuedBytes, takenBytes int64
	// flushedIn is the number of the last round that has flushed the log.
	flushedIn int64
}

// add queues a log for the next round.
func (f *flusher) add(l *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.enqueue(l, 0)
}

// enqueue requests a round for a log that has got so many bytes. The caller holds mu.
func (f *flusher) enqueue(l *Log, bytes int64) {
	p := &l.inFlusher
	p.queuedBytes += bytes
	f.unflushed += bytes
	if !p.queued && !p.taken {
		f.push(l)
	}
	p.queued = true
}

// push puts a log into the queue. The caller holds mu.
func (f *flusher) push(l *Log) {
	f.queue = append(f.queue, l)
	if len(f.queue) == 1 {
		f.schedule()
	}
}

// take begins a round with the queued logs.
func (f *flusher) take(r *runningRound) {
	all, spare := f.queueDirty(), r.logs[:0]
	f.mu.Lock()
	defer f.mu.Unlock()
	f.begun++
	*r = runningRound{number: f.begun, all: all, logs: f.queue, jobs: r.jobs}
	f.queue = spare
	f.taken += len(r.logs)
	for _, l := range r.logs {
		p := &l.inFlusher
		p.queued, p.taken, p.queuedBytes, p.takenBytes = false, true, 0, p.queuedBytes
	}
}

// queueDirty queues every dirty log, if flushDirty has asked for that.
func (f *flusher) queueDirty() (asked bool) {
	f.mu.Lock()
	if asked, f.all = f.all, false; asked {
		f.allBegun++
	}
	for asked && f.taken > 0 { // a taken log would miss the round
		f.settled.Wait()
	}
	f.mu.Unlock()
	if !asked {
		return false
	}
	dirty := slices.DeleteFunc(f.dir.manager.list(f.dir), func(l *Log) bool { return !l.dirty() })
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range dirty {
		f.enqueue(l, 0)
	}
	return true
}

// release records that a round has flushed some of its logs, or has failed to.
func (f *flusher) release(r *runningRound, logs ...*Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.releaseHeld(r, logs)
}

func (f *flusher) releaseHeld(r *runningRound, logs []*Log) {
	if r.passed { // the round releases all its logs at once, and its goroutine then looks for the next round
		f.unflushed -= r.bytes
		f.writing--
	} else {
		f.unflushed -= f.untake(logs)
		f.schedule()
	}
	for _, l := range logs {
		l.inFlusher.flushedIn = max(l.inFlusher.flushedIn, r.number)
	}
	f.settled.Broadcast()
}

// untake lets later rounds take the logs, and returns the size of the appends for which they were taken.
// The caller holds mu.
func (f *flusher) untake(logs []*Log) (bytes int64) {
	f.taken -= len(logs)
	for _, l := range logs {
		p := &l.inFlusher
		bytes += p.takenBytes
		p.taken, p.takenBytes = false, 0
		if p.queued {
			f.queue = append(f.queue, l)
		}
	}
	return bytes
}

// works tells whether further rounds will come. The caller holds mu.
func (f *flusher) works() bool { return !f.ended && f.dir.failed() == nil }

// idle tells whether no log is in a round or waits for one. The caller holds mu.
func (f *flusher) idle() bool { return f.taken == 0 && f.writing == 0 && len(f.queue) == 0 }

func (f *flusher) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.idle()
}

// flushDirty waits for a round that flushes every dirty log of the dir, also those that requested no
// flush, because each of them keeps a file open. The caller holds no lock.
func (f *flusher) flushDirty() {
	if f.serial {
		return // the caller itself does the rounds
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = true
	f.schedule()
	for next := f.allBegun + 1; f.allDone < next && f.works(); {
		f.settled.Wait()
	}
}

// FlushFetched flushes logs of one dir of a Manager in one round, and waits for these logs. It skips logs
// whose records count without a flush. FlushedOffset then shows the result. Rejected: a request for a flush
// with each append. The first log would get a round of its own.
func FlushFetched(logs []*Log) {
	if logs = durableOf(logs); len(logs) == 0 {
		return
	}
	f := logs[0].dir.flusher
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range logs {
		f.enqueue(l, 0)
	}
	f.fetchers++
	next := f.begun + 1
	for _, l := range logs {
		for l.inFlusher.flushedIn < next && f.works() {
			f.settled.Wait()
		}
	}
	f.fetchers--
}

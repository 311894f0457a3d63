package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/record"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// buffer keeps the small appends of a busy dir in memory. Otherwise the kernel holds a dirty file for
// each log, and writes them all every 30 seconds. The journal's next write then waits behind them.
//
//  1. An append waits here only if nobody is answered before its flush. The journal makes it durable,
//     and takes it from here, as readers do (bufferedFile). So kill -9 loses no acknowledged record.
//  2. Any sync of the segment writes the bytes, usually that of a checkpoint of the journal.
//  3. When the buffer gets full before that, the logs with the most bytes get their visit early.
//     An append that finds no room goes to its segment.
//
// The buffer is on only while many logs use the journal, and while two things protect it:
//
//   - The reserve has grown by its size, so its bytes fit on a full disk.
//   - meta.properties has the mark that Kafka refuses, because the segments are incomplete after a kill.
//
// Rejected: reading the waiting bytes from the journal's file. That file bypasses the page cache, and
// a log's bytes are spread over many frames.
type buffer struct {
	dir *dir
	// maxPages is the dir's part of the budget.
	maxPages int64
	// pages are in use, by so many files.
	pages, files atomic.Int64
	// on changes only in adapt.
	on   atomic.Bool
	wake chan struct{}
	// noSpace logs the first failure to turn it on.
	noSpace sync.Once
}

const (
	// bufferInterval is the time between two decisions whether the buffer is on.
	bufferInterval = time.Second
	// bufferLogs is the number of logs from which it is: the kernel writes fewer files in a moment.
	// A small buffer needs one log for each bufferBytesPerLog.
	bufferLogs, bufferBytesPerLog = 128, 1 << 20
	// Step 3 begins when startEighths of the buffer are used. It goes below that by one of
	// freedParts, so that it never has much to do at once.
	startEighths = 6
)

// newBuffer returns nil if the dir has none.
func newBuffer(d *dir, bytes int64) *buffer {
	if bytes < pageBytes || d.journal == nil {
		return nil
	}
	return &buffer{dir: d, maxPages: bytes / pageBytes, wake: make(chan struct{}, 1)}
}

// AllowBuffer says whether appends may wait in the buffer. At first they may not.
func (m *Manager) AllowBuffer(allowed bool) { m.bufferAllowed.Store(allowed) }

// Buffered returns the memory of the records that have not reached their segments, and its limit.
func (m *Manager) Buffered() (used, limit int64) {
	for _, d := range m.dirs {
		if b := d.buffer; b != nil {
			used, limit = used+b.pages.Load()*pageBytes, limit+b.maxPages*pageBytes
		}
	}
	return used, limit
}

// hold does step 1 for batches at the end of a segment, and tells whether it could. The caller
// holds the log's write. b may be nil.
func (b *buffer) hold(l *Log, h vfs.File, pos int64, batches []record.Batch) bool {
	f, ok := h.(*bufferedFile)
	if !ok || b == nil || !b.on.Load() || !l.journaled() {
		return false
	}
	var n int64
	for _, batch := range batches {
		n += int64(len(batch))
	}
	return n <= maxEntryBytes && f.hold(b, batches, pos, n)
}

// take reserves pages if there is room.
func (b *buffer) take(n int) bool {
	if n == 0 {
		return true
	}
	used := b.pages.Add(int64(n))
	if 8*used > startEighths*b.maxPages {
		xsync.Signal(b.wake)
	}
	if used > b.maxPages {
		b.give(n)
	}
	return used <= b.maxPages
}

func (b *buffer) give(n int) { b.pages.Add(-int64(n)) }

// run maintains the buffer until the Manager closes.
func (b *buffer) run() {
	for b.dir.manager.sleep(bufferInterval, b.wake) {
		b.maintain()
	}
}

// maintain is called by one goroutine at a time.
func (b *buffer) maintain() {
	b.adapt()
	if b.on.Load() && 8*b.pages.Load() > startEighths*b.maxPages {
		b.writeLargest()
	}
}

// adapt turns the buffer on or off. It stays on until the dir is idle, because each change costs several syncs.
func (b *buffer) adapt() {
	d := b.dir
	usable := d.manager.bufferAllowed.Load() && d.journal.inUse() && d.failed() == nil
	switch on := b.on.Load(); {
	case on && (!usable || d.reserve.gone.Load()):
		b.turnOff()
	case !on && usable && d.journal.listed.Load() >= min(bufferLogs, b.maxPages*pageBytes/bufferBytesPerLog):
		b.turnOn()
	}
}

// turnOn leaves the buffer off if the disk has no space to spare.
func (b *buffer) turnOn() {
	d, bytes := b.dir, b.maxPages*pageBytes
	if d.spareBytes(bytes) < bytes || !d.reserve.lend(bytes) {
		b.noSpace.Do(func() {
			d.env.log.Info("the write buffer stays off while the disk's reserve cannot grow by its size; see ottla.write.buffer.bytes", "dir", d.path, "bytes", bytes)
		})
		return
	}
	if err := d.manager.holdMark(); err != nil {
		d.env.log.Warn("records go straight to their segments, because meta.properties cannot be changed", "dir", d.path, "err", err)
		b.unprotect()
		return
	}
	b.on.Store(true)
}

// turnOff writes all that waits to the page cache at once, before others take the space of a
// released reserve. b may be nil.
func (b *buffer) turnOff() {
	if b == nil || !b.on.Swap(false) {
		return
	}
	for _, l := range b.dir.manager.list(b.dir) {
		l.drainActive()
	}
	b.unprotect()
	b.dir.manager.settleMark() // it stays while a dir is offline
}

func (b *buffer) unprotect() {
	b.dir.reserve.endLoan()
	b.dir.manager.releaseMark()
}

// drainActive writes the waiting bytes of the log, after any append that is under way. An error
// takes the dir offline.
func (l *Log) drainActive() {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	h, usable := l.active().pinned, l.usable() == nil
	l.mu.Unlock()
	if !usable {
		return
	}
	if err := drain(h); err != nil { // bytes that wait keep the file open
		_ = l.dir.fail(err)
	}
}

// writeLargest does step 3. An error takes the dir offline.
func (b *buffer) writeLargest() {
	d := b.dir
	logs := b.largest(b.pages.Load() - b.maxPages*startEighths/8 + b.maxPages/freedParts)
	for len(logs) > 0 && !d.reserve.gone.Load() && !d.flusher.ending.Load() { // else turnOff is due
		urgency := b.urgency()
		n := min(d.journal.groupSize(urgency), len(logs))
		if d.syncJournaled(logs[:n], urgency) != nil {
			return
		}
		logs = logs[n:]
	}
}

// urgency rises from 1 at the beginning of step 3 to maxUrgency when the buffer is full.
func (b *buffer) urgency() int64 {
	over := 8*b.pages.Load() - startEighths*b.maxPages
	return min(max(over*maxUrgency/((8-startEighths)*b.maxPages), 1), maxUrgency)
}

// largest returns the fewest logs that have so many pages.
func (b *buffer) largest(pages int64) (logs []*Log) {
	var all []sizedLog
	for _, l := range b.dir.manager.list(b.dir) {
		l.mu.Lock()
		from, to := waitingIn(l.active().pinned)
		l.mu.Unlock()
		if from < to {
			all = append(all, sizedLog{l, (to-1)/pageBytes - from/pageBytes + 1})
		}
	}
	return largestLogs(all, pages)
}

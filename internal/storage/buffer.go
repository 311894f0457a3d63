package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/record"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// buffer keeps the small appends of a busy dir in memory. So a record needs no call for its segment, neither
// to write nor to read it. Also, the kernel would hold a dirty file for each log, and write them all every
// 30 seconds. The journal's next write would wait behind them.
//
//  1. An append waits here only if nobody is answered before a majority of the replicas has flushed it. So
//     kill -9 loses no acknowledged record. The flusher copies it from here to the journal, and readers find it
//     here too (bufferedFile).
//  2. The next sync of the segment writes the bytes. Usually a checkpoint of the journal does that
//     sync.
//  3. When the buffer gets full before that, the logs with the most waiting bytes are synced early. An
//     append that finds no room goes to its segment.
//  4. A small append that may not wait is written at once, and copied here for its readers. The copy is
//     dropped when later appends follow it, or at the next sync. It needs no journal.
//
// Appends wait only while the journal is in use, and while the reserve has grown by the size of
// the buffer, so that the waiting bytes fit on a full disk.
//
// Rejected: reading the waiting bytes from the journal's file. That file bypasses the page cache, and
// a log's bytes are spread over many frames.
type buffer struct {
	dir *dir
	// maxPages is the dir's part of ottla.write.buffer.bytes, in pages.
	maxPages int64
	// pages is the number of pages in use.
	pages atomic.Int64
	// files is the number of files that have waiting bytes.
	files atomic.Int64
	// on is true while appends may wait in the buffer. Only turnOn and turnOff change it.
	on   atomic.Bool
	wake chan struct{}
	// noSpace makes sure that a lack of space for the buffer is logged only once.
	noSpace sync.Once
}

const (
	// bufferInterval is the time between two decisions whether the buffer is on.
	bufferInterval = time.Second
	// The largest logs are synced early once more than startEighths eighths of the buffer are used.
	// That frees only the excess and 1/freedParts of the buffer, so there is never much to write at
	// once.
	startEighths = 6
	// copyEighths limits the copies, because nothing is synced early to free them.
	copyEighths = 3
	// keptBytes is the most that one log keeps as a copy. A reader that is further behind gets so much
	// at once that a call for the file matters little.
	keptBytes = 2 * maxEntryBytes
)

// newBuffer returns nil if the dir has no journal, or if bytes is less than a page.
func newBuffer(d *dir, bytes int64) *buffer {
	if bytes < pageBytes || d.journal == nil {
		return nil
	}
	return &buffer{dir: d, maxPages: bytes / pageBytes, wake: make(chan struct{}, 1)}
}

// Buffered returns the memory that the write buffers use, and its limit.
func (m *Manager) Buffered() (used, limit int64) {
	for _, d := range m.dirs {
		if b := d.buffer; b != nil {
			used, limit = used+b.pages.Load()*pageBytes, limit+b.maxPages*pageBytes
		}
	}
	return used, limit
}

// hold puts batches into the buffer instead of writing them at pos, the end of their segment. It
// returns false if the caller must write them. The caller holds Log.write. b may be nil.
func (b *buffer) hold(l *Log, h vfs.File, pos int64, batches []record.Batch) bool {
	f, ok := h.(*bufferedFile)
	if !ok || b == nil || !b.on.Load() || !l.durable() {
		return false
	}
	n := sizeOf(batches)
	return n <= maxEntryBytes && f.hold(b, batches, pos, n)
}

// keep copies batches that the caller has written at pos. The caller holds Log.write. b may be nil.
func (b *buffer) keep(h vfs.File, pos int64, batches []record.Batch) {
	if f, ok := h.(*bufferedFile); ok && b != nil {
		if n := sizeOf(batches); n <= maxEntryBytes {
			f.keep(b, batches, pos, n)
		}
	}
}

func (b *buffer) hasRoomForCopies() bool { return 8*b.pages.Load() < copyEighths*b.maxPages }

func sizeOf(batches []record.Batch) (n int64) {
	for _, batch := range batches {
		n += int64(len(batch))
	}
	return n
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

// maintain turns the buffer on or off, and frees pages if it is nearly full. One goroutine at a time
// may call it.
func (b *buffer) maintain() {
	b.adapt()
	if b.on.Load() && 8*b.pages.Load() > startEighths*b.maxPages {
		b.writeLargest()
	}
}

// adapt turns the buffer on or off. It stays on until the dir is idle, because each change costs several syncs.
func (b *buffer) adapt() {
	d := b.dir
	usable := d.journal.inUse() && d.failed() == nil
	switch on := b.on.Load(); {
	case on && (!usable || d.reserve.gone.Load()):
		b.turnOff()
	case !on && usable:
		b.turnOn()
	}
}

// turnOn enlarges the reserve, and lets appends use the buffer. It leaves
// the buffer off if the disk has no space to spare.
func (b *buffer) turnOn() {
	d, bytes := b.dir, b.maxPages*pageBytes
	if d.spareBytes(bytes) < bytes || !d.reserve.lend(bytes) {
		b.noSpace.Do(func() {
			d.env.log.Info("the write buffer stays off while the disk's reserve cannot grow by its size; see ottla.write.buffer.bytes", "dir", d.path, "bytes", bytes)
		})
		return
	}
	b.on.Store(true)
}

// turnOff writes all waiting bytes to the page cache. It does so at once, before other writers use up
// the space of a released reserve. b may be nil.
func (b *buffer) turnOff() {
	if b == nil || !b.on.Swap(false) {
		return
	}
	for _, l := range b.dir.manager.list(b.dir) {
		l.drainActive()
	}
	b.dir.reserve.endLoan()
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
	_ = l.dir.fail(drain(h)) // h is open if any bytes wait, because they are not synced
}

// writeLargest syncs the logs with the most waiting bytes, until the buffer has room again. An error
// takes the dir offline.
func (b *buffer) writeLargest() {
	d := b.dir
	logs := b.largest(b.pages.Load() - b.maxPages*startEighths/8 + b.maxPages/freedParts)
	for len(logs) > 0 && !d.reserve.gone.Load() && !d.flusher.ending.Load() { // otherwise turnOff will write everything
		urgency := b.urgency()
		n := min(d.journal.groupSize(urgency), len(logs))
		if d.syncJournaled(logs[:n], urgency) != nil {
			return
		}
		logs = logs[n:]
	}
}

// urgency rises from 1, when startEighths of the buffer are used, to maxUrgency when it is full.
func (b *buffer) urgency() int64 {
	over := 8*b.pages.Load() - startEighths*b.maxPages
	return min(max(over*maxUrgency/((8-startEighths)*b.maxPages), 1), maxUrgency)
}

// largest returns the fewest logs that together have at least so many pages in the buffer.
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

package storage

import (
	"slices"
	"sync"

	"ottla/internal/iosched"
	"ottla/internal/xsync"
)

// background writes the bytes of a dir that no acknowledgement waits for, at the pace of the
// disk's scheduler. In a round of the flusher they would delay all logs.
//
//   - The logs of followers that catch up are flushed. Many with little to flush join the rounds
//     of the flusher instead, a step at a time: a frame of the journal costs less than their syncs.
//   - A log whose appends gather in the page cache is written back after each writeBackBytes.
//     These are logs in the journal, and those in page-cache mode. So a later sync, such
//     as that of a roll, is short, and the kernel has nothing to write at once.
type background struct {
	dir  *dir
	wake chan struct{}

	mu sync.Mutex
	// Log.inBackground tells whether a log is in these lists.
	behind, gathered []*Log
	// bytes were appended to the logs of behind, taken to those of the current round.
	bytes, taken int64
	// begun and done count the rounds.
	begun, done int64
	settled     sync.Cond // taken has shrunk
	ended       bool
}

// The bits of Log.inBackground.
const (
	inBehind uint8 = 1 << iota
	inGathered
)

const (
	writeBackBytes = 4 << 20
	// behindMax limits the unflushed bytes of followers that catch up. With more, thousands of
	// partitions catch up a little sooner, but a flush may wait for all of it.
	behindMax = 32 << 20
	// pacedBehindMax applies beside acknowledgements. It leaves room for callers with NoWait.
	pacedBehindMax = 8 << 20
)

// Wait says when FlushBehind returns.
type Wait int

// WaitForSpace waits while the disk is far behind. NoWait does so only if it is much further behind.
const (
	NoWait Wait = iota
	WaitForSpace
	WaitForFlush
)

func newBackground(d *dir) *background {
	b := &background{dir: d, wake: make(chan struct{}, 1)}
	b.settled.L = &b.mu
	return b
}

// FlushBehind flushes logs of one dir of a Manager that have got bytes for which no
// acknowledgement waits. The next ones can arrive while the disk writes these. It tells
// whether the disk is far behind.
func FlushBehind(logs []*Log, bytes int, wait Wait) (crowded bool) {
	if logs = durableOf(logs); len(logs) == 0 {
		return false
	}
	b, limit := logs[0].dir.background, int64(behindMax)
	if wait != NoWait && b.dir.disk.Pacing() {
		limit = pacedBehindMax
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += int64(bytes)
	for _, l := range logs {
		b.add(&b.behind, inBehind, l)
	}
	for next := b.begun + 1; (wait == WaitForFlush && b.done < next || b.bytes+b.taken > limit) && !b.ended; {
		b.settled.Wait()
	}
	return b.bytes+b.taken > pacedBehindMax
}

// writeBackSoon queues a log whose active segment has grown between two sizes. A node in
// page-cache mode leaves that to the kernel, unless it has a durable topic that is in use.
func (d *dir) writeBackSoon(l *Log, before, after int64) {
	if b := d.background; b != nil && before/writeBackBytes != after/writeBackBytes && (d.env.durable || d.disk.Pacing()) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.add(&b.gathered, inGathered, l)
	}
}

// add is called with mu held.
func (b *background) add(list *[]*Log, bit uint8, l *Log) {
	if l.inBackground&bit == 0 {
		l.inBackground |= bit
		*list = append(*list, l)
	}
	xsync.Signal(b.wake)
}

func (b *background) round() {
	b.mu.Lock()
	behind, gathered := b.behind, b.gathered
	for _, l := range slices.Concat(behind, gathered) {
		l.inBackground = 0
	}
	b.behind, b.gathered, b.taken, b.bytes = nil, nil, b.bytes, 0
	b.begun++
	share := b.taken / int64(max(len(behind), 1))
	b.mu.Unlock()

	f := b.dir.flusher
	parallel(len(gathered), f.width(), func(i int) { gathered[i].writeBack(iosched.Request{Kind: iosched.Checkpoint}) })
	b.flush(behind, share)

	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken = 0
	b.done++
	b.settled.Broadcast()
}

// flush flushes the logs of followers. Each makes room for share bytes, so that a fetcher
// does not wait for all of them: it also serves partitions that are in sync.
func (b *background) flush(logs []*Log, share int64) {
	d := b.dir
	if logs = b.flushSmall(slices.DeleteFunc(logs, (*Log).reportIfFlushed)); len(logs) == 0 {
		return
	}
	if f := d.flusher; !f.paces() && f.bulk(len(logs)) {
		d.timeFlush(func() { f.flushTogether(iosched.Replication, logs, f.behindSyncer) })
		return
	}
	parallel(len(logs), d.flusher.width(), func(i int) {
		l := logs[i]
		l.writeBack(iosched.Request{Kind: iosched.Replication})
		l.flushing.Lock()
		l.syncInSteps(iosched.Request{Kind: iosched.Replication})
		l.flushing.Unlock()
		l.reportFlushed()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.taken -= share
		b.settled.Broadcast()
	})
}

// flushSmall flushes the logs that suit the journal, and returns the others. It returns a few
// logs as they are: a round may sync those, which acknowledgements would wait for.
func (b *background) flushSmall(logs []*Log) (others []*Log) {
	if len(logs) < manyLogs || b.dir.journal == nil || b.dir.flusher.serial {
		return logs
	}
	var step []*Log
	var bytes int64
	for _, l := range logs {
		n, suits := l.entryBytes()
		if !suits || n > iosched.OperationCost {
			others = append(others, l)
			continue
		}
		if step, bytes = append(step, l), bytes+n; bytes >= b.dir.disk.Step() {
			FlushFetched(step)
			step, bytes = step[:0], 0
		}
	}
	FlushFetched(step)
	return others
}

// unflushed returns the bytes that followers have appended, and that are not flushed.
func (b *background) unflushed() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes + b.taken
}

// end releases the callers of FlushBehind. Queued logs stay dirty.
func (b *background) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	b.settled.Broadcast()
}

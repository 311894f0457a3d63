package storage

import (
	"slices"
	"sync"

	"ottla/internal/iosched"
	"ottla/internal/xsync"
)

// background writes those bytes of a dir that no acknowledgement waits for, at the pace of the disk's
// scheduler. In a round of the flusher, they would delay all logs. It has one goroutine, and two kinds
// of work.
//
// It flushes the logs of followers that catch up. If these are many and have little to flush, it passes
// them to the flusher in small groups, because one frame of the journal costs less than their syncs.
//
// It also writes back a log each time that writeBackBytes have gathered in the page cache. That happens
// to logs that use the journal, and to logs in page-cache mode. So a later sync, such as a roll's, is
// short, and the kernel never has much to write at once.
type background struct {
	dir  *dir
	wake chan struct{}

	// mu guards the remaining fields, and Log.inBackground.
	mu sync.Mutex
	// behind lists the logs of followers that the next round flushes.
	behind []*Log
	// gathered lists the logs that the next round writes back.
	gathered []*Log
	// bytes is the size of the appends to the logs in behind.
	bytes int64
	// taken is the size of the appends that the running round has yet to flush.
	taken int64
	// begun counts the rounds that have begun.
	begun int64
	// done counts the rounds that have ended.
	done int64
	// settled is signaled when taken shrinks, and when the work ends.
	settled sync.Cond
	// ended is true once the dir closes.
	ended bool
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
	// pacedBehindMax replaces behindMax while acknowledgements wait for the disk, for callers that can
	// wait. The difference leaves room for callers with NoWait.
	pacedBehindMax = 8 << 20
)

// Wait says when FlushBehind returns.
type Wait int

// NoWait waits only if more than behindMax bytes are unflushed. WaitForSpace waits above pacedBehindMax
// already, if acknowledgements need the disk. WaitForFlush also waits until the logs are flushed.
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

// FlushBehind requests a background flush of logs that have just got so many bytes, for which no
// acknowledgement waits. The logs must be in one dir of a Manager. The caller can fetch more while the
// disk writes. crowded is true if more than pacedBehindMax bytes are unflushed.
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

// writeBackSoon queues a log for a write-back if its active segment has passed a multiple of
// writeBackBytes, by growing from before to after. A node in page-cache mode leaves that to the kernel,
// unless it has a durable topic that is in use.
func (d *dir) writeBackSoon(l *Log, before, after int64) {
	if b := d.background; b != nil && before/writeBackBytes != after/writeBackBytes && (d.env.durable || d.disk.Pacing()) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.add(&b.gathered, inGathered, l)
	}
}

// add puts a log into a list unless it is there, and requests a round. The caller holds mu.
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

// flush flushes the logs of followers. After each sync it subtracts share from taken. So a fetcher,
// which also serves partitions that are in sync, does not wait until all logs are flushed.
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

// flushSmall lets the flusher write the logs with few new bytes to the journal, and returns the other
// logs. If there are only a few logs, it returns them all: the flusher might sync them instead, and
// acknowledgements would wait for that.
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

package storage

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/bell"
	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// flusher makes the logs of one dir durable. One round flushes all dirty logs (group
// commit). During a round appends continue, and their logs are queued for the next
// round. So a round includes everything that arrived while the disk was busy, without
// a timer, and a single append waits for a single flush.
//
//  1. Take the queue and capture the state of each log: end offset, dirty segments,
//     generation.
//  2. Write small appends to the journal. Sync the other logs: a few by fdatasync, several at once;
//     many by one syncfs (ottla.flush.method). That is one commit of the file system. It is avoided if
//     it would also write much that no acknowledgement waits for.
//  3. Record for each log what is durable now, unless it was truncated meanwhile. Notify its owner
//     without holding a lock of that log.
//  4. Wake those who wait for that log (flusher_queue.go). Unflushed data is at most
//     the limit of flusher_limit.go, plus one batch per appender.
//
// While the disk has operations to spare, the next round does not wait for the write to the journal, and
// may take the same logs (flusher_turn.go). A log that is being synced waits for that sync.
//
// The next round does not wait for the last few calls of fdatasync, so one slow file delays only its own
// log. It waits while many remain: the disk is busy then, and larger rounds cost it less.
//
// Rejected: one flusher per log. It needs as many commits as there are logs. Also rejected: a delay to
// collect more appends. It slows down a single producer, and with many producers a round collects
// enough without it.
type flusher struct {
	dir    *dir
	method config.FlushMethod
	// syncer calls syncfs for the rounds. It is nil if syncfs is not used, and so are the next three.
	// The kernel reports a failure once for each descriptor, so each kind of work has its own.
	syncer vfs.Syncer
	// saveSyncer syncs indexes and snapshots when recovery points move, under dir.movingPoints.
	saveSyncer vfs.Syncer
	// journaledSyncer is for dir.syncJournaled.
	journaledSyncer vfs.Syncer
	// behindSyncer syncs the logs of followers that catch up, in the goroutine of background.
	behindSyncer vfs.Syncer
	// syncingJournaled is held while journaledSyncer is in use.
	syncingJournaled xsync.Mutex
	// started is false during the rounds that the open of the Manager runs itself.
	started atomic.Bool
	// ending is true once the Manager has begun to close.
	ending atomic.Bool
	// cachedBytes counts the bytes appended in page-cache mode since the dir last moved its recovery points.
	cachedBytes atomic.Int64
	// serial flushes one log at a time, for tests that count I/Os.
	serial bool

	// mu guards the fields up to ended, and Log.inFlusher.
	mu sync.Mutex
	// queue has the logs of the next round.
	queue []*Log
	// turnTaken is true while a round keeps the next one from beginning.
	turnTaken bool
	// writing is the number of rounds that have passed their turn, and wait for their frames.
	writing int
	// rests is true while the first goroutine waits for bell. It is false until the flusher has started.
	rests bool
	// timer wakes a goroutine when the disk can spare a further write. It is nil until it is needed.
	timer *time.Timer
	// taken is the number of logs that rounds have taken, and that no other round may take yet.
	taken int
	// unflushed is the size of the appends that rounds have yet to flush. A fetcher that waits for
	// its flush does not add to it.
	unflushed int64
	// limit is the value of unflushed above which an append waits for its flush.
	limit int64
	// speed multiplies the limits. It follows iosched.Scheduler.Speed.
	speed float64
	// fetchers is the number of calls of FlushFetched that wait for a round.
	fetchers int
	// sharedAt is the last time at which a fetcher was waiting at the end of a long round.
	sharedAt time.Time
	// all asks the next round to sync every dirty log, queued or not.
	all bool
	// allBegun and allDone count such rounds.
	allBegun, allDone int64
	// begun counts the rounds that have begun.
	begun int64
	// settled is signaled when a round has flushed some of its logs.
	settled sync.Cond
	// ended is true once the flusher stops. Nobody waits for a round from then on.
	ended bool

	// bell wakes the first goroutine, and wake any other.
	bell    bell.Bell
	wake    chan struct{}
	stop    chan struct{}
	running sync.WaitGroup
}

const (
	// syncfsLogs is the number of dirty logs from which one syncfs is faster than
	// fdatasync of each; see BenchmarkFlush.
	syncfsLogs = 8
	// flushWidth is the number of files that are flushed at once.
	flushWidth = 16
)

func newFlusher(d *dir, method config.FlushMethod) (*flusher, error) {
	f := &flusher{dir: d, method: method, limit: unflushedMax, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	f.settled.L = &f.mu
	if method == config.FlushFdatasync {
		return f, nil
	}
	var err error
	for _, syncer := range f.syncers() {
		if *syncer, err = d.env.fs.OpenSyncer(d.path); err != nil {
			break
		}
	}
	if errors.Is(err, errors.ErrUnsupported) {
		if method == config.FlushSyncfs {
			d.env.log.Warn("flushing with fdatasync despite ottla.flush.method=syncfs; remove that setting", "dir", d.path, "reason", err)
		}
		return f, nil
	}
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *flusher) syncers() []*vfs.Syncer {
	return []*vfs.Syncer{&f.syncer, &f.saveSyncer, &f.journaledSyncer, &f.behindSyncer}
}

// start starts the flushing, which continues until end.
func (f *flusher) start() {
	f.started.Store(true)
	f.bell = bell.New(f.dir.manager.options.Polls)
	f.running.Go(f.workAtBell)
	for range iosched.MaxOverlap - 1 {
		r := new(runningRound)
		f.onSignal(f.wake, func() { f.work(r) })
	}
	f.onSignal(f.dir.background.wake, f.dir.background.round)
	if j := f.dir.journal; j != nil {
		f.onSignal(j.wake, j.maintain)
	}
}

func (f *flusher) onSignal(wake <-chan struct{}, do func()) {
	f.running.Go(func() {
		for {
			select {
			case <-wake:
				do()
			case <-f.stop:
				return
			}
		}
	})
}

// end waits for the running rounds. Queued logs stay dirty.
func (f *flusher) end() {
	close(f.stop)
	f.mu.Lock()
	f.ended = true
	f.ring()
	f.mu.Unlock()
	f.settled.Broadcast() // first: background work may wait for a round
	f.running.Wait()
	f.dir.background.end()
}

// close closes the descriptors for syncfs.
func (f *flusher) close() (err error) {
	for _, syncer := range f.syncers() {
		if *syncer != nil {
			err = errors.Join(err, (*syncer).Close())
		}
	}
	return err
}

// runningRound is a round that has begun. A goroutine reuses it for all its rounds.
type runningRound struct {
	number int64
	// all is true if the round syncs every dirty log.
	all   bool
	empty bool
	start time.Time
	// timed is nil unless the round has a durable log.
	timed *timedFlush
	// logs are the logs that it has taken. journal.flush removes the logs that need a sync.
	logs []*Log
	jobs []journalJob
	// passed is true once the round has passed its turn. bytes is then its part of flusher.unflushed.
	passed bool
	bytes  int64
}

// round flushes the queued logs in the caller's goroutine.
func (f *flusher) round() { f.runRound(new(runningRound), func(syncs func()) { syncs() }) }

// runRound flushes the queued logs, but passes the calls of fdatasync to detach. An error takes the dir
// offline, which informs the owners.
func (f *flusher) runRound(r *runningRound, detach func(syncs func())) {
	f.take(r)
	defer clear(r.logs)
	r.start, r.empty = f.dir.env.now(), len(r.logs) == 0
	if slices.ContainsFunc(r.logs, (*Log).durable) {
		r.timed = new(f.dir.flushes.begin(r.start))
	}
	rest := f.dir.journal.flush(r)
	if !r.passed {
		defer f.endTurn()
	}
	if len(rest) == 0 {
		f.endRound(r, r.logs)
		return
	}
	f.release(r, r.logs...)
	switch began := f.dir.env.now(); {
	case r.all && f.bulk(len(rest)) || f.usesSyncfs(rest):
		f.flushTogether(iosched.Flush, rest, f.syncer)
		f.reportSyncs(began, rest)
		f.endRound(r, rest)
	case r.all:
		f.syncEach(r, rest)
	default:
		round, logs := *r, slices.Clone(rest)
		detach(func() { f.syncEach(&round, logs) })
	}
}

// syncEach ends a round with an fdatasync for each log.
func (f *flusher) syncEach(r *runningRound, logs []*Log) {
	began, small := f.dir.env.now(), f.dir.journal != nil && len(logs) == 1 && unwrittenBytes(logs) <= maxEntryBytes
	f.dir.count(iosched.Flush, logs)
	var ended counter
	parallel(len(logs), f.width(), func(i int) {
		_ = logs[i].Flush()
		if ended.take() < len(logs)-1 {
			f.release(r, logs[i])
			return
		}
		if small {
			f.dir.journal.speed.syncedLog(f.dir.env.now().Sub(began))
		}
		f.reportSyncs(began, logs)
		f.endRound(r, logs[i:i+1])
	})
}

// endRound measures a round, and releases its last logs.
func (f *flusher) endRound(r *runningRound, last []*Log) {
	ended := f.dir.env.now()
	if r.timed != nil {
		f.dir.flushes.end(*r.timed, ended)
	}
	if !r.empty {
		f.dir.env.metrics.Flush.Observe(ended.Sub(r.start))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.adaptLimit(r.start, ended)
	if r.all {
		f.allDone++
	}
	f.releaseHeld(r, last)
	if j := f.dir.journal; j != nil && f.idle() {
		j.bypassed.Store(false)
	}
}

func (f *flusher) reportSyncs(began time.Time, logs []*Log) {
	if slices.ContainsFunc(logs, (*Log).durable) {
		f.report(began)
	}
}

// report tells the scheduler the time since a write or sync began. Reporting the whole
// round would include the time for copying, which grows on a busy CPU.
func (f *flusher) report(began time.Time) {
	if f.started.Load() {
		f.dir.disk.Flushed(f.dir.env.now().Sub(began))
	}
}

// bulk tells whether the flush method allows a syncfs for n logs.
func (f *flusher) bulk(n int) bool {
	return f.syncer != nil && (f.method == config.FlushSyncfs || n >= syncfsLogs)
}

// width returns the number of files that are processed at once.
func (f *flusher) width() int {
	if f.serial {
		return 1
	}
	return flushWidth
}

// paces tells whether background work must proceed in small steps, so that rounds do not wait for the
// disk. If it returns false, that work may use syncfs.
func (f *flusher) paces() bool {
	return f.method != config.FlushSyncfs && !f.ending.Load() && f.dir.disk.Pacing()
}

// usesSyncfs tells whether a round syncs the logs with one syncfs, instead of one fdatasync each.
func (f *flusher) usesSyncfs(logs []*Log) bool {
	return len(logs) > 0 && f.bulk(len(logs)) && (!f.paces() || f.mostOfTheDirty(logs))
}

// mostOfTheDirty tells whether the logs make up most of the dir's dirty data, so that a syncfs would
// write little else. Each log with entries in the journal adds an operation to that syncfs, however few
// bytes it has.
func (f *flusher) mostOfTheDirty(logs []*Log) bool {
	listed, bytes := f.leftDirty()
	if j := f.dir.journal; j != nil && j.bypassed.Load() && 4*int64(len(logs)) >= listed {
		// While rounds bypass the journal, a few of them sync all logs that it lists. Those logs are
		// then clean, although the journal keeps their entries until a checkpoint.
		listed, bytes = 0, bytes-j.unsynced.Load()
	}
	return bytes+listed*iosched.OperationCost <= 2*unwrittenBytes(logs)+int64(len(logs))*maxEntryBytes
}

// leftDirty returns the number of logs with entries in the journal, and the dirty bytes that no round
// will write. These bytes are flushed only to the journal, or belong to followers that catch up, or to
// logs in page-cache mode. It does not wait for the disk.
func (f *flusher) leftDirty() (listed, bytes int64) {
	bytes = f.dir.background.unflushed() + f.cachedBytes.Load()
	if j := f.dir.journal; j != nil {
		return j.listed.Load(), bytes + j.unsynced.Load()
	}
	return 0, bytes
}

func (f *flusher) flushTogether(kind iosched.Kind, logs []*Log, syncer vfs.Syncer) {
	f.dir.count(kind, logs)
	f.dir.syncTogether(logs, syncer)
	if f.dir.failed() != nil {
		return
	}
	for _, l := range logs {
		l.reportFlushed()
	}
}

// parallel calls do for 0 to n-1, with at most width calls at once. If one is enough,
// it uses only the caller's goroutine.
func parallel(n, width int, do func(i int)) {
	width = min(n, width)
	if width <= 1 {
		for i := range n {
			do(i)
		}
		return
	}
	var next counter
	var wg sync.WaitGroup
	for range width {
		wg.Go(func() {
			for i := next.take(); i < n; i = next.take() {
				do(i)
			}
		})
	}
	wg.Wait()
}

// counter returns 0, 1, 2 …
type counter struct {
	mu sync.Mutex
	n  int
}

func (c *counter) take() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n++
	return c.n - 1
}

package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Manager owns the log dirs of a node and the logs in them. All methods may be
// called by several goroutines.
type Manager struct {
	options Options
	env     *env
	cleaner *Cleaner
	dirs    []*dir // dirs that were online at open
	offline []DirFailure
	// interrupted lists the moves that the last stop has interrupted. It does not change after open.
	interrupted []Move
	mark        incompleteMark
	// compared is true once findOlderDirs has run.
	compared bool
	// inventoryID is the id of the inventories of all dirs. It does not change after open.
	inventoryID uint64
	// onRetention is the function that NotifyRetention has set, or nil.
	onRetention atomic.Pointer[func(facts.Event)]

	mu     sync.Mutex
	logs   map[logfile.PartitionKey]*Log
	twins  []*Log // logs of partitions that another dir has too, until SettleTwins
	sorted []*Log // the result of list; nil after a change
	broken map[logfile.PartitionKey]error
	// reserved has the partitions that are being created.
	reserved map[logfile.PartitionKey]bool
	cordoned []string // dirs that take no new partitions
	closed   bool

	stop  chan struct{}
	tasks sync.WaitGroup // periodic tasks
	tells sync.WaitGroup // calls of OnDirFailure
}

// Dir is an online log dir.
type Dir struct {
	ID   [16]byte
	Path string
}

// OpenManager locks and opens every dir, recovers all partitions, several at once, and
// makes the recovered state durable. It returns an error if a dir is used by another
// process, belongs to another node or cluster, or lacks its journal, or if no dir can be opened.
// A dir that fails in another way is offline from the start. Broken lists the partitions
// whose folder could not be opened.
func OpenManager(ctx context.Context, o Options) (*Manager, error) {
	m := &Manager{options: o, logs: make(map[logfile.PartitionKey]*Log), broken: make(map[logfile.PartitionKey]error), reserved: make(map[logfile.PartitionKey]bool), stop: make(chan struct{})}
	fsys := o.FS
	if o.ReserveBytes > 0 {
		fsys = vfs.RetryOnNoSpace{FS: o.FS, FreeSpace: m.freeSpaceFor}
	}
	m.env = newEnv(&env{
		fs: fsys, now: o.Now, expiry: o.Expiry, log: o.Log, codecs: o.Codecs, repaired: o.OnRepair, quotaDelay: o.QuotaDelay,
		durable:   o.Durability == config.Fsync,
		scanBytes: o.scanBytes,
		metrics:   o.Metrics,
		buffers:   o.BufferBytes > 0,
	}, o.OpenFilesMax, o.OpenFilesLimit, o.Seed)
	if o.LentFiles != nil {
		m.env.files.Lent = o.LentFiles
	}
	m.env.producerExpiryMs.Store(o.Producers.IDExpiration.Milliseconds())
	m.env.limit.set(int64(o.Producers.IDsMax))
	m.cordoned = o.Logs.CordonedDirs
	m.cleaner = newCleaner(m)
	if err := m.open(ctx); err != nil {
		m.abandon()
		return nil, err
	}
	m.trimProducers()
	m.settleMark()
	m.start()
	return m, nil
}

func (m *Manager) open(ctx context.Context) error {
	m.chooseInventoryID()
	for _, path := range m.options.Dirs {
		d, err := m.openDir(path)
		switch {
		case err == nil:
			m.dirs = append(m.dirs, d)
		case errors.Is(err, vfs.ErrLocked) || errors.Is(err, errForeignDir) || errors.Is(err, logfile.ErrJournalMissing):
			return err
		default:
			m.env.log.Error("a log dir cannot be opened, going on without it", "dir", path, "err", err)
			m.offline = append(m.offline, DirFailure{Path: path, Err: err})
		}
	}
	if len(m.dirs) == 0 {
		return fmt.Errorf("no log dir can be opened: %w", m.offlineError())
	}
	m.findOlderDirs()
	m.limitSegments()
	if err := m.loadDirs(ctx); err != nil {
		return err
	}
	if m.eachDir((*dir).record) == nil { // on a full disk the next checkpoint tries again
		m.forgetMoved()
	}
	return m.anyOnline()
}

func (m *Manager) offlineError() error {
	if len(m.offline) == 0 {
		return errors.New("none is configured")
	}
	return m.offline[0].Err
}

// start starts the flushers and the periodic tasks.
func (m *Manager) start() {
	for _, f := range m.offline {
		m.reportFailure(f)
	}
	o := &m.options
	if o.manual {
		return
	}
	for _, d := range m.dirs {
		d.flusher.start()
		if d.buffer != nil {
			m.tasks.Go(d.buffer.run)
		}
	}
	m.every(o.Logs.RetentionCheckInterval, func() { _, _ = m.CheckRetention() })
	if o.Logs.RecoveryCheckpointInterval > 0 {
		m.tasks.Go(func() { m.moveRecoveryPointsEvery(o.Logs.RecoveryCheckpointInterval) })
		m.tasks.Go(func() { m.afterFlushes(m.env.flushed[0], recentInterval, (*dir).writeRecent) })
		m.tasks.Go(func() {
			m.afterFlushes(m.env.flushed[1], flushedInterval, func(d *dir) error { return cmp.Or(d.writeFlushed(), d.recordNew()) })
		})
	}
	m.tasks.Go(m.surveyAll)
	m.every(journalIdleInterval, m.checkJournals)
	m.every(o.Logs.StartOffsetCheckpointInterval, func() { _ = m.eachDir((*dir).writeStarts) })
	m.every(o.HighWatermarkInterval, func() { _ = m.eachDir((*dir).refreshHighWatermarks) })
	m.every(o.Producers.IDExpirationCheck, m.ExpireProducers)
	m.startScrubbers(o.ScrubInterval)
	m.every(o.Logs.FlushSchedulerInterval, m.FlushOverdue)
	if o.Logs.CleanerEnable {
		m.cleaner.resize(int(o.Logs.CleanerThreads))
	}
	if o.Logs.RetentionCheckInterval > 0 {
		m.every(trashInterval, m.reclaimSpace)
	}
}

// Reconfigure applies the configs that can change at run time: log.cleaner.* except
// enable, cordoned.log.dirs and producer.id.expiration.ms. Other fields of logs and
// producers are ignored. The broker's defaults for topics are set by
// Log.UpdateConfig.
func (m *Manager) Reconfigure(logs config.Logs, producers config.Producers) {
	m.cleaner.reconfigure(&logs)
	m.env.producerExpiryMs.Store(producers.IDExpiration.Milliseconds())
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cordoned = slices.Clone(logs.CordonedDirs)
	if m.options.Logs.CleanerEnable && !m.options.manual && !m.closed {
		m.cleaner.resize(int(logs.CleanerThreads))
	}
}

// trashInterval is the precision of file.delete.delay.ms.
const trashInterval = time.Second

// every calls do at an interval until Close. do handles its own errors: it takes the dir offline, or
// tries again in the next call.
func (m *Manager) every(interval time.Duration, do func()) {
	if interval <= 0 {
		return
	}
	m.tasks.Go(func() {
		t := time.NewTicker(interval)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				do()
			case <-m.stop:
				return
			}
		}
	})
}

// afterFlushes calls write at an interval until Close. While no log is flushed, it does so ten times
// less often: an idle node should not wake up often to look at unchanged logs.
func (m *Manager) afterFlushes(flushed <-chan struct{}, interval time.Duration, write func(*dir) error) {
	for m.sleep(interval, nil) {
		if m.eachDir(write) == nil { // otherwise a dir has gone offline, or the next call retries
			m.sleep(9*interval, flushed)
		}
	}
}

// sleep waits for d, or for a token of wake. It returns false at Close.
func (m *Manager) sleep(d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-m.stop:
		return false
	}
	return true
}

// stopping tells a long task that Close waits for it.
func (m *Manager) stopping() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closed
}

func (m *Manager) reportFailure(f DirFailure) {
	if m.options.OnDirFailure != nil {
		m.tells.Go(func() { m.options.OnDirFailure(f) })
	}
}

// Dirs lists the online log dirs.
func (m *Manager) Dirs() []Dir {
	var dirs []Dir
	for _, d := range m.dirs {
		if d.failed() == nil {
			dirs = append(dirs, Dir{d.id, d.path})
		}
	}
	return dirs
}

// AllOnline tells whether every configured log dir is online.
func (m *Manager) AllOnline() bool { return len(m.Dirs()) == len(m.options.Dirs) }

// Usage returns the space of the file system of a dir.
func (m *Manager) Usage(d Dir) (vfs.Usage, error) { return m.env.fs.Usage(d.Path) }

// CleanStop tells whether every dir was closed cleanly, and returns the broker epoch of
// the clean stop, -1 if the dirs have different ones.
func (m *Manager) CleanStop() (brokerEpoch int64, clean bool) {
	clean = len(m.offline) == 0
	for i, d := range m.dirs {
		clean = clean && d.clean
		if i > 0 && d.cleanEpoch != m.dirs[0].cleanEpoch {
			return -1, clean
		}
	}
	return m.dirs[0].cleanEpoch, clean
}

// Log returns the log of a partition, nil if there is none.
func (m *Manager) Log(topic string, partition int32) *Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.logs[logfile.PartitionKey{Topic: topic, Partition: partition}]
}

// All iterates over the logs, by topic and partition.
func (m *Manager) All() iter.Seq[*Log] {
	logs := m.all()
	sortLogs(logs)
	return slices.Values(logs)
}

// Broken lists the partitions whose folder could not be opened because it is damaged,
// with the reason. Their files are unchanged.
func (m *Manager) Broken() map[TopicPartition]error {
	m.mu.Lock()
	defer m.mu.Unlock()
	broken := make(map[TopicPartition]error, len(m.broken))
	for k, err := range m.broken {
		broken[TopicPartition{Topic: k.Topic, Partition: k.Partition}] = err
	}
	return broken
}

// list returns the logs with files, of a dir or of all dirs, sorted.
func (m *Manager) list(d *dir) []*Log {
	m.mu.Lock()
	if m.sorted == nil {
		m.sorted = append([]*Log{}, m.twins...)
		for _, l := range m.logs {
			if l.listed {
				m.sorted = append(m.sorted, l)
			}
		}
		sortLogs(m.sorted)
	}
	logs := slices.Clone(m.sorted)
	m.mu.Unlock()
	return slices.DeleteFunc(logs, func(l *Log) bool { return d != nil && l.dir != d })
}

// addToLists shows a log with files to the periodic tasks. The caller holds mu.
func (m *Manager) addToLists(l *Log) {
	l.listed, m.sorted = true, nil
	l.mu.Lock()
	defer l.mu.Unlock()
	l.joinAll()
}

// all returns the logs with and without files, in no order.
func (m *Manager) all() []*Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.AppendSeq(slices.Clone(m.twins), maps.Values(m.logs))
}

// has tells whether the Manager still has a log. It does not once the log is deleted or replaced.
func (m *Manager) has(l *Log) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.logs[l.key()] == l || slices.Contains(m.twins, l)
}

func sortLogs(logs []*Log) {
	slices.SortFunc(logs, func(a, b *Log) int { return a.key().Compare(b.key()) })
}

// Create makes the log of a new partition in the dir with an id. For the zero id it
// chooses the dir with the fewest logs for its size. The first append creates the
// files (see create.go).
func (m *Manager) Create(tp TopicPartition, c config.Topic, dirID [16]byte) (*Log, error) {
	key := logfile.PartitionKey{Topic: tp.Topic, Partition: tp.Partition}
	d, err := m.reserve(key, dirID)
	if err != nil {
		return nil, err
	}
	l := newLog(d, tp, d.partitionPath(key), c)
	err = l.create()
	m.mu.Lock()
	delete(m.reserved, key)
	if err == nil && !m.closed {
		m.logs[key] = l
		m.mu.Unlock()
		return l, nil
	}
	d.logs--
	m.mu.Unlock()
	if err == nil {
		err = logfile.ErrClosed
		l.retire(err)
	}
	return nil, err
}

// reserve chooses the dir of a new partition and reserves its name.
func (m *Manager) reserve(key logfile.PartitionKey, dirID [16]byte) (*dir, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.creatable(key); err != nil {
		return nil, err
	}
	d, err := m.chooseDir(dirID)
	if err == nil {
		m.reserved[key] = true
		d.logs++
	}
	return d, err
}

func (m *Manager) creatable(key logfile.PartitionKey) error {
	switch {
	case m.closed:
		return logfile.ErrClosed
	case m.logs[key] != nil || m.reserved[key]:
		return fmt.Errorf("%w: %s-%d", ErrExists, key.Topic, key.Partition)
	case m.broken[key] != nil:
		return fmt.Errorf("%w: %s-%d could not be opened: %w", ErrStorage, key.Topic, key.Partition, m.broken[key])
	}
	return nil
}

// chooseDir returns the dir with an id or, for the zero id, the dir with the fewest
// logs for its size. A cordoned dir is the last resort. The caller holds mu.
func (m *Manager) chooseDir(id [16]byte) (*dir, error) {
	var best, cordoned *dir
	for _, d := range m.dirs {
		if d.failed() != nil {
			continue
		}
		if id != [16]byte{} {
			if d.id == id {
				return d, nil
			}
			continue
		}
		if slices.Contains(m.cordoned, d.path) {
			cordoned = d
			continue
		}
		if best == nil || d.placementCost() < best.placementCost() {
			best = d
		}
	}
	if best = cmp.Or(best, cordoned); best == nil {
		return nil, fmt.Errorf("%w: %s", ErrUnknownDir, logfile.FormatID(id))
	}
	return best, nil
}

// MoveRecoveryPoints makes the data that a recovery needs durable for all logs, and then writes their
// recovery points. If several dirs fail, it returns the last error.
func (m *Manager) MoveRecoveryPoints() error {
	return m.eachDir(func(d *dir) error { return d.moveRecoveryPoints(false) })
}

// eachDir calls do for the online dirs and returns the last error.
func (m *Manager) eachDir(do func(*dir) error) error {
	var failed error
	for _, d := range m.dirs {
		if d.failed() != nil {
			continue
		}
		if err := do(d); err != nil {
			failed = err
			if !IsNoSpace(err) || !d.reserve.gone.Load() { // otherwise releaseReserve has logged it
				m.env.log.Error("a checkpoint of a log dir failed", "dir", d.path, "err", err)
			}
		}
	}
	return failed
}

// CheckRetention removes the segments that have expired by retention.ms,
// retention.bytes or the log start, and returns their number. Every log's new start is
// made durable before files are removed, so a crash never leaves a visible gap.
func (m *Manager) CheckRetention() (int, error) {
	removed := 0
	err := m.eachDir(func(d *dir) error {
		var failed error
		for _, l := range m.list(d) {
			moved, err := l.retireSegments()
			if notify := m.onRetention.Load(); notify != nil && moved != nil {
				(*notify)(*moved)
			}
			if err = cmp.Or(err, l.rollForUpload(l.overstays)); err != nil && !errors.Is(err, logfile.ErrClosed) {
				failed = err
			}
		}
		if err := d.writeStarts(); err != nil {
			return err
		}
		for _, l := range m.list(d) {
			n, err := l.DeleteBelowStart()
			removed += n
			if err != nil && !errors.Is(err, logfile.ErrClosed) {
				failed = err
			}
		}
		return failed
	})
	m.settleMark()
	m.EmptyTrash()
	return removed, err
}

// EmptyTrash removes the files and folders whose delay has passed.
func (m *Manager) EmptyTrash() {
	for _, d := range m.dirs {
		if d.failed() == nil {
			d.noteScarcity()
			d.emptyTrash(m.env.now())
		}
	}
}

// ExpireProducers removes the producers of all logs that were idle for
// producer.id.expiration.ms.
func (m *Manager) ExpireProducers() {
	for _, l := range m.all() {
		l.ExpireProducers()
	}
}

// FlushOverdue flushes the logs whose flush.ms has passed, in page-cache mode.
func (m *Manager) FlushOverdue() {
	now := m.env.nowMs()
	for _, l := range m.list(nil) {
		l.mu.Lock()
		overdue := l.flushState.flushed < l.end && now-l.flushState.flushedMs >= l.config.Load().FlushMs
		l.mu.Unlock()
		if overdue {
			l.dir.flushSoon(l)
		}
	}
}

// Close flushes and closes all logs. It marks each dir without an error as cleanly
// stopped, with the broker's epoch, -1 for none.
func (m *Manager) Close(brokerEpoch int64) error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return nil
	}
	m.closed = true
	m.mu.Unlock()
	close(m.stop)
	for _, d := range m.dirs {
		d.flusher.ending.Store(true)
	}
	m.tasks.Wait()
	errs := make([]error, len(m.dirs))
	parallel(len(m.dirs), len(m.dirs), func(i int) {
		d := m.dirs[i]
		d.buffer.turnOff()
		d.flusher.end()
		errs[i] = d.journal.close()
	})
	m.settleMarkAtClose()
	parallel(len(m.dirs), len(m.dirs), func(i int) { errs[i] = m.dirs[i].close(brokerEpoch, errs[i]) })
	m.tells.Wait()
	return errors.Join(errs...)
}

// abandon releases the resources of a failed open.
func (m *Manager) abandon() {
	for _, l := range m.list(nil) {
		l.retire(logfile.ErrClosed)
	}
	for _, d := range m.dirs {
		if d.flusher != nil {
			_ = d.flusher.close()
		}
		_ = d.reserve.close() // the error of the open is returned
		_ = d.lock.Close()
	}
	m.tells.Wait()
}

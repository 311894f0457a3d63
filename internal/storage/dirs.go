package storage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// dir is one log dir, or the environment of a log outside a Manager.
//
// It is online until a write or flush fails for another reason than a full disk.
// Then its logs are closed. Writes are not retried, because the kernel may have lost
// data. Only a restart, which checks the data on disk, brings the dir back.
type dir struct {
	env     *env
	path    string
	id      [16]byte
	lock    io.Closer
	manager *Manager
	// flusher is nil for a log outside a Manager, whose owner flushes.
	flusher    *flusher
	background *background
	flushes    flushTimer
	// disk is nil for the metadata log, whose I/O never waits.
	disk *iosched.Scheduler
	// journal is nil while the logs are loaded, and if ottla.journal.bytes is 0.
	journal *journal
	// buffer is nil without a journal, and if ottla.write.buffer.bytes leaves the dir no page.
	buffer *buffer
	// reserve is nil for a log outside a Manager.
	reserve *reserve
	trash   trash
	space   lowSpace
	subsets [numSubsets]members
	// scarce is the result of Log.SpaceIsScarce. It is updated once in trashInterval.
	scarce atomic.Bool
	// deleting counts the logs whose first segments are being removed.
	deleting atomic.Int32
	// sequence is that of the inventory, for the other dirs.
	sequence atomic.Int64
	// unrecorded is true if a log has got its folder, or was compacted, since recordNew last ran.
	unrecorded atomic.Bool
	// tell is called once, under mu, when the dir fails. It must not wait.
	tell func(error)

	// The following fields change only while the Manager is opened.

	// replay is the journal that a crash has left. It is nil once the logs are loaded.
	replay *replay
	// recordsLost is true if logfile.RecordsLostFile was found or made at open.
	recordsLost bool
	// hadEvicted is true if meta.properties had the mark of incomplete segments at open.
	hadEvicted bool
	// futures are the names of the …-future folders that were found at open.
	futures []string
	// retired has the partitions with a …-delete or …-stray folder. findMissing uses and clears it.
	retired map[logfile.PartitionKey]bool
	// share is the size of the dir's disk divided by the size of the largest disk; 0 if a size is not known.
	share float64
	// clean is true if the last stop was clean.
	clean bool
	// cleanEpoch is the broker epoch of that stop, or -1.
	cleanEpoch int64

	// The following fields are guarded by Manager.mu.

	// missing has the partitions whose folder was missing at open; see Manager.Missing.
	missing map[logfile.PartitionKey]Absence
	// logs is the number of the Manager's logs in the dir.
	logs int

	// movingPoints is held while recovery points are moved in memory.
	movingPoints xsync.Mutex
	// lowering is held while a truncation rewrites the checkpoint files; see lowerRecoveryPoint.
	lowering xsync.Mutex
	// writing is held while a checkpoint file is written. It guards the next four fields.
	writing xsync.Mutex
	// recent is the content of .ottla_flushed.recent.
	recent map[logfile.PartitionKey]int64
	// recentThere is true if that file may exist.
	recentThere bool
	// arriving has the copies that are about to become logs of this dir.
	arriving  []*Future
	inventory inventory

	// mu guards the remaining fields.
	mu sync.Mutex
	// failure is the error that took the dir offline, or nil.
	failure *StorageError
	// strays are the paths of the …-stray folders.
	strays []string
	// keptJournals are the paths of the journals that could not be replayed; see keepJournal.
	keptJournals []string
	// These maps are the contents of the checkpoint files on disk. A map is replaced, never changed.
	// Except for flushed, that happens only while writing is held too.
	points, starts, highWatermarks, cleaned, flushed, moves, scrubbed, missingOnDisk map[logfile.PartitionKey]int64
	// pointsHash is the hash of points, 0 until it is computed.
	pointsHash int64
}

// failed returns the error that took the dir offline, nil while it is online.
func (d *dir) failed() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failure == nil {
		return nil
	}
	return d.failure
}

// fail takes the dir offline and returns the error for the caller.
func (d *dir) fail(err error) error {
	if isClosed(err) {
		return err
	}
	failure, ok := err.(*StorageError) //nolint:errorlint // a wrapped one has more context
	if !ok {
		failure = &StorageError{Dir: d.path, Err: err}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failure == nil {
		d.failure = failure
		if d.tell != nil {
			d.tell(failure)
		}
	}
	return failure
}

// writeFailed is fail for an operation that has changed nothing yet. A full disk or a
// lack of file descriptors leaves the dir online.
func (d *dir) writeFailed(err error) error {
	if vfs.IsNoSpace(err) {
		d.releaseReserve()
	}
	if IsTransient(err) {
		return &StorageError{Dir: d.path, Err: err}
	}
	return d.fail(err)
}

// flushDirty waits for a flush of all logs of the dir, after which their files can be
// closed. The caller holds no lock.
func (d *dir) flushDirty() {
	if d.flusher != nil {
		d.flusher.flushDirty()
	}
}

// flushSoon requests a flush of a log.
func (d *dir) flushSoon(l *Log) {
	if d.flusher != nil {
		d.flusher.add(l)
	}
}

// errForeignDir means that a dir belongs to another node or cluster.
var errForeignDir = errors.New("the log dir belongs to another node")

// openDir locks a dir and reads its meta.properties and checkpoints. The marker of a
// clean stop is removed durably before anything else is changed.
func (m *Manager) openDir(path string) (*dir, error) {
	lock, err := LockDir(m.env.fs, path)
	if err != nil {
		return nil, err
	}
	d := &dir{env: m.env, path: path, lock: lock, manager: m, disk: m.schedulerFor(path)}
	d.background = newBackground(d)
	d.watchDisk(m.options.DiskWork)
	d.tell = func(err error) { m.reportFailure(DirFailure{Path: path, ID: d.id, Err: err}) }
	var damaged []string
	if err = m.identify(d); err == nil {
		damaged, err = d.readInventory()
	}
	if err == nil {
		err = d.readJournal()
	}
	if err == nil {
		err = d.readState(damaged)
	}
	if err == nil {
		d.reserve, err = openReserve(m.options.FS, path, m.options.ReserveBytes)
	}
	if err == nil {
		d.flusher, err = newFlusher(d, m.options.FlushMethod)
	}
	if err != nil {
		if d.reserve != nil {
			_ = d.reserve.close()
		}
		_ = lock.Close() // the error above is returned
		return nil, fmt.Errorf("log dir %s: %w", path, err)
	}
	d.flusher.serial = m.options.manual
	return d, nil
}

// LockDir locks a log dir against other processes. It makes a missing dir durably.
func LockDir(fsys vfs.FS, path string) (io.Closer, error) {
	if err := makeDir(fsys, path); err != nil {
		return nil, err
	}
	lock, err := fsys.Lock(filepath.Join(path, logfile.LockFile))
	if err != nil {
		return nil, fmt.Errorf("log dir %s: %w", path, err)
	}
	return lock, nil
}

// makeDir makes a dir and its missing parents durably.
func makeDir(fsys vfs.FS, path string) error {
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := makeDir(fsys, parent); err != nil {
			return err
		}
	}
	if err := fsys.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return fsys.SyncDir(parent)
}

// identify compares meta.properties with the node and cluster. In a new dir it writes
// the file with a new directory id.
func (m *Manager) identify(d *dir) error {
	meta, err := logfile.ReadMetaProperties(m.env.fs, d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		meta = logfile.MetaProperties{ClusterID: m.options.ClusterID, NodeID: m.options.NodeID}
	case err != nil:
		return err
	case meta.NodeID != m.options.NodeID:
		return fmt.Errorf("%w: meta.properties has node.id %d, this is node %d", errForeignDir, meta.NodeID, m.options.NodeID)
	case meta.ClusterID != m.options.ClusterID:
		return fmt.Errorf("%w: meta.properties has cluster.id %s, this cluster is %s", errForeignDir, meta.ClusterID, m.options.ClusterID)
	}
	if meta.DirectoryID == [16]byte{} {
		meta.DirectoryID = m.env.newID()
		if err := logfile.WriteMetaProperties(m.env.fs, d.path, meta); err != nil {
			return err
		}
	}
	d.id = meta.DirectoryID
	m.mark.some = m.mark.some || meta.Incomplete
	d.hadEvicted = meta.Incomplete
	return nil
}

// readState reads the checkpoints and removes the marker of a clean stop. It restores the checkpoints
// that the inventory has found damaged. Another one that cannot be read counts as missing; recovery then
// scans more.
func (d *dir) readState(damaged []string) error {
	for _, c := range d.checkpointFiles() {
		if slices.Contains(damaged, c.name) {
			if err := d.restoreCheckpoint(c); err != nil {
				return err
			}
			continue
		}
		offsets, err := logfile.ReadOffsets(d.env.fs, filepath.Join(d.path, c.name))
		var corrupt *logfile.CorruptError
		if errors.As(err, &corrupt) {
			d.env.log.Warn("a checkpoint file is damaged; the node goes on without it and writes it again", "err", err)
			offsets = map[logfile.PartitionKey]int64{{}: logfile.NoOffset} // differs from any content, so that it is rewritten
		} else if err != nil {
			return err
		}
		*c.onDisk = offsets
	}
	name := filepath.Join(d.path, logfile.CleanShutdownFile)
	data, err := vfs.ReadFile(d.env.fs, name)
	d.clean = err == nil
	if err := d.readFlushed(); err != nil {
		return err
	}
	if err != nil {
		d.cleanEpoch = -1
		return vfs.IgnoreNotExist(err)
	}
	stop := logfile.CleanShutdown{BrokerEpoch: -1}
	_ = json.Unmarshal(data, &stop) // only the existence of the file matters
	d.cleanEpoch = stop.BrokerEpoch
	return d.removeCleanStop()
}

// removeCleanStop durably removes the marker of a clean stop. The next change of the inventory says
// that, so an older marker that returns after a crash is not believed.
func (d *dir) removeCleanStop() error {
	if err := d.env.fs.Remove(filepath.Join(d.path, logfile.CleanShutdownFile)); err != nil {
		return err
	}
	d.inventory.Files[logfile.CleanShutdownFile] = logfile.FileSums{Old: logfile.NoFile, New: logfile.NoFile}
	d.inventory.outdated = true
	return d.env.fs.SyncDir(d.path)
}

func (d *dir) partitionPath(key logfile.PartitionKey) string {
	return filepath.Join(d.path, logfile.PartitionDirName(key.Topic, key.Partition))
}

// loadDir opens every partition of a dir. An error of the dir itself takes it offline.
// Only other errors are returned; they end the open of the Manager.
func (m *Manager) loadDir(ctx context.Context, d *dir) error {
	var keys []logfile.PartitionKey
	err := d.restoreFolders()
	if err == nil {
		keys, err = d.partitions()
	}
	if err == nil {
		d.findMissing(keys)
		err = d.beginReplay()
	}
	if err != nil {
		_ = d.fail(err)
		return m.anyOnline()
	}
	width := int(m.options.Logs.RecoveryThreadsPerDir)
	if m.options.manual {
		width = 1
	}
	var limiting xsync.Mutex
	parallel(len(keys), max(1, width), func(i int) {
		if ctx.Err() == nil && d.failed() == nil {
			m.loadLog(d, keys[i])
			limiting.Lock()
			defer limiting.Unlock()
			m.keepLimitsWhileLoading(d)
		}
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	d.inventory.loaded = true
	if err := d.finishReplay(); err != nil {
		_ = d.fail(err)
	}
	for _, l := range m.list(d) {
		if err := l.finishRestart(); err != nil {
			_ = d.fail(err) // its start cannot be trusted
			break
		}
	}
	if durable := slices.DeleteFunc(m.list(d), func(l *Log) bool { return !l.needsFlush() }); len(durable) > 0 && d.failed() == nil {
		d.flushLoaded(durable)
	}
	d.journal = newJournal(d, m.options.JournalBytes)
	d.buffer = newBuffer(d, m.options.BufferBytes/int64(len(m.dirs)))
	return m.anyOnline()
}

// keepLimitsWhileLoading enforces the limits on open files and on producers during a start. After a
// crash, each log with records keeps its file open until it is flushed. It also has again the producers
// that were forgotten since its last snapshot. Only one goroutine of a dir may call it at a time.
func (m *Manager) keepLimitsWhileLoading(d *dir) {
	if m.env.files.OverMax() && d.failed() == nil {
		d.flushLoaded(m.list(d))
	}
	if m.env.limit.exceeded() {
		m.trimProducers()
	}
}

func (m *Manager) anyOnline() error {
	var last error
	for _, d := range m.dirs {
		err := d.failed()
		if err == nil {
			return nil
		}
		last = err
	}
	return fmt.Errorf("every log dir failed: %w", last)
}

// partitions lists the folders of partitions in use. Folders of deleted partitions go
// to the trash. Copies are noted for settleFutures, and strays for health. The metadata
// log and other folders are ignored.
func (d *dir) partitions() ([]logfile.PartitionKey, error) {
	entries, err := d.env.fs.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	var keys []logfile.PartitionKey
	for _, e := range entries {
		name := e.Name()
		topic, partition, ok := logfile.ParsePartitionDir(name)
		if !ok && e.IsDir() {
			d.noteRetired(name)
		}
		switch {
		case !e.IsDir() || topic == logfile.MetadataTopic:
		case ok:
			keys = append(keys, logfile.PartitionKey{Topic: topic, Partition: partition})
		case strings.HasSuffix(name, logfile.DeleteDirSuffix) && strings.Contains(name, "."):
			d.trash.add(trashItem{path: filepath.Join(d.path, name)})
		case strings.HasSuffix(name, logfile.FutureDirSuffix) && strings.Contains(name, "."):
			d.futures = append(d.futures, name)
		case strings.HasSuffix(name, logfile.StrayDirSuffix) && !strings.HasPrefix(name, logfile.MetadataTopic):
			d.noteStray(filepath.Join(d.path, name))
		default:
			d.env.log.Info("ignoring a folder that belongs to no current partition", "folder", filepath.Join(d.path, name))
		}
	}
	return keys, nil
}

// loadLog opens one partition. If it is damaged, only this partition stays closed. A
// disk error takes the dir offline.
func (m *Manager) loadLog(d *dir, key logfile.PartitionKey) {
	c, known := m.options.Default, false
	if m.options.TopicConfig != nil {
		if own, ok := m.options.TopicConfig(key.Topic); ok {
			c, known = own, true
		}
	}
	l := newLog(d, TopicPartition{Topic: key.Topic, Partition: key.Partition}, d.partitionPath(key), c)
	l.configured = known
	if cleaned, ok := d.cleaned[key]; ok {
		l.cleaned = cleaned
	}
	point, on := d.points[key], d.written(key)
	if d.clean {
		point = afterCleanStop
	}
	err := l.readTopicID()
	on.recorded = l.expected(on)
	if found := l.tp.TopicID; err == nil {
		err = l.checkTopicID(on.recorded)
		on.restoredID = l.tp.TopicID != found
	}
	if err == nil {
		err = l.load(point, on)
	}
	if err == nil && d.clean {
		err = l.checkEnd(d.points[key])
	}
	if err != nil {
		l.retire(logfile.ErrClosed)
		if isFatal(err) {
			_ = d.fail(err)
			return
		}
		m.env.log.Error("a partition cannot be opened", "partition", l.name(), "dir", d.path, "err", err)
	} else {
		l.SetHighWatermark(d.highWatermarks[key])
	}
	if err == nil && l.nameless(on) {
		_ = l.setAside("it has no topic id, and its records were never flushed") // the dir is offline
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err != nil:
		m.broken[key] = err
		return
	case m.logs[key] != nil:
		m.twins = append(m.twins, l)
	default:
		m.logs[key] = l
	}
	m.addToLists(l)
	d.logs++
}

// flushLoaded makes the data above the recovery points durable. After kill -9 it is
// only in the page cache, and it must not count before the flush.
func (d *dir) flushLoaded(logs []*Log) {
	for _, l := range logs {
		if l.flushState.flushed < l.end || l.names != l.flushState.namesSynced || l.flushState.newFolder || l.active().pinned != nil {
			d.flusher.add(l)
		}
	}
	d.flusher.round()
}

// retiredPath returns an unused folder name.
func (d *dir) retiredPath(tp TopicPartition, suffix string) string {
	for {
		path := filepath.Join(d.path, logfile.RetiredDirName(tp.Topic, tp.Partition, d.env.newID(), suffix))
		if _, err := d.env.fs.Stat(path); err != nil {
			return path
		}
	}
}

// farFuture is a time at which every item is due.
var farFuture = time.Unix(1<<40, 0)

// close flushes and closes the logs of the dir and marks it as cleanly
// stopped.
func (d *dir) close(brokerEpoch int64) error {
	d.flusher.end()
	logs := d.manager.list(d)
	err := cmp.Or(d.journal.close(), d.failed())
	if err == nil {
		err = d.stop(logs, brokerEpoch)
	}
	for _, l := range d.manager.all() {
		if l.dir == d {
			l.retire(logfile.ErrClosed)
		}
	}
	return errors.Join(err, d.flusher.close(), d.reserve.close(), d.lock.Close())
}

func (d *dir) stop(logs []*Log, brokerEpoch int64) error {
	for _, l := range logs {
		d.flusher.add(l)
	}
	d.flusher.round()
	if err := d.failed(); err != nil {
		return err
	}
	err := d.moveRecoveryPoints(true)
	if IsNoSpace(err) {
		err = d.moveRecoveryPoints(true) // the reserve has made space
	}
	if err != nil {
		return err
	}
	if err := d.removeFlushed(); err != nil {
		return err
	}
	data, err := json.Marshal(logfile.CleanShutdown{BrokerEpoch: brokerEpoch})
	if err != nil {
		return err
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	return d.replaceSummed(logfile.CleanShutdownFile, data, nil)
}

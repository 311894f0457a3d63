package storage

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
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
	// unrecorded is true if a log has got its folder, was compacted or was found damaged since recordNew last ran.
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
	// evidence is what the dir had on file. It is nil once the logs are loaded.
	evidence *logfile.Evidence
	// share is the size of the dir's disk divided by the size of the largest disk; 0 if a size is not known.
	share float64
	// clean is true if the last stop was clean.
	clean bool
	// cleanEpoch is the broker epoch of that stop, or -1.
	cleanEpoch int64

	// The following fields are guarded by Manager.mu.

	// missing has the partitions whose folder was missing at open, each with the id of its topic, or zero.
	missing map[logfile.PartitionKey][16]byte
	// logs is the number of the Manager's logs in the dir.
	logs int

	// movingPoints is held while recovery points are moved in memory.
	movingPoints xsync.Mutex
	// lowering is held while a truncation rewrites the checkpoint files; see lowerRecoveryPoint.
	lowering xsync.Mutex
	// writing is held while a checkpoint file is written. It guards the next four fields.
	writing xsync.Mutex
	// recent is the content of .ottla_flushed.recent, or nil if that file does not exist.
	recent map[logfile.PartitionKey]int64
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
	points, starts, highWatermarks, cleaned, flushed, moves, missingOnDisk map[logfile.PartitionKey]int64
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

// fail takes the dir offline unless err is nil, and returns the error for the caller.
func (d *dir) fail(err error) error {
	if err == nil || isClosed(err) {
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

// openDir locks a dir and reads its meta.properties and checkpoints.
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

// DirMode closes a new log dir to other users. Its group stays, for volumes that a pod reaches by that.
const DirMode fs.FileMode = 0o750

// LockDir locks a log dir against other processes. It makes a missing dir durably.
func LockDir(fsys vfs.FS, path string) (io.Closer, error) {
	if err := makeDir(fsys, path, DirMode); err != nil {
		return nil, err
	}
	lock, err := fsys.Lock(filepath.Join(path, logfile.LockFile))
	if err != nil {
		return nil, fmt.Errorf("log dir %s: %w", path, err)
	}
	return lock, nil
}

// makeDir makes a dir and its missing parents durably.
func makeDir(fsys vfs.FS, path string, mode fs.FileMode) error {
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := makeDir(fsys, parent, 0o755); err != nil {
			return err
		}
	}
	if err := fsys.MkdirAll(path, mode); err != nil {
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

// readState reads the checkpoints and the marker of a clean stop. It restores the checkpoints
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
	return nil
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
func (d *dir) close(brokerEpoch int64, journalErr error) error {
	logs := d.manager.list(d)
	err := cmp.Or(journalErr, d.failed())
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

package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/xsync"
)

// loadDirs opens the logs of all dirs. It first collects the evidence of each dir, because a folder may
// have been moved from one to another.
func (m *Manager) loadDirs(ctx context.Context) error {
	n := len(m.dirs)
	keys, all, errs := make([][]logfile.PartitionKey, n), make([]*logfile.Evidence, n), make([]error, n)
	parallel(n, n, func(i int) {
		d := m.dirs[i]
		all[i] = d.evidence
		var err error
		keys[i], err = d.collectEvidence()
		_ = d.fail(err)
	})
	parallel(n, n, func(i int) {
		if d := m.dirs[i]; d.failed() == nil {
			errs[i] = m.loadDir(ctx, d, keys[i], all)
		}
	})
	if err := errors.Join(errs...); err != nil {
		return err
	}
	m.measureDirs()
	err := m.settleFutures(all)
	for _, d := range m.dirs {
		d.evidence = nil
	}
	return err
}

// collectEvidence completes the evidence, and returns the partitions that have a folder. The journal
// comes first, because it may have a folder or records that a power loss has taken.
func (d *dir) collectEvidence() ([]logfile.PartitionKey, error) {
	if err := d.restoreFolders(); err != nil {
		return nil, err
	}
	keys, err := d.partitions()
	if err != nil {
		return nil, err
	}
	if err := d.beginReplay(); err != nil {
		return nil, err
	}
	v := d.evidence
	v.Clean = v.Clean && d.clean
	v.Points, v.Starts, v.HighWatermarks, v.Cleaned = d.points, d.starts, d.highWatermarks, d.cleaned
	v.Flushed, v.Recent, v.Missing = d.flushed, d.recent, d.missingOnDisk
	d.missing = v.Lacking()
	_ = d.writeMissing() // before a checkpoint forgets them; on a full disk this process still knows
	return keys, nil
}

// loadDir opens every partition of a dir. An error of the dir itself takes it offline.
// Only other errors are returned; they end the open of the Manager.
func (m *Manager) loadDir(ctx context.Context, d *dir, keys []logfile.PartitionKey, all []*logfile.Evidence) error {
	width := int(m.options.Logs.RecoveryThreadsPerDir)
	if m.options.manual {
		width = 1
	}
	var limiting xsync.Mutex
	parallel(len(keys), max(1, width), func(i int) {
		if ctx.Err() == nil && d.failed() == nil {
			m.loadLog(d, keys[i], all)
			limiting.Lock()
			defer limiting.Unlock()
			m.keepLimitsWhileLoading(d)
		}
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	d.inventory.loaded = true
	if d.clean && d.failed() == nil {
		// Some verdicts need the clean stop as evidence, so its marker stays until they are on disk.
		_ = d.record() // on a full disk the next checkpoint tries again
		_ = d.fail(d.removeCleanStop())
	}
	_ = d.fail(d.finishReplay())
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
		if e.IsDir() {
			d.evidence.AddFolder(d.env.fs, filepath.Join(d.path, name))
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
func (m *Manager) loadLog(d *dir, key logfile.PartitionKey, all []*logfile.Evidence) {
	c, known := m.options.Default, false
	if m.options.TopicConfig != nil {
		if own, ok := m.options.TopicConfig(key.Topic); ok {
			c, known = own, true
		}
	}
	l := newLog(d, TopicPartition{Topic: key.Topic, Partition: key.Partition}, d.partitionPath(key), c)
	l.configured = known
	x, err := l.recover(all)
	if err != nil {
		l.retire(logfile.ErrClosed)
		if isFatal(err) {
			_ = d.fail(err)
			return
		}
		m.env.log.Error("a partition cannot be opened", "partition", l.name(), "dir", d.path, "err", err)
	} else if l.nameless(x) {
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

// recover opens the folder of a log, and returns what the evidence expected of it.
func (l *Log) recover(all []*logfile.Evidence) (x logfile.Expected, _ error) {
	if err := l.readTopicID(); err != nil {
		return x, err
	}
	x = l.dir.evidence.Expect(l.key(), l.tp.TopicID, all)
	l.cleaned = x.Cleaned
	lost, err := l.takeTopicID(x.Entry)
	if err == nil {
		err = l.load(x, lost)
	}
	if err == nil && lost {
		err = l.restoreTopicID()
	}
	if err == nil {
		l.SetHighWatermark(x.HighWatermark)
	}
	return x, err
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

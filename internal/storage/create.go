package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// A new partition has no files on disk until its first record. The metadata log has
// its existence, and a folder without records has no other information. Creating a
// folder costs three files. On ext4 this takes from 15 µs each up to 400 µs if many
// files were removed in the last minute. In a topic with 10,000 partitions most are
// idle at first, and clients wait for the response.
//
//  1. create checks that the name is unused. The log is empty and exists only in memory.
//     It has no segment of its own, and the periodic tasks do not visit it.
//  2. The first append creates the folder, partition.metadata and the segment before
//     it writes. So a record is never in a folder without its topic id (P14). The
//     flush that makes the record durable also makes their names durable, or writes an
//     entry to the journal from which a replay makes them again.
//  3. Until then there is nothing to flush or save, and no checkpoint file contains
//     the partition. Deleting it removes only files that a failed attempt on a full
//     disk left. After a crash it is created again from the metadata.
//
// Rejected: doing step 2 at a clean stop for partitions without records, to leave the
// same folders as Kafka. With 9,000 such partitions a stop took 24 seconds on ext4.
// Kafka creates missing folders at its start. Rejected: creating the folders later in a
// goroutine. It is the same work at an unexpected time, and a stop would have to wait
// for it. Rejected: refusing step 1 on a full disk. A replica without a log cannot
// leave the ISR, so as a leader it would block its partition until space is freed.

// create sets up an empty log in memory, after it has checked that the dir is online and has no
// folder with the log's name.
func (l *Log) create() error {
	d := l.dir
	if err := d.failed(); err != nil {
		return err
	}
	if err := d.forget(l.key()); err != nil {
		return err
	}
	if err := l.nameIsFree(); err != nil {
		return err
	}
	l.segments, l.snapshots = l.env.unmade.segments, &l.env.unmade.snapshots
	l.unmade, l.configured = true, true
	l.flushState.notified = logfile.NoOffset
	return nil
}

// nameIsFree returns an error if a folder with the name exists that is not this log's.
func (l *Log) nameIsFree() error {
	switch _, err := l.env.fs.Stat(l.path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return l.dir.writeFailed(err)
	}
	if err := l.readTopicID(); errors.Is(err, ErrTopicID) {
		return err
	} else if err != nil {
		return l.dir.writeFailed(err)
	}
	return fmt.Errorf("%w: the folder %s", ErrExists, l.path)
}

// ensureFolder is putOnDisk for a change without records. It refuses a new folder on a full disk, because
// the folders of many new replicas would use up the reserve.
func (l *Log) ensureFolder() error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil || !l.unmade {
		return err
	}
	if err := l.dir.takesRecordsOf(l.tp.Topic); err != nil {
		return err
	}
	return l.putOnDisk()
}

// putOnDisk makes the folder and the first segment of a log that has none yet. If an attempt fails on a
// full disk, the next one replaces the files that it left. The caller holds write.
func (l *Log) putOnDisk() error {
	if !l.unmade {
		return nil
	}
	s := l.newSegment(0, l.config.Load())
	h, newFiles, err := l.makeFiles(s)
	if err != nil {
		l.halfMade = true
		return l.dir.writeFailed(err)
	}
	s.pinned = h // for the append
	m := l.dir.manager
	m.mu.Lock()
	m.addToLists(l)
	m.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dir.unrecorded.Store(true)
	l.unmade, l.segments, l.snapshots = false, []*segment{s}, new(snapshots)
	l.flushState.newFolder, l.flushState.newFiles = true, newFiles
	l.names++
	l.touched, l.epochs.Changed = true, true
	return nil
}

// makeFiles makes the folder with its first files: the segment, which is returned open,
// and small files, whose content must be flushed.
func (l *Log) makeFiles(s *segment) (h vfs.File, small []string, err error) {
	if err := l.env.fs.MkdirAll(l.path, 0o755); err != nil {
		return nil, nil, err
	}
	if l.tp.TopicID != [16]byte{} {
		if err := writeFile(l.env.fs, filepath.Join(l.path, logfile.PartitionMetadataFile), logfile.EncodePartitionMetadata(l.tp.TopicID)); err != nil {
			return nil, nil, err
		}
		small = []string{logfile.PartitionMetadataFile}
	}
	h, err = s.file.Open(os.O_RDWR | os.O_CREATE | os.O_TRUNC)
	return h, small, err
}

// Delete removes partitions of a topic. Their folders are renamed to …-delete at once,
// durably, and removed after file.delete.delay.ms. A Slice stays readable. Partitions
// that the node does not have are ignored. The error joins the errors of single
// partitions; the others are deleted.
func (m *Manager) Delete(topic string, partitions ...int32) error {
	return m.retireFolders(topic, partitions, deleted)
}

// Drop is Delete for replicas whose partitions live on elsewhere.
func (m *Manager) Drop(topic string, partitions ...int32) error {
	return m.retireFolders(topic, partitions, replaced)
}

// fate says what becomes of the folder of a log that is closed for good.
type fate int8

const (
	deleted fate = iota
	// replaced is like deleted. But .cut files may be the only copy of their records, so they stay in a
	// folder …-stray.
	replaced
	stray
)

// Quarantine closes a partition that is not in the metadata. Its folder is renamed to
// …-stray and kept. Data is deleted only by a committed delete of its topic id, never
// because metadata is missing (M13).
func (m *Manager) Quarantine(topic string, partition int32) error {
	return m.retireFolders(topic, []int32{partition}, stray)
}

// retireFolders closes logs and renames their folders. Each dir is synced once, after all of
// its renames. After a crash before the sync, some folders may have their old names,
// as after a crash before the first rename: folders of a topic that is not in the
// metadata.
func (m *Manager) retireFolders(topic string, partitions []int32, end fate) error {
	var logs []*Log
	for _, partition := range partitions {
		if l := m.forget(logfile.PartitionKey{Topic: topic, Partition: partition}); l != nil {
			logs = append(logs, l)
		}
	}
	if len(logs) == 0 {
		return nil
	}
	// Logs that are retired at the same time share the frames that end their entries in the journal.
	items, failures := make([][]trashItem, len(logs)), make([]error, len(logs))
	parallel(len(logs), logs[0].dir.flusher.width(), func(i int) { items[i], failures[i] = logs[i].retireFolder(end) })
	var errs []error
	retired := make(map[*dir][]trashItem)
	for i, l := range logs {
		if failures[i] != nil {
			errs = append(errs, fmt.Errorf("%s: %w", l.name(), failures[i]))
		} else if !l.unmade || l.halfMade {
			retired[l.dir] = append(retired[l.dir], items[i]...)
		}
	}
	for _, d := range m.dirs {
		if _, renamed := retired[d]; !renamed {
			continue
		}
		if err := m.env.fs.SyncDir(d.path); err != nil {
			errs = append(errs, d.fail(err))
			continue
		}
		d.trash.add(retired[d]...)
	}
	return errors.Join(errs...)
}

// forget removes a log from the Manager and returns it, nil if there is none.
func (m *Manager) forget(key logfile.PartitionKey) *Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[key]
	if l != nil {
		l.dir.logs--
		delete(m.logs, key)
		m.sorted = nil
	}
	return l
}

// retireFolder closes the log and renames its folder, not durably yet. It returns what
// is to be removed later.
func (l *Log) retireFolder(end fate) ([]trashItem, error) {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	l.flushing.Lock()
	defer l.flushing.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	if err := l.leaveJournal(); err != nil {
		return nil, err
	}
	l.markClosed(logfile.ErrClosed)
	if l.unmade && !l.halfMade {
		return nil, nil
	}
	return l.renameFolder(end)
}

func (l *Log) renameFolder(end fate) (items []trashItem, _ error) {
	d, suffix := l.dir, logfile.StrayDirSuffix
	var folder logfile.Folder
	if end == replaced {
		var err error
		if folder, err = logfile.ListFolder(d.env.fs, l.path); vfs.IgnoreNotExist(err) != nil {
			end = stray
		}
	}
	if end != stray && folder.CutBytes() == 0 {
		suffix = logfile.DeleteDirSuffix
	}
	path, due := d.retiredPath(l.tp, suffix), d.env.now().Add(l.deleteDelay())
	switch err := d.env.fs.Rename(l.path, path); {
	case errors.Is(err, fs.ErrNotExist): // a failed attempt created nothing, or somebody has removed the folder
		return nil, nil
	case err != nil:
		return nil, d.fail(err)
	case suffix == logfile.DeleteDirSuffix:
		return []trashItem{{path: path, due: due}}, nil
	}
	d.noteStray(path)
	for _, name := range slices.Sorted(maps.Keys(folder.Sizes)) {
		if _, kind, ok := logfile.ParseSegmentName(name); ok && !strings.HasSuffix(kind, logfile.CutSuffix) {
			items = append(items, trashItem{path: filepath.Join(path, name), due: due})
		}
	}
	return items, nil
}

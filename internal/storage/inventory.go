package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// inventory is the record, with checksums, of what a log dir must contain. Kafka's checkpoint files
// have no checksums, and no file shows that another is missing. A node that trusted them would take a
// wrong start or a lost segment for the work of retention, and its followers would delete their copies.
//
//  1. The inventory is written before each checkpoint file, with the old and the new checksum of that
//     file. So it is ahead of everything that waits for a checkpoint: retention, compaction and
//     truncation. No append waits for it.
//  2. A start replaces a checkpoint file with another checksum by the inventory's offsets.
//  3. The recovery of each log compares topic id, start, end and leader epochs (logfile.Expected).
//  4. If the closed segments are not those that the inventory knows, Log.survey checks them against
//     their batches. That is also usual after a crash, so it is no reason for an alarm.
//
// Without a valid inventory, the logs are opened by their own files.
//
// Rejected: an entry for each segment. Each roll, removal and compaction would have to change it, and
// accept both the old and the new files meanwhile. The segments of a log have no gaps, so its start
// and end are enough.
//
// All fields are guarded by dir.writing. While the logs are loaded, they are read without it.
type inventory struct {
	// Inventory is the content of the files, apart from Files. That has the checksums of the small files as
	// they are now.
	logfile.Inventory
	// found is its Sequence at the start.
	found int64
	// loaded is true once all logs are open. Until then their entries do not change.
	loaded bool
	// sizes are the sizes of the two copies. A copy with size 0 must be rewritten.
	sizes [2]int64
	// compact is the size of the inventory as one frame, when it was last read or rewritten.
	compact int64
	// outdated is true if the copies must be written even without a changed entry.
	outdated bool
}

// inventorySlack is how much a copy may grow beyond twice its compact size before it is rewritten.
const inventorySlack = 256 << 10

// chooseInventoryID takes the id of the mark. Without a mark it draws a new one, so that the inventory of
// a dir that is offline now stays invalid.
func (m *Manager) chooseInventoryID() {
	if m.inventoryID = m.options.InventoryMark.ID; m.inventoryID == 0 {
		id := m.env.newID()
		m.inventoryID = binary.BigEndian.Uint64(id[:])
	}
}

// MarkMetadata puts the mark of the inventories into the metadata folder, once that exists. Without it
// the next start must ask whether another program has run; see logfile.InventoryMark.
func (m *Manager) MarkMetadata() error {
	name := logfile.InventoryMarkPath(m.options.MetadataDir, m.inventoryID)
	if _, err := m.env.fs.Stat(name); err == nil {
		return nil
	}
	if err := writeFile(m.env.fs, name, nil); err != nil {
		return err
	}
	return m.env.fs.SyncDir(filepath.Dir(name))
}

// readInventory reads the inventory, and returns the names of the small files that contradict it.
func (d *dir) readInventory() (damaged []string, _ error) {
	s, err := logfile.ReadInventory(d.env.fs, d.path, d.manager.options.InventoryMark)
	if err != nil {
		return nil, err
	}
	v := &d.inventory
	*v = inventory{Inventory: s.Inventory, found: s.Sequence, sizes: [2]int64{s.Size, s.Size}}
	d.evidence = s.Evidence()
	d.sequence.Store(v.Sequence)
	v.Files = map[string]logfile.FileSums{}
	for name, sum := range s.Sums {
		if slices.Contains(s.Damaged, name) {
			v.Files[name] = s.Files[name]
		} else {
			v.Files[name] = logfile.FileSums{Old: sum, New: sum}
		}
	}
	for _, entry := range v.Logs {
		v.compact += int64(len(entry))
	}
	for _, name := range logfile.InventoryFiles {
		if slices.Contains(s.Damaged, name) {
			d.env.repaired(filepath.Join(d.path, name), "it was damaged or older than its other copy, and was written again")
		}
	}
	if slices.Contains(s.Damaged, logfile.CleanShutdownFile) {
		d.env.repaired(filepath.Join(d.path, logfile.CleanShutdownFile), "the last stop has not written it like this, so the logs are recovered as after a crash")
		return s.Damaged, d.removeCleanStop()
	}
	return s.Damaged, nil
}

// record makes the state of the logs durable in the inventory, if it has changed.
func (d *dir) record() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	return d.recordLogs()
}

// recordLogs is record for a caller that holds writing.
func (d *dir) recordLogs() error {
	v, changes := &d.inventory, d.changedEntries()
	if len(changes) == 0 && !v.outdated && !slices.Contains(v.sizes[:], 0) {
		return nil
	}
	return d.writeInventory(changes, v.Files)
}

// recordNew records the logs that have got their folders, were compacted or were found damaged since the last call.
func (d *dir) recordNew() error {
	if !d.unrecorded.Swap(false) {
		return nil
	}
	return d.record()
}

// replaceSummed durably replaces one of the logfile.SummedFiles, after it has written the inventory
// with the new checksum and the changed entries. The caller holds writing or owns the dir.
func (d *dir) replaceSummed(name string, data []byte, changes map[logfile.PartitionKey][]byte) error {
	v, sum := &d.inventory, logfile.FileSum(data)
	files := maps.Clone(v.Files)
	files[name] = logfile.FileSums{Old: v.Files[name].New, New: sum}
	if err := d.writeInventory(changes, files); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(d.env.fs, filepath.Join(d.path, name), data, 0o644); err != nil {
		return d.writeFailed(err)
	}
	v.Files[name] = logfile.FileSums{Old: sum, New: sum}
	return nil
}

// changedEntries returns the entries that differ from the inventory, and an empty one for each log
// that is gone. A log that could not be opened or is missing keeps its entry, until Create replaces it.
func (d *dir) changedEntries() map[logfile.PartitionKey][]byte {
	v := &d.inventory
	if !v.loaded {
		return nil
	}
	changes, present := map[logfile.PartitionKey][]byte{}, map[logfile.PartitionKey]bool{}
	var buf []byte
	note := func(key logfile.PartitionKey, entry logfile.LogEntry) {
		if present[key] {
			return
		}
		present[key] = true
		if buf = entry.Append(buf[:0]); !bytes.Equal(buf, v.Logs[key]) {
			changes[key] = bytes.Clone(buf)
		}
	}
	for _, f := range d.arriving {
		note(f.source.key(), f.entry())
	}
	for _, l := range d.manager.list(d) {
		if entry, ok := l.entry(); ok {
			note(l.key(), entry)
		}
	}
	d.manager.mu.Lock()
	defer d.manager.mu.Unlock()
	for key := range v.Logs {
		_, missing := d.missing[key]
		if !present[key] && d.manager.broken[key] == nil && (!missing || d.manager.reserved[key]) {
			changes[key] = nil
		}
	}
	return changes
}

// writeInventory durably adds a frame to both copies.
func (d *dir) writeInventory(changes map[logfile.PartitionKey][]byte, files map[string]logfile.FileSums) error {
	v := &d.inventory
	change := logfile.Inventory{ID: d.manager.inventoryID, Sequence: v.Sequence + 1, Dirs: d.otherSequences(), Files: files, Logs: changes}
	frame, sizes := change.Frame(), v.sizes
	var whole []byte
	v.outdated = true // a failure may leave the frame in one copy
	for i, name := range logfile.InventoryFiles {
		var err error
		if name = filepath.Join(d.path, name); sizes[i] == 0 || sizes[i] > 2*v.compact+inventorySlack {
			if whole == nil {
				all := logfile.Inventory{Logs: maps.Clone(v.Logs)}
				all.Apply(change)
				whole = all.Frame()
			}
			if err = vfs.WriteFileAtomic(d.env.fs, name, whole, 0o644); err == nil {
				v.sizes[i], sizes[i] = 0, int64(len(whole)) // it is rewritten again if the other copy fails
				continue
			}
		}
		if sizes[i] > 0 && (err == nil || vfs.IsNoSpace(err)) { // a full disk may have space for one frame
			err = appendFrame(d.env.fs, name, sizes[i], frame)
			sizes[i] += int64(len(frame))
		}
		if errors.Is(err, logfile.ErrShortFile) {
			d.env.repaired(name, "it was cut or removed while the node ran, and was written again")
			v.sizes[i] = 0
			return d.writeInventory(changes, files)
		} else if err != nil {
			return d.writeFailed(err)
		}
	}
	if whole != nil {
		v.compact = int64(len(whole))
	}
	change.Files = v.Files
	v.Apply(change)
	v.sizes, v.outdated = sizes, false
	d.sequence.Store(v.Sequence)
	return nil
}

// appendFrame durably writes a frame at the end of the valid ones, in place of what a failed write has left.
func appendFrame(fsys vfs.FS, name string, at int64, frame []byte) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil && size < at {
		err = logfile.ErrShortFile
	} else if err == nil && size > at {
		err = f.Truncate(at)
	}
	if err == nil {
		_, err = f.WriteAt(frame, at)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

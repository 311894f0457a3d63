package inspect

import (
	"cmp"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// logDir is a log dir with what it has on file.
type logDir struct {
	path     string
	stored   logfile.StoredInventory
	evidence *logfile.Evidence
}

// readDirs collects the evidence of a log dir and of the node's other ones, as a start does.
func (v *verifier) readDirs(path string) (err error) {
	mark, err := logfile.ReadInventoryMark(v.FS, cmp.Or(v.MetadataDir, path))
	if err != nil {
		return err
	}
	if v.own, err = readDir(v.FS, path, mark); err != nil {
		return err
	}
	for _, other := range v.OtherDirs {
		// The check of that dir reports its error.
		if d, err := readDir(v.FS, other, mark); err == nil && filepath.Clean(other) != filepath.Clean(path) {
			v.others = append(v.others, d)
		}
	}
	return nil
}

func readDir(fsys vfs.FS, path string, mark logfile.InventoryMark) (d logDir, err error) {
	if d.stored, err = logfile.ReadInventory(fsys, path, mark); err != nil {
		return d, err
	}
	e := d.stored.Evidence()
	d.path, d.evidence = path, e
	// Like a start, this does without the files that are damaged or torn. Other checks report them.
	var failure error
	read := func(name string) map[logfile.PartitionKey]int64 {
		offsets, err := logfile.ReadOffsets(fsys, filepath.Join(path, name))
		if failure = cmp.Or(failure, ofFileSystem(err)); err != nil || slices.Contains(d.stored.Damaged, name) {
			return nil
		}
		return offsets
	}
	e.Points, e.Starts, e.Missing = read(logfile.RecoveryPointsFile), read(logfile.StartOffsetsFile), read(logfile.MissingFile)
	hash := logfile.HashPoints(e.Points)
	flushed := func(name string) map[logfile.PartitionKey]int64 {
		if offsets := read(name); !e.Clean && offsets[logfile.PointsKey] == hash {
			return offsets
		}
		return nil
	}
	e.Flushed, e.Recent = flushed(logfile.FlushedFile), flushed(logfile.RecentFlushedFile)
	entries, err := fsys.ReadDir(path)
	for _, entry := range entries {
		if entry.IsDir() {
			e.AddFolder(fsys, filepath.Join(path, entry.Name()))
		}
	}
	return d, cmp.Or(failure, err)
}

// ofFileSystem drops the error of a file that is missing or damaged.
func ofFileSystem(err error) error {
	if errors.As(err, new(*logfile.CorruptError)) {
		return nil
	}
	return vfs.IgnoreNotExist(err)
}

// expect returns what the folder of a log must contain.
func (v *verifier) expect(folder string, key logfile.PartitionKey) logfile.Expected {
	if v.own.evidence == nil || key.Topic == logfile.MetadataTopic {
		return logfile.Expected{}
	}
	var all []*logfile.Evidence
	for _, d := range v.others {
		all = append(all, d.evidence)
	}
	id, err := logfile.ReadPartitionMetadata(v.FS, folder)
	v.failed(ofFileSystem(err))
	return v.own.evidence.Expect(key, id, all)
}

// absent reports the logs whose folder no log dir has. The journal may still bring back a new one.
func (v *verifier) absent() {
	lacking := v.own.evidence.Lacking()
	for _, key := range slices.SortedFunc(maps.Keys(lacking), logfile.PartitionKey.Compare) {
		name := logfile.PartitionDirName(key.Topic, key.Partition)
		moved := slices.ContainsFunc(v.others, func(d logDir) bool {
			id, _ := logfile.ReadPartitionMetadata(v.FS, filepath.Join(d.path, name))
			return d.evidence.Folders[key] && logfile.SameTopic(id, lacking[key])
		})
		if batches := v.journaled[key]; moved || len(batches) > 0 && batches[0].BaseOffset() == 0 && v.own.evidence.Points[key] == 0 {
			continue
		}
		v.reportFile(filepath.Join(v.own.path, name), "P12", -1, "the folder is missing, although the partition had records here")
	}
}

// judge reports a verdict that would keep the log from leading, and a log start that does not count.
func (p *partitionCheck) judge() {
	x := &p.expected
	start, wrong := x.LogStart(p.folder, p.epochs.Entries)
	if wrong && !p.clean { // after a clean stop, checkpoints reports it
		p.reportFile(filepath.Join(p.own.path, logfile.StartOffsetsFile), "P17", -1, "its line for %s is above the log's start", filepath.Base(p.path))
	}
	end := max(p.end, start)
	if batches := p.journaled[p.key]; len(batches) > 0 {
		end = max(end, batches[len(batches)-1].LastOffset()+1)
	}
	switch v := x.Judge(logfile.Found{Folder: p.folder, Start: start, Intact: end, End: end, Last: p.lastID}); {
	case v.Condition == logfile.Foreign:
		p.reportFile(p.path, "P17", -1, "%s", v.Reason)
	case v.Incomplete() && (x.Entry != nil || !p.clean): // otherwise checkpoints reports it
		p.reportFile(p.path, "P12", v.Intact, "%s, although they were flushed", offsetsMissing(v.Intact, x.Flushed))
	}
}

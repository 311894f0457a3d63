package storage

import (
	"errors"
	"io/fs"
	"path/filepath"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// restoreFolders makes the folder, the topic id and the empty segment of each log whose first records
// are in the journal, because a power loss may have taken them. The flush at the end of the replay
// makes them durable. It skips a log with a recovery point: that log was synced, so if its folder is
// missing, somebody has removed it.
func (d *dir) restoreFolders() error {
	p := d.replay
	if p == nil || p.foreign {
		return nil
	}
	for _, key := range p.journal.Partitions() {
		first := p.journal.First(key)
		if first.Segment != 0 || first.Pos != 0 || first.TopicID == [16]byte{} || d.points[key] > 0 {
			continue
		}
		err := d.restoreFolder(key, first.TopicID)
		if vfs.IsNoSpace(err) && d.releaseReserve() {
			err = d.restoreFolder(key, first.TopicID)
		}
		if err != nil && isFatal(err) { // otherwise the journal is kept
			return err
		}
	}
	return nil
}

func (d *dir) restoreFolder(key logfile.PartitionKey, topicID [16]byte) error {
	fsys, path := d.env.fs, d.partitionPath(key)
	if err := fsys.MkdirAll(path, 0o755); err != nil {
		return err
	}
	name := filepath.Join(path, logfile.PartitionMetadataFile)
	data, err := vfs.ReadFile(fsys, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := logfile.DecodePartitionMetadata(data); err != nil {
		if err := writeFile(fsys, name, logfile.EncodePartitionMetadata(topicID)); err != nil {
			return err
		}
	}
	folder, err := logfile.ListFolder(fsys, path)
	if err != nil || len(folder.Bases) > 0 {
		return err
	}
	return writeFile(fsys, filepath.Join(path, logfile.SegmentName(0, logfile.LogSuffix)), nil)
}

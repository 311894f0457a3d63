package raft

import (
	"errors"
	"io/fs"
	"path/filepath"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// bootstrapFile is the file in a log dir into which Kafka's format command puts
// the first records of the cluster. It has the form of a snapshot. From Kafka 4.4 on
// they are in the snapshot 0-0 instead (KIP-1170); Kafka still reads this file.
const bootstrapFile = "bootstrap.checkpoint"

// ReadBootstrap reads the first records of a cluster whose folder Kafka
// formatted: metadata.version, other features, SCRAM credentials. Before the
// first start they are not in the metadata log. A log dir that Kafka did not
// format has none. A damaged file is a *CorruptError.
func ReadBootstrap(fsys vfs.FS, dir string, codecs *record.Codecs) ([]metadata.Message, error) {
	s, err := readBootstrapFile(fsys, filepath.Join(dir, bootstrapFile), codecs)
	if errors.Is(err, fs.ErrNotExist) {
		if started, err := hasLaterSnapshot(fsys, dir); started || err != nil {
			return nil, err
		}
		s, err = readBootstrapFile(fsys, firstSnapshot(dir), codecs)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return s.bootstrap, nil
}

// hasLaterSnapshot tells whether a start may do without the snapshot 0-0, which may then be damaged.
func hasLaterSnapshot(fsys vfs.FS, dir string) (bool, error) {
	ids, _, err := listSnapshots(fsys, filepath.Join(dir, TopicPartition))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(ids) > 0 && ids[len(ids)-1].EndOffset > 0, err
}

func firstSnapshot(dir string) string { return SnapshotID{}.file(filepath.Join(dir, TopicPartition)) }

func readBootstrapFile(fsys vfs.FS, file string, codecs *record.Codecs) (*snapshot, error) {
	data, err := vfs.ReadFile(fsys, file)
	if err != nil {
		return nil, err
	}
	s, pos, err := parseSnapshot(SnapshotID{}, data, codecs)
	if err != nil {
		return nil, &CorruptError{File: file, Offset: -1, Pos: int64(pos), Reason: err.Error()}
	}
	return s, nil
}

// HasOnlyBootstrap tells whether Kafka 4.4 has formatted a log dir without voters, and no node has
// run on it. Its snapshot then says nothing about the quorum.
func HasOnlyBootstrap(fsys vfs.FS, dir string, codecs *record.Codecs) bool {
	if entries, _ := fsys.ReadDir(filepath.Join(dir, TopicPartition)); len(entries) != 1 {
		return false
	}
	s, err := readBootstrapFile(fsys, firstSnapshot(dir), codecs) // Open reports an error
	return err == nil && s.voters == nil && len(s.bootstrap) > 0
}

// MoveBootstrap gives a log dir that HasOnlyBootstrap the form of earlier releases of Kafka. It is
// then not Formatted, and finds or founds its quorum. The caller holds the lock of dir.
func MoveBootstrap(fsys vfs.FS, dir string, codecs *record.Codecs) error {
	if !HasOnlyBootstrap(fsys, dir, codecs) {
		return nil
	}
	data, err := vfs.ReadFile(fsys, firstSnapshot(dir))
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(fsys, filepath.Join(dir, bootstrapFile), data, 0o600); err != nil {
		return err
	}
	if err := fsys.Remove(firstSnapshot(dir)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Join(dir, TopicPartition))
}

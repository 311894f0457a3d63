package raft

import (
	"errors"
	"io"
	"path/filepath"

	"ottla/internal/vfs"
)

// receive adds the snapshot of another node.
func (s *store) receive(id SnapshotID, content io.ReaderAt, size int64) error {
	if s.has(id) {
		return nil
	}
	if err := s.copyIn(id, content, size); err != nil {
		return err
	}
	return s.learn(id, nil)
}

// copyIn writes the file like writeSnapshot, which may run for the same id. It is
// checked before it gets its final name, so a file with that name is complete.
func (s *store) copyIn(id SnapshotID, content io.ReaderAt, size int64) error {
	temp := filepath.Join(s.folder, id.String()+"-copy"+partialSuffix)
	err := writeFile(s.fs, temp, io.NewSectionReader(content, 0, size))
	if err == nil {
		err = s.check(temp, id)
	}
	if err != nil {
		_ = s.fs.Remove(temp) // best effort: the first error is reported
		return err
	}
	return publishSnapshot(s.fs, s.folder, temp, id)
}

func (s *store) check(file string, id SnapshotID) error {
	data, err := vfs.ReadFile(s.fs, file)
	if err != nil {
		return err
	}
	snap, pos, err := parseSnapshot(id, data, s.codecs)
	if err == nil && s.brokerOnly {
		return nil
	}
	if err == nil && snap.voters == nil {
		err = errors.New("the voters are missing")
	}
	if err == nil && !snap.anchored && id.EndOffset > 0 {
		err = errors.New("it was written by Kafka and lacks raft's index")
	}
	if err != nil {
		return &CorruptError{File: file, Offset: -1, Pos: int64(pos), Reason: err.Error()}
	}
	return nil
}

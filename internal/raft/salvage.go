package raft

import (
	"cmp"
	"errors"
	"math"
	"path/filepath"

	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
)

// salvageFolder is readFolder for a folder that Open refuses as corrupt. It applies the newest intact
// snapshot, and the log from there to its first damage. Only a recovery may use the result, because
// it skips all epochs and producer ids that the lost part can have used.
func salvageFolder(o *Options) (l *loading, img *metadata.Image, err error) {
	s := &store{fs: o.FS, folder: filepath.Join(o.Dir, TopicPartition), codecs: o.Codecs}
	l = &loading{store: s, options: o, self: ReplicaKey{o.NodeID, o.DirectoryID}}
	l.had = readOwnProgress(o.FS, o.Dir, l.self)
	l.vote = &quorumState{epoch: l.had.Epoch}
	if l.ids, _, err = listSnapshots(l.fs, l.folder); err != nil {
		return nil, nil, err
	}
	if err := l.readLog(math.MaxInt32); err != nil && !isCorrupt(err) {
		return nil, nil, err
	}
	snap, _, err := l.newestIntact()
	if err != nil {
		return nil, nil, err
	}
	l.snapshot = cmp.Or(snap, &snapshot{})
	l.snapshot.voters = cmp.Or(l.snapshot.voters, newVoters(o))
	at, found := l.scan.index.find(l.snapshot.id.EndOffset)
	l.reset = !found || at.index > 0 && at.term != l.snapshot.id.Epoch
	img, err = l.fold()
	return l, img, err
}

func isCorrupt(err error) bool { return errors.As(err, new(*CorruptError)) }

// keepOnly removes all files of a folder but one snapshot and the mark of the inventory.
func (s *Survivor) keepOnly(folder string, id SnapshotID) error {
	entries, err := s.o.FS.ReadDir(folder)
	for _, e := range entries {
		if file := filepath.Join(folder, e.Name()); file != id.file(folder) && logfile.InventoryMarkID(e.Name()) == 0 {
			err = cmp.Or(err, s.o.FS.Remove(file))
		}
	}
	return cmp.Or(err, s.o.FS.SyncDir(folder))
}

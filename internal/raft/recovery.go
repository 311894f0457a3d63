package raft

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math"
	"os"
	"path/filepath"

	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

// RecoveryHint is the remedy for a quorum without a majority, for messages.
const RecoveryHint = "if most voters are lost for good, stop this node and run 'ottla quorum recover'"

// ErrSuperseded stops a node whose metadata log is of a quorum that a recovery has replaced.
var ErrSuperseded = errors.New("'ottla quorum recover' has replaced the quorum of this node")

// A recovery continues the log far behind all that the lost quorum can have written. So
// the high bits of an offset are the generation of its quorum, and need no record:
//
//	| number of recoveries: 15 | node id of the survivor: 8 | records: 40 |
//
// The node id tells two recoveries of the same quorum apart.
const (
	recordBits   = 40
	survivorBits = 8
)

// EpochGap is what a recovery adds to each epoch. The lost quorum must have made fewer
// changes than this after the end of the survivor's log.
const EpochGap = 1_000_000

type generation int64

func generationOf(offset int64) generation { return generation(offset >> recordBits) }

func (g generation) recoveries() int64 { return int64(g >> survivorBits) }

func (g generation) firstOffset() int64 { return int64(g) << recordBits }

func (g generation) next(survivor int32) generation {
	return generation((g.recoveries()+1)<<survivorBits | int64(uint8(survivor)))
}

// supersedes tells whether a node of generation old must stop when it meets g.
func (g generation) supersedes(old generation) bool {
	return g != old && g.recoveries() >= old.recoveries()
}

// recovered tells whether a recovery has written the snapshot.
func (id SnapshotID) recovered() bool {
	return id.EndOffset > 0 && id.EndOffset == generationOf(id.EndOffset).firstOffset()
}

func (n *Node) generation() generation { return generationOf(n.store.newestSnapshot().id.EndOffset) }

// checkGeneration compares this node's log with that of a controller of its cluster.
func (n *Node) checkGeneration(other generation) error {
	if n.store.private.Load() && n.store.end().offset == 0 {
		return nil // it has no log yet
	}
	if other.supersedes(n.generation()) {
		return ErrSuperseded
	}
	return nil
}

// Survivor is the metadata log of a stopped node, from which a new quorum can be made.
type Survivor struct {
	// Image is the metadata after the last record, committed or not.
	Image  *metadata.Image
	Voters []metadata.Voter
	// Epoch is the last epoch that the node knows. Timestamp is that of the last record, in ms.
	Epoch     int32
	Timestamp int64
	// Damage is set if Image has only the part of the log before it.
	Damage *CorruptError

	o Options
	// intact is false also if the folder has only damage that a snapshot covers.
	intact bool
}

// ReadSurvivor reads the log of o.Dir, whose lock the caller holds. It changes nothing.
func ReadSurvivor(o Options) (*Survivor, error) {
	o.Observe, o.inspect, o.Log = true, true, slog.New(slog.DiscardHandler)
	l, img, err := readFolder(&o)
	if errors.Is(err, ErrNotVoter) { // a broker that has followed static voters
		o.BrokerOnly = true
		l, img, err = readFolder(&o)
	}
	var damage *CorruptError
	if errors.As(err, &damage) {
		l, img, err = salvageFolder(&o)
	}
	if err != nil {
		return nil, err
	}
	s := &Survivor{
		Image: img, Voters: l.lastVoters().Voters, Epoch: max(l.vote.epoch, img.Epoch),
		Timestamp: max(l.scan.timestamp, l.snapshot.timestamp), Damage: damage, o: o, intact: damage == nil && l.covered == nil,
	}
	switch {
	case img.MetadataVersion() == 0 && damage != nil:
		return nil, fmt.Errorf("%w, and no metadata before it is intact: recover from another node, or take %s from a backup and delete %s beside it", damage, l.folder, ProgressFile)
	case img.MetadataVersion() == 0:
		return nil, fmt.Errorf("%s has no metadata yet: recover from another node", l.folder)
	case s.Epoch > math.MaxInt32-2*EpochGap:
		return nil, fmt.Errorf("the epoch %d of %s is too high for another recovery", s.Epoch, l.folder)
	}
	return s, nil
}

// Recover makes the node the only voter of a quorum whose state is records. It first copies
// the log's folder to backup. Then one snapshot of the next generation changes everything,
// so a crash leaves the old quorum or the new one. The next Open drops the old log.
func (s *Survivor) Recover(backup string, records iter.Seq[metadata.Message]) error {
	folder := filepath.Join(s.o.Dir, TopicPartition)
	if err := copyFolder(s.o.FS, folder, backup); err != nil {
		return fmt.Errorf("copy %s to %s: %w", folder, backup, err)
	}
	offset, now := generationOf(s.Image.Offset+1).next(s.o.NodeID).firstOffset(), s.o.Now().UnixMilli()
	m := snapshotMeta{id: SnapshotID{offset, s.Epoch + EpochGap}, index: uint64(offset), timestamp: now, voters: newVoters(&s.o)}
	if err := writeSnapshot(s.o.FS, folder, m, now, records); err != nil || s.intact {
		return err
	}
	return s.keepOnly(folder, m.id) // Open would refuse the damaged files before it drops them
}

// WriteRestored gives a log dir the metadata log of a new quorum with one voter, whose state is
// records. Like that of a recovery, its snapshot needs no log before it.
func WriteRestored(fsys vfs.FS, dir string, voter ReplicaKey, nowMs int64, records iter.Seq[metadata.Message]) error {
	folder, offset := filepath.Join(dir, TopicPartition), generation(0).next(voter.NodeID).firstOffset()
	if err := errors.Join(fsys.MkdirAll(folder, 0o700), fsys.SyncDir(dir)); err != nil {
		return err
	}
	voters := &metadata.VotersRecord{Voters: []metadata.Voter{newVoter(voter, nil)}}
	return writeSnapshot(fsys, folder, snapshotMeta{id: SnapshotID{offset, 1}, index: uint64(offset), timestamp: nowMs, voters: voters}, nowMs, records)
}

// copyFolder makes a durable copy of the files of a folder.
func copyFolder(fsys vfs.FS, from, to string) error {
	entries, err := fsys.ReadDir(from)
	if err != nil {
		return err
	}
	if err := fsys.MkdirAll(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if err := copyFile(fsys, filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(to), fsys.SyncDir(filepath.Dir(to)))
}

func copyFile(fsys vfs.FS, from, to string) error {
	r, err := openBatches(fsys, from)
	if err != nil {
		return err
	}
	defer r.close()
	return writeFile(fsys, to, io.NewSectionReader(r.file, 0, r.size))
}

// writeFile writes, syncs and verifies a file. It does not sync the name.
func writeFile(fsys vfs.FS, name string, content io.Reader) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	var sum vfs.Checksum
	if _, err = io.Copy(io.NewOffsetWriter(f, 0), io.TeeReader(content, &sum)); err == nil {
		err = sum.SyncAndVerify(f)
	}
	return errors.Join(err, f.Close())
}

package raft

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// quorumStateFile is the name of Kafka's file with term and vote.
const quorumStateFile = "quorum-state"

// noLeader is the leader of a quorum-state that names none.
const noLeader = -1

// quorumState is the file quorum-state: the term and the vote, which must be
// durable together before any message reveals them (M2). It is Kafka's file.
// Its leader is written only for Kafka: Ottla finds it again after a restart.
type quorumState struct {
	fs   vfs.FS
	file string
	// found is true if the file existed when it was opened.
	found bool
	epoch int32
	vote  ReplicaKey
	voted bool
	// leader is that of the file; self is this node.
	leader, self int32
	// static is true if the voters are in the configuration (kraft.version 0),
	// not in the log. The file then has data version 0, like Kafka's.
	static bool
	// listed are the node ids of the voters in a file of data version 0.
	listed []int32
	// adopted makes each write add Ottla's mark, see adoptedFile. marked tells that the file had it.
	adopted, marked bool
	// durable is epoch, for other goroutines.
	durable atomic.Int32
}

// openQuorumState reads the file. A missing file means epoch 0 without a vote.
func openQuorumState(fsys vfs.FS, folder string) (*quorumState, error) {
	s := &quorumState{fs: fsys, file: filepath.Join(folder, quorumStateFile), leader: noLeader}
	content, err := vfs.ReadFile(fsys, s.file)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	_, damage := logfile.CheckJSON(content)
	q, err := metadata.ParseQuorumState(content)
	if err = cmp.Or(err, damage); err != nil {
		return nil, &CorruptError{File: s.file, Offset: -1, Reason: err.Error()}
	}
	if _, err = fsys.Stat(filepath.Join(folder, adoptedFile)); vfs.IgnoreNotExist(err) != nil {
		return nil, err
	}
	s.found, s.adopted, s.marked = true, err == nil, q.Ottla
	s.epoch, s.leader = q.LeaderEpoch, q.LeaderID
	s.durable.Store(s.epoch)
	s.static, s.listed = q.Version == 0, q.Voters
	if q.VotedID >= 0 {
		s.voted = true
		s.vote = ReplicaKey{q.VotedID, q.VotedDirectoryID}
	}
	return s, nil
}

// save makes epoch and vote durable if one of them changed (a nil vote is
// none). The epoch never decreases, and within an epoch a vote never changes
// (M2): such a request is an error and writes nothing.
func (s *quorumState) save(epoch int32, vote *ReplicaKey) error {
	next := ReplicaKey{}
	if vote != nil {
		next = *vote
	}
	voted := vote != nil
	if s.epoch == epoch && s.voted == voted && s.vote == next {
		return nil
	}
	if epoch < s.epoch || epoch == s.epoch && s.voted {
		return fmt.Errorf("raft: %s: epoch %d with the vote %v (%t) may not follow epoch %d with %v (%t)",
			s.file, epoch, next, voted, s.epoch, s.vote, s.voted)
	}
	return s.write(epoch, noLeader, next, voted)
}

func (s *quorumState) votedFor(node int32) bool { return s.voted && s.vote.NodeID == node }

// saveLeadership stores this node as the leader before the log gets a batch that says so.
// Kafka would otherwise take it for a candidate, win the same epoch again, and fail.
func (s *quorumState) saveLeadership(batch record.Batch) error {
	if !batch.IsControl() || batch.LeaderEpoch() != s.epoch || !s.votedFor(s.self) || s.leader == s.self {
		return nil
	}
	return controlRecords(batch, func(t record.ControlType, value []byte) error {
		if t != record.ControlLeaderChange {
			return nil
		}
		var change metadata.LeaderChangeMessage
		if err := change.Parse(value, 0); err != nil || change.LeaderID != s.self {
			return err
		}
		return s.write(s.epoch, s.self, s.vote, true)
	})
}

func (s *quorumState) write(epoch, leader int32, next ReplicaKey, voted bool) error {
	q := metadata.QuorumState{LeaderID: leader, LeaderEpoch: epoch, VotedID: -1, Version: 1, Ottla: s.adopted}
	if s.static {
		q.Version, q.Voters = 0, s.listed
	}
	if voted {
		q.VotedID, q.VotedDirectoryID = next.NodeID, next.DirectoryID
	}
	if err := vfs.WriteFileAtomic(s.fs, s.file, logfile.WithJSONChecksum(q.Append(nil)), 0o644); err != nil {
		return noSpace(err)
	}
	s.epoch, s.leader, s.vote, s.voted, s.found = epoch, leader, next, voted, true
	s.durable.Store(epoch)
	return nil
}

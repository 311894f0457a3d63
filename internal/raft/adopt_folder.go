package raft

import (
	"cmp"
	"path/filepath"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

// adoptedFile is an empty file in the folder of the log. Where it exists Ottla marks each
// quorum-state as its own, so one without the mark shows that Kafka ran since.
const adoptedFile = ".ottla_adopted"

// alone tells whether no other node has voted since the snapshot. Any indexes are then valid.
func (l *loading) alone() bool {
	return soleVoter(l.snapshot.voters, l.self) && soleVoter(l.lastVoters(), l.self)
}

// unadopted tells whether the snapshot lacks what several voters must agree on.
func (l *loading) unadopted() bool {
	return !l.alone() && (l.implied || !l.snapshot.anchored && l.snapshot.id.EndOffset > 0)
}

// kafkaVoters returns the voters of a snapshot of Kafka that has none: the first ones of
// the log, else those of quorum-state, which has no directory ids.
func (l *loading) kafkaVoters() *metadata.VotersRecord {
	if l.scan.firstVoters != nil {
		return l.scan.firstVoters
	}
	voters := newVoters(l.options).Voters
	for _, id := range l.vote.listed {
		if id != l.self.NodeID {
			voters = append(voters, metadata.Voter{VoterID: id})
		}
	}
	return newVoters(&Options{InitialVoters: voters})
}

func (l *loading) report() *logReport {
	r := &logReport{Snapshot: l.snapshot.id, End: l.snapshot.id, Voters: l.lastVoters().Voters}
	if !l.reset {
		r.End = SnapshotID{l.scan.end(), l.scan.index.lastTerm()}
	}
	if l.listed != nil { // Kafka may have got other static voters since the snapshot
		r.Voters = nil
		for _, id := range l.listed {
			r.Voters = append(r.Voters, metadata.Voter{VoterID: id})
		}
	}
	return r
}

// tagSnapshot writes the newest snapshot again, with its index. voters are for a static quorum.
func (l *loading) tagSnapshot(index uint64, voters []metadata.Voter) error {
	m := l.snapshot.snapshotMeta
	if m.index = index; m.static {
		m.voters = cmp.Or(l.scan.firstVoters, newVoters(&Options{InitialVoters: voters}))
	}
	return writeSnapshot(l.fs, l.folder, m, l.options.Now().UnixMilli(), slices.Values(l.snapshot.records))
}

// adopt makes the folder begin at the snapshot that write stores. Until the last step the
// next start adopts it again.
//
//  1. Create adoptedFile, and write the snapshot.
//  2. Remove the older snapshots. The entries before the new one are then never sent: a
//     voter that was absent under Kafka may have other indexes for them.
//  3. Enter the next epoch, because Kafka forgets its vote when it learns the leader.
func (l *loading) adopt(id SnapshotID, write func() error) error {
	if err := vfs.WriteFileAtomic(l.fs, filepath.Join(l.folder, adoptedFile), nil, 0o644); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	for _, old := range l.ids {
		if old.compare(id) >= 0 {
			break
		}
		if err := l.fs.Remove(old.file(l.folder)); err != nil {
			return err
		}
	}
	if err := l.fs.SyncDir(l.folder); err != nil {
		return err
	}
	l.vote.adopted = true
	return l.vote.save(max(l.vote.epoch+1, id.Epoch), nil)
}

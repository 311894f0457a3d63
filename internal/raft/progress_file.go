package raft

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// ProgressFile is in the metadata log dir, and so outside the folder that it describes. It is
// JSON: a notedVoter with a checksum for each node id, including this controller's own.
const ProgressFile = logfile.VotersFile

type notedVoter struct {
	Directory string `json:"directory"`
	progress
}

// progressEntry is a notedVoter in ProgressFile.
type progressEntry struct {
	// Node repeats the key of the entry, which the checksum does not cover.
	Node int32 `json:"node"`
	notedVoter
	// Own is set in this node's entry. Its progress is zero, because that counts in indexes.
	Own ownProgress `json:"own,omitzero"`
}

// ownProgress is what the folder of this controller has had on its disk. The folder alone cannot tell
// a damaged or missing end from a write that a power loss has torn.
//
// It is saved in the background, so it may be up to holdTime behind after a crash. It stays true while
// Kafka or an earlier release runs on the folder: it has offsets instead of indexes, and never decreases.
type ownProgress struct {
	Epoch int32 `json:"leaderEpoch"`
	// End is the offset after the last batch of Epoch, or 0. Only the leader of a later epoch may remove that batch.
	End int64 `json:"end"`
	// Committed is the offset after a committed batch, which no leader removes.
	Committed int64 `json:"committed"`
}

func (n *Node) ownProgress() ownProgress {
	end := n.store.end()
	p := ownProgress{Epoch: n.store.vote.durable.Load(), Committed: n.view.Load().applied.offset}
	if end.term == p.Epoch {
		p.End = end.offset
	}
	return p
}

// readProgress returns the entries of ProgressFile that match their checksum. Any other could make a
// healthy voter give up its folder. The error is a *CorruptError if there are damaged ones.
func readProgress(fsys vfs.FS, dir string) (map[int32]progressEntry, error) {
	file := filepath.Join(dir, ProgressFile)
	content, err := vfs.ReadFile(fsys, file)
	if err != nil {
		return nil, vfs.IgnoreNotExist(err)
	}
	var objects map[int32]json.RawMessage
	damage, entries := json.Unmarshal(content, &objects), map[int32]progressEntry{}
	for _, id := range slices.Sorted(maps.Keys(objects)) {
		var e progressEntry
		verified, err := logfile.CheckJSON(objects[id])
		if damage = cmp.Or(damage, err); verified && json.Unmarshal(objects[id], &e) == nil {
			entries[e.Node] = e
		}
	}
	if damage != nil {
		return entries, &CorruptError{File: file, Offset: -1, Reason: damage.Error()}
	}
	return entries, nil
}

// readOwnProgress returns zero if nothing is known of a voter with this directory id.
func readOwnProgress(fsys vfs.FS, dir string, self ReplicaKey) ownProgress {
	entries, _ := readProgress(fsys, dir) // LoadProgress reports the error
	if e := entries[self.NodeID]; e.Directory == metadata.FormatUUID(self.DirectoryID) {
		return e.Own
	}
	return ownProgress{}
}

// checkEmpty is for a folder that is missing or has no files.
func (had ownProgress) checkEmpty(folder string) error {
	if had.Committed == 0 {
		return nil
	}
	return &CorruptError{File: folder, Offset: -1, Reason: fmt.Sprintf("it is missing or empty, but by %s the log had reached offset %d", ProgressFile, had.Committed)}
}

// checkOwnProgress compares the folder with what it has had.
func (l *loading) checkOwnProgress() error {
	had, epoch, end := l.had, max(l.vote.epoch, l.snapshot.id.Epoch), l.snapshot.id.EndOffset
	if !l.reset {
		end = l.scan.end()
	}
	needed := had.Committed
	if epoch == had.Epoch {
		needed = max(needed, had.End)
	}
	switch {
	case end < needed:
		damage := cmp.Or(l.scan.torn, &CorruptError{File: l.folder, Offset: end, Reason: "the log ends there"})
		damage.Reason += fmt.Sprintf("; by %s the log had reached offset %d", ProgressFile, needed)
		return damage
	case epoch < had.Epoch:
		return &CorruptError{File: l.vote.file, Offset: -1,
			Reason: fmt.Sprintf("it says epoch %d (0 when it is missing), but by %s the node had reached epoch %d: a vote may be lost", l.vote.epoch, ProgressFile, had.Epoch)}
	}
	return nil
}

// LoadProgress reads what earlier processes have seen of the other voters. Call it before the
// controller listener serves. After an error the intact entries count, and the next save replaces the file.
func (t *Transport) LoadProgress(fsys vfs.FS, dir string) error {
	entries, err := readProgress(fsys, dir)
	for id, e := range entries {
		if id != t.o.NodeID {
			t.seen.voters[id] = e.notedVoter
		}
	}
	return err
}

// saveProgress writes ProgressFile at the start and after a change, at most once in holdTime, and a last time
// when ctx is done.
func (t *Transport) saveProgress(ctx context.Context, n *Node) {
	var saved []byte
	for {
		last := ctx.Err() != nil
		if content := t.encodeProgress(n); !bytes.Equal(content, saved) {
			if err := vfs.WriteFileAtomic(n.store.fs, filepath.Join(filepath.Dir(n.store.folder), ProgressFile), content, 0o644); err != nil {
				t.o.Log.Warn("the progress of the voters cannot be saved", "error", err)
			} else {
				saved = content
			}
		}
		if last {
			return
		}
		xsync.Sleep(ctx, holdTime)
		select {
		case <-t.seen.changed:
		case <-n.progressed:
		case <-ctx.Done():
		}
	}
}

func (t *Transport) encodeProgress(n *Node) []byte {
	objects := map[int32]json.RawMessage{}
	add := func(e progressEntry) {
		object, _ := json.Marshal(e) // its types cannot fail
		objects[e.Node] = logfile.WithJSONChecksum(object)
	}
	t.seen.mu.Lock()
	defer t.seen.mu.Unlock()
	for id, v := range t.seen.voters {
		add(progressEntry{Node: id, notedVoter: v})
	}
	if !n.store.brokerOnly { // a broker fetches what its log lacks
		add(progressEntry{t.o.NodeID, notedVoter{Directory: metadata.FormatUUID(n.directory)}, n.ownProgress()})
	}
	content, _ := json.Marshal(objects)
	return content
}

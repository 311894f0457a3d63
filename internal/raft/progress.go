package raft

import (
	"errors"
	"fmt"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// ErrOutdated stops a voter whose folder is an older copy. It has forgotten votes or
// acknowledgements, so its directory id must never vote again (M2).
var ErrOutdated = errors.New("the metadata folder is older than what this node has acknowledged")

// progress is what a voter has shown to be on its disk. It never decreases, unless the
// folder is replaced by an older copy. The folder cannot tell that, but other voters can:
//
//  1. Each voter notes the progress of the others, from their acknowledgements and
//     handshakes, and keeps it in ProgressFile.
//  2. Each side of a handshake says what it has noted of the other. So a voter
//     compares that with its disk before it takes any message of that peer.
//  3. A start asks all controllers that answer, before the node may vote.
//
// Rejected: recognizing a copy by its inodes. A volume snapshot keeps them, and a
// harmless move to a new disk does not.
type progress struct {
	Epoch int32 `json:"epoch,omitempty"`
	// Acked is the last index that it acknowledged in Epoch. A later leader may replace it.
	Acked uint64 `json:"acked,omitempty"`
	// Applied is a committed index, which no leader replaces.
	Applied uint64 `json:"applied,omitempty"`
	// OtherDisk says that Applied was seen of this node with another directory id. That
	// concerns only a voter: the log of a later voter is longer than that of the one it replaced.
	OtherDisk bool `json:"otherDisk,omitempty"`
}

func (p progress) merge(q progress) progress {
	if q.Epoch > p.Epoch || q.Epoch == p.Epoch && q.Acked > p.Acked {
		p.Epoch, p.Acked = q.Epoch, q.Acked
	}
	p.Applied = max(p.Applied, q.Applied)
	return p
}

// progress returns what this node shows in a handshake.
func (n *Node) progress() progress {
	return progress{Epoch: n.store.vote.durable.Load(), Applied: n.view.Load().applied.index}
}

// checkProgress compares the disk with what another voter has seen of this one.
func (n *Node) checkProgress(by int32, seen progress) error {
	if seen.OtherDisk && !n.view.Load().votes(n.core.self) {
		return nil
	}
	last := n.store.end().index
	epoch := n.store.vote.durable.Load() // second: it is saved before a truncation
	if epoch < seen.Epoch || last < seen.Applied || epoch == seen.Epoch && last < seen.Acked {
		return fmt.Errorf("%w: it has epoch %d and %d entries, but node %d has seen it with epoch %d and %d entries",
			ErrOutdated, epoch, last, by, seen.Epoch, max(seen.Acked, seen.Applied))
	}
	return nil
}

// progressTable is the progress of the other voters.
type progressTable struct {
	changed chan struct{} // one token

	mu     sync.Mutex
	voters map[int32]notedVoter
}

// of returns zero for a voter that is not known.
func (t *progressTable) of(key ReplicaKey) progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	v, known := t.voters[key.NodeID]
	if v.Directory == metadata.FormatUUID(key.DirectoryID) {
		return v.progress
	}
	return progress{Applied: v.Applied, OtherDisk: known}
}

func (t *progressTable) note(key ReplicaKey, p progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, next := t.voters[key.NodeID], notedVoter{metadata.FormatUUID(key.DirectoryID), p}
	if old.Directory == next.Directory {
		next.progress = old.merge(p)
	} else if len(t.voters) >= maxPeers {
		clear(t.voters) // the present voters are back within holdTime
	}
	if next != old {
		t.voters[key.NodeID] = next
		xsync.Signal(t.changed)
	}
}

// noteMessage takes the messages that raft sends only after an fsync.
func (t *progressTable) noteMessage(from ReplicaKey, m *Message) {
	if kind := m.GetType(); !m.GetReject() && (kind == raftpb.MsgAppResp || kind == raftpb.MsgVoteResp) {
		t.note(from, progress{Epoch: int32(m.GetTerm()), Acked: m.GetIndex()})
	}
}

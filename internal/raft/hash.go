package raft

import (
	"context"
	"hash/fnv"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// stateHash is the hash of the owner's state after an offset.
type stateHash struct {
	Offset int64  `json:"offset"`
	Sum    uint64 `json:"sum"`
}

// hashes checks that the same log gives the same state on every voter (M5).
//
//  1. Each voter hashes the records of its state at the same offsets: after each
//     LeaderChange, and after the batch that passes a multiple of hashInterval.
//     This runs in the background, on the newest such state, once no newer one has
//     come for hashDelay. So a change of many partitions is hashed once, afterwards.
//  2. The answer to a handshake has the newest hash. The receiver compares it with
//     its own hash of that offset.
//
// A difference is logged and counted. No node stops, because two voters cannot
// know which of them is right.
type hashes struct {
	due        chan hashJob // the newest job
	mismatches atomic.Int64

	mu   sync.Mutex
	kept []stateHash // oldest first
}

type hashJob struct {
	offset  int64
	records iter.Seq[metadata.Message]
}

const (
	hashInterval = 1 << 14 // offsets
	hashDelay    = 2 * time.Second
	keptHashes   = 8
)

// applied is called by the applier after each batch.
func (h *hashes) applied(c *Committed, source func() iter.Seq[metadata.Message]) {
	if c.LeaderChange == nil && c.BaseOffset/hashInterval == (c.LastOffset+1)/hashInterval {
		return
	}
	select {
	case <-h.due:
	default:
	}
	h.due <- hashJob{c.LastOffset, source()}
}

func (h *hashes) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case job := <-h.due:
			if !xsync.Sleep(ctx, hashDelay) || len(h.due) > 0 {
				continue
			}
			sum := fnv.New64a()
			var value []byte
			for m := range job.records {
				if p, ok := m.(*metadata.PartitionRecord); ok { // a voter of 0.8.0 does not keep these fields
					p.LastISR, p.Quorum = nil, 0
				}
				value = metadata.AppendValueAt(value[:0], m, metadata.MaxLevel)
				_, _ = sum.Write(value) // a hash never fails
			}
			h.mu.Lock()
			h.kept = append(h.kept[max(0, len(h.kept)+1-keptHashes):], stateHash{job.offset, sum.Sum64()})
			h.mu.Unlock()
		}
	}
}

// newest returns nil if there is no hash yet.
func (h *hashes) newest() *stateHash {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.kept) == 0 {
		return nil
	}
	return new(h.kept[len(h.kept)-1])
}

// differs tells whether this node has another hash for the same offset.
func (h *hashes) differs(other *stateHash) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	differs := other != nil && slices.ContainsFunc(h.kept, func(own stateHash) bool { return own.Offset == other.Offset && own.Sum != other.Sum })
	if differs {
		h.mismatches.Add(1)
	}
	return differs
}

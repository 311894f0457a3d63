package history

import "slices"

// Rewind notes that the cluster was restored to these ends of its partitions. Later records are
// gone, and any transaction may have been undecided.
func (h *History) Rewind(ends map[Partition]int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acks = slices.DeleteFunc(h.acks, func(r Record) bool { return r.Offset >= ends[r.Partition] })
	for _, s := range h.sends {
		if s.Txn != nil && s.Txn.state == Committed {
			s.Txn.state = Committing
		}
	}
	// What a group has read says where it may go on.
	h.reads = slices.DeleteFunc(h.reads, func(r read) bool { return !r.by.Group })
	h.formerReads, h.ends, h.toStabilize = len(h.reads), nil, nil
}

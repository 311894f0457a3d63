package delay

import (
	"slices"

	"ottla/internal/replica"
)

// keptShare is the part of its log with which a partition counts at least.
// One pending record keeps all later ones on disk, and without this no quota would bound them.
const keptShare = 10

// Usage is service.WriteCheck.DelayedBytes: the size of the pending records, and of those that the leader has not read yet.
func (s *Service) Usage(p *replica.Partition) int64 {
	kept := p.SizeFrom(0)
	l := s.leaderOf(p)
	if l == nil { // the topic is mirrored, or being restored
		return kept
	}
	l.mu.Lock()
	pending, seen := l.status.pendingBytes, l.status.seen
	l.mu.Unlock()
	return max(pending+p.SizeFrom(seen), kept/keptShare)
}

// leaderOf returns the newest leader of a partition, or nil.
func (s *Service) leaderOf(p *replica.Partition) *leader {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range slices.Backward(s.leaders) {
		if l.partition == p {
			return l
		}
	}
	return nil
}

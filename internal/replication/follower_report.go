package replication

import "ottla/internal/protocol"

// ReadsAhead tells whether the follower sends reports. Its connection must then be read during Wait.
func (s *FollowerSession) ReadsAhead() bool { return s.readsAhead }

// Report counts an offset that the follower has flushed or received since its last request. The goroutine that calls
// Fetch must call it, in the order of the connection. It may run beside Wait, Push, Release and Resume.
//
// A report counts only in the leader epoch of that request, and only up to its position, because the
// records above were not checked for divergence (R7). The next request meets any error again.
func (s *FollowerSession) Report(r protocol.Flushed) {
	s.reporting.Lock()
	f := s.index[key{r.Topic, r.Partition}]
	counts := f != nil && f.checked && r.LeaderEpoch == f.at.LeaderEpoch && f.stored < r.Offset && r.Offset <= f.at.Offset
	s.reporting.Unlock()
	if !counts {
		return
	}
	if f.received = max(f.received, r.Offset); !r.Receipt {
		f.stored = r.Offset
	}
	_ = s.countStored(f)
}

// countStored tells the partition how far the follower has stored it.
func (s *FollowerSession) countStored(f *Followed) error {
	s.reporting.Lock()
	at := f.at
	s.reporting.Unlock()
	at.Offset, at.Received = f.stored, f.received
	return f.partition.ReplicaFetched(s.from, at)
}

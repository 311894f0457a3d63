package replication

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// Waits is what the last check has found this broker waiting for.
type Waits struct {
	// Write is the longest time for which a write to a log has made no progress.
	Write time.Duration
	// Stall is like Write, but leaves out the time in which the disk got other work done.
	Stall     time.Duration
	Followers []protocol.FollowerWait
}

// Waits returns the result of the last check. Any goroutine may call it. The caller must not change the
// result.
func (s *Service) Waits() Waits {
	if w := s.waits.Load(); w != nil {
		return *w
	}
	return Waits{}
}

// senderBytes is the number of bytes from which a leader counts as sending. The empty responses between
// two heartbeats are smaller.
const senderBytes = 32 << 10

// TakeSenders returns the leaders from which many bytes have arrived since the last call. That shows
// progress which the leader cannot see: it learns of progress only from the next request, and on a
// saturated link a response takes seconds. If diskWorks is true, a leader also counts while its fetcher
// is busy with something other than the network, or has records that wait for their flush.
func (s *Service) TakeSenders(diskWorks bool) (leaders []int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stalled := map[int32]bool{} // one silent connection excludes a leader, whatever the others receive
	for r, f := range s.fetchers {
		busy := f.received.Unattended.Load() || f.ahead.waits.Load()
		if bytes := f.received.Bytes.Swap(0); bytes >= senderBytes || diskWorks && busy {
			leaders = append(leaders, r.leader)
		} else if bytes == 0 {
			stalled[r.leader] = true
		}
	}
	leaders = slices.DeleteFunc(leaders, func(id int32) bool { return stalled[id] })
	slices.Sort(leaders)
	return slices.Compact(leaders)
}

// silence has the connections of followers that have records to fetch. For each, it has the time of the
// check since which the connection has fetched none. Connections count separately, because a lost
// packet stalls only its own.
//
// Rejected: a time for each partition. Under overload, a partition may wait long for its turn in a
// response.
type silence map[replica.Fetcher]time.Duration

// observe looks at the partitions of one check, and returns the state for the next check and the
// current waits. grace is the time for which a healthy follower may leave records unfetched.
func (before silence) observe(partitions []*replica.Partition, now, grace time.Duration) (next silence, w Waits) {
	if len(partitions) == 0 {
		return nil, w
	}
	next, movers := silence{}, map[int32]bool{}
	note := func(f replica.Fetcher, moved bool) {
		since, known := before[f]
		if moved || !known {
			since = now
		}
		next[f], movers[f.Broker] = max(next[f], since), movers[f.Broker] || moved
	}
	for _, p := range partitions {
		write, stall := p.Progress(now, note)
		w.Write, w.Stall = max(w.Write, write), max(w.Stall, stall)
	}
	waits := map[int32]time.Duration{}
	for f := range next {
		if f.Connection == 0 && movers[f.Broker] { // a partition that was never fetched may belong to any connection of the broker
			next[f] = now
		}
		waits[f.Broker] = max(waits[f.Broker], now-next[f]-grace)
	}
	for _, id := range slices.Sorted(maps.Keys(waits)) {
		w.Followers = append(w.Followers, protocol.FollowerWait{Broker: id, Wait: waits[id]})
	}
	return next, w
}

// fetchGrace returns how long a healthy follower may leave records unfetched. It assumes that followers
// have the settings of this broker.
func (s *Service) fetchGrace() time.Duration {
	c := s.o.Config().Replication
	grace := max(0, c.FetchBackoff-time.Second)
	if c.FetchMinBytes > 1 {
		grace += c.FetchWaitMax
	}
	return grace
}

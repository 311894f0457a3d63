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
	// Stall leaves out the time in which its disk got other work done.
	Write, Stall time.Duration
	Followers    []protocol.FollowerWait
}

// Waits may be called by any goroutine. The caller must not change the result.
func (s *Service) Waits() Waits {
	if w := s.waits.Load(); w != nil {
		return *w
	}
	return Waits{}
}

// senderBytes is more than the empty responses between two heartbeats.
const senderBytes = 32 << 10

// TakeSenders returns the leaders from which many bytes have arrived since the last call.
// A leader sees progress only in the next request, and on a saturated link a response takes seconds.
// While the disk works, a leader also counts if its fetcher does not wait for the network.
func (s *Service) TakeSenders(diskWorks bool) (leaders []int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stalled := map[int32]bool{} // one connection must not speak for another
	for r, f := range s.fetchers {
		if bytes := f.received.Bytes.Swap(0); bytes >= senderBytes || diskWorks && f.received.Unattended.Load() {
			leaders = append(leaders, r.leader)
		} else if bytes == 0 {
			stalled[r.leader] = true
		}
	}
	leaders = slices.DeleteFunc(leaders, func(id int32) bool { return stalled[id] })
	slices.Sort(leaders)
	return slices.Compact(leaders)
}

// silence has, for each connection of a follower with records to fetch, the check since which it has
// taken none. A lost packet stalls only its own connection.
//
// Rejected: a time for each partition. Under overload one may wait long for its turn in a response.
type silence map[replica.Fetcher]time.Duration

// observe takes the partitions of a check, and returns the state for the next one.
// grace is the time for which a healthy follower may leave records unfetched.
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
		if f.Connection == 0 && movers[f.Broker] { // it may be any of them
			next[f] = now
		}
		waits[f.Broker] = max(waits[f.Broker], now-next[f]-grace)
	}
	for _, id := range slices.Sorted(maps.Keys(waits)) {
		w.Followers = append(w.Followers, protocol.FollowerWait{Broker: id, Wait: waits[id]})
	}
	return next, w
}

// fetchGrace assumes that followers have the settings of this broker.
func (s *Service) fetchGrace() time.Duration {
	c := s.o.Config().Replication
	grace := max(0, c.FetchBackoff-time.Second)
	if c.FetchMinBytes > 1 {
		grace += c.FetchWaitMax
	}
	return grace
}

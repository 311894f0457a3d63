package iosched

import "time"

// Kind is the purpose of an I/O.
type Kind uint8

// The kinds. Acknowledgements wait for the first three, so these are only counted.
const (
	Journal     Kind = iota // frames of the journal
	Flush                   // syncs of segments with new records
	Roll                    // syncs of finished segments
	Checkpoint              // writing segments back, indexes and snapshots, making the journal
	Read                    // uncached records for consumers and coordinators
	Replication             // followers that catch up, on both sides; moves between log dirs
	Compaction
	Upload // uncached records for the bucket
	Scrub
	Deletion
	NumKinds
)

var names = [NumKinds]string{"journal", "flush", "roll", "checkpoint", "read", "replication", "compaction", "upload", "scrub", "deletion"}

// String returns the name of the kind in metrics.
func (k Kind) String() string { return names[k] }

// shares divide the window among the kinds that wait. Checkpoints must keep up with producers.
// Somebody waits for reads and replication.
var shares = [NumKinds]int64{Journal: 1, Flush: 1, Roll: 1, Checkpoint: 8, Read: 2, Replication: 2, Compaction: 1, Upload: 1, Scrub: 1, Deletion: 1}

// Counts are the totals of a kind. An operation is one step of work, which the kernel may split.
type Counts struct {
	Operations, Bytes int64
	// Waited is the time that the operations have waited for the Scheduler.
	Waited time.Duration
}

func (c *Counts) add(operations int, bytes int64, waited time.Duration) {
	c.Operations += int64(operations)
	c.Bytes += bytes
	c.Waited += max(waited, 0)
}

// Stats is the state of a Scheduler.
type Stats struct {
	Kinds [NumKinds]Counts
	// Window is the bytes of background I/O that may be in flight. Waiting counts the requests beyond it.
	Window  int64
	Waiting int
	// FlushLatency is the mean of the latest flushes, BaseLatency that without background
	// work. Both are 0 on a disk that has not flushed lately.
	FlushLatency, BaseLatency time.Duration
	// Budget is what the disk is taken to do in a second.
	Budget Limits
}

// Stats returns the current state.
func (s *Scheduler) Stats() Stats {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := Stats{Kinds: s.counts, Window: s.window.limit(now), Waiting: s.waiting, Budget: s.budget.limits()}
	if s.window.active(now) {
		stats.FlushLatency, stats.BaseLatency = s.window.latency, s.window.base
	}
	return stats
}

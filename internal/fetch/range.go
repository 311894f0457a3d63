package fetch

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Range is what is left to read in one partition.
type Range struct {
	TopicID [16]byte
	Next    int64
	Until   int64 // -1: no end
	// Unresolved replaces Next where only the consumer finds the offset, as in a partition that had no leader.
	Unresolved *kgo.Offset
	// Start is where the log began when the range was planned.
	Start int64
	// Epoch is the leader epoch in which Until was listed. If it is set, a loss of records before Until fails the read.
	Epoch *int32
	// Movable means that Until is only the end that a compacted partition had. Compaction may remove a key's record ahead of
	// the reader, in favour of one beyond Until. So after a gap, Until moves to the end that the partition had at that fetch.
	Movable bool
	// CompactionLag is the min.compaction.lag.ms of a movable range; 0 if it is unknown.
	CompactionLag time.Duration
	// Inherited means that another reader has brought a movable range to Next since it was planned. Only that reader
	// knows the gaps and the keys before Next. So the end stays, and Reader.Note is told if keys may be missing.
	Inherited bool

	gaps    gaps
	moves   int
	repeats repeats
	begun   bool // a record or marker was delivered
}

// Resume returns the offset at which a later read misses no record.
func (r *Range) Resume() int64 {
	if r.repeats.first != nil {
		return *r.repeats.first
	}
	return r.Next
}

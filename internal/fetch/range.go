package fetch

import (
	"errors"
	"fmt"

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
	// Inherited means that another reader has brought a movable range to Next, and may have passed a gap. That counts as one.
	Inherited bool

	endAtGap Listed
	moves    int
	begun    bool // a record or marker was delivered
}

// maxMoves limits how often the end of a range moves. Once is usual, because the newest segment is never compacted.
const maxMoves = 10

// ErrOvertaken follows the name of a partition whose end has moved too often.
var ErrOvertaken = errors.New("is compacted faster than it is read, so keys may be missing: raise the topic's min.compaction.lag.ms above the time of the read")

// noteOffset takes the next offset that has a record, and the end of the partition in the same fetch.
func (r *Range) noteOffset(offset int64, end Listed) {
	if r.Inherited || r.Movable && r.Next < min(offset, r.Until) {
		r.endAtGap, r.Inherited = end, false
	}
}

// endsBy tells whether the range has no offset from this one on. It first moves the end, if a gap demands that.
func (r *Range) endsBy(p Partition, offset int64) (bool, error) {
	if r.Until < 0 || offset < r.Until {
		return false, nil
	}
	if r.endAtGap.Offset > r.Until {
		if r.moves++; r.moves > maxMoves {
			return false, fmt.Errorf("the result is incomplete: %s %w", p, ErrOvertaken)
		}
		r.Until, r.Epoch = r.endAtGap.Offset, r.endAtGap.KnownEpoch()
	}
	return offset >= r.Until, nil
}

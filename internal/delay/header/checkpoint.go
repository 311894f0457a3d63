package header

import (
	"errors"
	"fmt"
	"math"
)

// The orders in which records become due. Each is independent of the topic's configs.
const (
	// ByDue has the records with a delay of their own, by the time at which they are due.
	ByDue = iota
	// ByAppend has the records with the topic's default delay, by the time of their append.
	ByAppend
	Orders
)

// Rank is the place of a record in its order.
type Rank struct{ Ms, Offset int64 }

// Less tells whether r comes first.
func (r Rank) Less(other Rank) bool {
	return r.Ms < other.Ms || r.Ms == other.Ms && r.Offset < other.Offset
}

// Checkpoint says that the records below Seen are done, as far as they rank at or below Last of
// their order. The zero Rank is below all records.
type Checkpoint struct {
	// TopicID keeps a producer from copying a checkpoint to another topic.
	TopicID string
	Seen    int64
	Last    [Orders]Rank
}

// Before returns the checkpoint by which an operator skips all records that were due before a time.
func Before(topicID string, ms, defaultDelayMs int64) Checkpoint {
	return Checkpoint{TopicID: topicID, Seen: math.MaxInt64, Last: [Orders]Rank{ByDue: {Ms: ms, Offset: -1}, ByAppend: {Ms: ms - defaultDelayMs, Offset: -1}}}
}

// checkpointLayout begins with its version.
const checkpointLayout = "1 %s %d %d:%d %d:%d"

// String returns the value of the header Done.
func (c Checkpoint) String() string {
	return fmt.Sprintf(checkpointLayout, c.TopicID, c.Seen, c.Last[ByDue].Ms, c.Last[ByDue].Offset, c.Last[ByAppend].Ms, c.Last[ByAppend].Offset)
}

// ErrCheckpoint is the error for a value of Done that this release cannot read.
var ErrCheckpoint = errors.New("it is no checkpoint of this release")

func parseCheckpoint(text string) (*Checkpoint, error) {
	var c Checkpoint
	_, err := fmt.Sscanf(text, checkpointLayout, &c.TopicID, &c.Seen, &c.Last[ByDue].Ms, &c.Last[ByDue].Offset, &c.Last[ByAppend].Ms, &c.Last[ByAppend].Offset)
	if err != nil || c.String() != text {
		return nil, ErrCheckpoint
	}
	return &c, nil
}

package header

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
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
	Seen int64
	Last [Orders]Rank
}

// Covers tells whether a record is done.
func (c Checkpoint) Covers(order int, rank Rank) bool {
	return rank.Offset < c.Seen && !c.Last[order].Less(rank)
}

// TargetID is a further header of a checkpoint, with the id of the topic that got the records.
const TargetID = "target-id"

// checkpointLayout begins with its version.
const checkpointLayout = "1 %d %d:%d %d:%d"

// String returns the value of the header Done.
func (c Checkpoint) String() string {
	return fmt.Sprintf(checkpointLayout, c.Seen, c.Last[ByDue].Ms, c.Last[ByDue].Offset, c.Last[ByAppend].Ms, c.Last[ByAppend].Offset)
}

// ErrCheckpoint is the error for a value of Done that this release cannot read.
var ErrCheckpoint = errors.New("it is not a checkpoint of this release")

func parseCheckpoint(text string) (*Checkpoint, error) {
	var c Checkpoint
	_, err := fmt.Sscanf(text, checkpointLayout, &c.Seen, &c.Last[ByDue].Ms, &c.Last[ByDue].Offset, &c.Last[ByAppend].Ms, &c.Last[ByAppend].Offset)
	if err != nil || c.String() != text {
		return nil, ErrCheckpoint
	}
	return &c, nil
}

// Place names a record of the same partition. TopicID keeps it from being copied to another topic.
type Place struct {
	TopicID string
	Offset  int64
}

// String returns the value of the header Skip.
func (p Place) String() string { return p.TopicID + ":" + strconv.FormatInt(p.Offset, 10) }

func parsePlace(text string) (*Place, error) {
	id, digits, _ := strings.Cut(text, ":")
	offset, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return nil, errors.New("use 'ottla delay skip'")
	}
	return &Place{id, int64(offset)}, nil
}

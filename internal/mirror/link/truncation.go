package link

import (
	"fmt"
	"strings"

	"ottla/internal/acl"
)

// SavedInfix is part of the names of the topics and subjects that have what only one side had.
const SavedInfix = acl.SavedInfix

// SavedName names the topic that gets records of another. Its prefix keeps it from subscriptions such as ^orders.*.
func SavedName(topic, id string) string {
	return fmt.Sprintf("%s%.200s%s%s", acl.SavedPrefix, topic, SavedInfix, id)
}

// IsSaved tells whether a name is such a one. Nothing deletes those unasked.
func IsSaved(name string) bool { return strings.Contains(name, SavedInfix) }

// Truncation says where a topic is to end.
type Truncation struct {
	// Cuts has one entry for each partition.
	Cuts []Cut `json:"cuts"`
	// Compacted topics may have to give up more, because a later value removes an earlier one. The source has those again.
	Compacted bool `json:"compacted,omitempty"`
	// Anew gives up all records.
	Anew bool `json:"anew,omitempty"`

	// The others are for the command that saves the records. SourceID is set if they are copies of that topic's.
	SourceID string `json:"source_id,omitempty"`
	// Delete is set for a topic that is deleted instead, so that the mirror creates it again.
	Delete bool `json:"delete,omitempty"`
	// SaveBefore has the source's log starts, where a new copy would lack the first records here.
	SaveBefore map[int32]int64 `json:"save_before,omitempty"`
}

// Ends returns the offsets at which the logs are cut off.
func (t Truncation) Ends() []int64 {
	ends := make([]int64, len(t.Cuts))
	for i, cut := range t.Cuts {
		switch {
		case t.Anew:
		case t.Compacted:
			ends[i] = cut.Stable()
		default:
			ends[i] = cut.Offset
		}
	}
	return ends
}

// FirstOwn returns the offset of the first record that a client has written after the promotion.
func (c Cut) FirstOwn() int64 { return c.Offset + c.Markers }

// Stable returns the offset below which no transaction was open.
func (c Cut) Stable() int64 {
	stable := c.Offset
	for _, open := range c.Aborted {
		stable = min(stable, open.FirstOffset)
	}
	return stable
}

// Promotion is what a topic was when it was promoted. The zero value stands for now.
type Promotion struct {
	Ms int64 `json:"at_ms"`
	// Configs are those that a mirror follows, as far as they delete or differ from Kafka's defaults.
	Configs map[string]string `json:"configs,omitempty"`
}

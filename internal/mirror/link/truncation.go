package link

import "strings"

// SavedInfix is part of the names of the topics and subjects that have what only one side had.
const SavedInfix = ".unmirrored-"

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

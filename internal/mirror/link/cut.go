package link

import (
	"fmt"
	"math"
	"time"

	"ottla/internal/config"
)

// ConsistentCut is a state of the source in which each transaction is whole or open, and no group
// has passed an input whose output is missing.
type ConsistentCut struct {
	// AtMs is when the mirror asked for it.
	AtMs   int64               `json:"at_ms,omitempty"`
	Topics map[string]CutTopic `json:"topics"`
	Groups Groups              `json:"groups"`
	// Recreated are the topics that the mirror has left out, because its cluster has another topic of their name.
	Recreated []string `json:"recreated,omitempty"`
	// SharesMs is when the mirror had last read all share groups, or 0. Their positions are that old.
	SharesMs int64 `json:"shares_ms,omitempty"`
}

// CutTopic is a part of a ConsistentCut.
type CutTopic struct {
	SourceID string `json:"source_id"`
	// Cuts has one entry for each partition.
	Cuts []Cut `json:"cuts"`
	// ID and SinceMs tell which copy has these records. The mirror sets them.
	ID      string `json:"id,omitempty"`
	SinceMs int64  `json:"since_ms,omitempty"`
}

// CutRequest asks a source for a ConsistentCut. It has the patterns of Settings.
type CutRequest struct {
	Topics    []string `json:"topics,omitempty"`
	Exclude   []string `json:"exclude,omitempty"`
	Groups    []string `json:"groups,omitempty"`
	NoSchemas bool     `json:"no_schemas,omitempty"`
}

// CutResponse has a cut or the reason why there is none.
type CutResponse struct {
	Cut   *ConsistentCut `json:"cut,omitempty"`
	Error string         `json:"error,omitempty"`
}

// Rights tell what the sender of a CutRequest may describe.
type Rights struct{ Topic, Group func(name string) bool }

// Gap says that a partition has got records with a gap from an offset on, some time ago.
type Gap struct {
	From  int64 `json:"from"`
	AgeMs int64 `json:"age_ms"`
}

// CutAge is that of the newest consistent cut in seconds, or +Inf without one.
func (s *Sync) CutAge() float64 {
	if s.CutAt == nil {
		return math.Inf(1)
	}
	return s.CutAgeSeconds
}

// CutText is CutAge in words.
func (s *Sync) CutText() string {
	if s.CutAt == nil {
		return "not here yet"
	}
	return Age(s.CutAgeSeconds) + " old"
}

// Age returns seconds as a text such as "1.5 s" or "1d2h3m".
func Age(seconds float64) string {
	if seconds < 120 {
		return fmt.Sprintf("%.1f s", seconds)
	}
	return config.FormatDuration(time.Duration(seconds) * time.Second)
}

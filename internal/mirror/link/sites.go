package link

import (
	"maps"
	"slices"
)

// Sites is what the coordinator of a mirror has last seen of both clusters. Package advice decides from it.
type Sites struct {
	Here   Site `json:"here"`
	Source Site `json:"source"`
	// AgeSeconds is the time since the coordinator asked. Outdated is set if topics were opened or closed here since then.
	AgeSeconds float64 `json:"age_seconds"`
	Outdated   bool    `json:"outdated,omitempty"`

	Contact Contact `json:"contact"`
	// SilentSeconds is the time since the source last answered, unless it answers now.
	SilentSeconds float64 `json:"silent_seconds,omitempty"`
	// Foreign is set if the source is not Ottla, and so cannot be a standby.
	Foreign bool `json:"foreign,omitempty"`
	// Back is the source's mirror of this cluster, if it has the same name. Both exist only during a reversal.
	Back *Back `json:"mirror_back,omitempty"`
	// Unpaired has the topics that are not the same topic on both sites. It stays while the source is silent.
	Unpaired map[string]Unpaired `json:"unpaired_topics,omitempty"`
	// CutUnusable is why a failover cannot open the newest consistent cut.
	CutUnusable string `json:"cut_unusable,omitempty"`
}

// Sites returns nil unless the coordinator has told them.
func (s *Status) Sites() *Sites {
	if s.Sync == nil {
		return nil
	}
	return s.Sync.Sites
}

// Contact says how the source has answered.
type Contact string

// The values of Contact. A source that Refuses runs, but the login or its certificate is not accepted.
// One that is TooOld runs a release from which nothing is copied.
const (
	Answers      Contact = "answers"
	Silent       Contact = "silent"
	Refuses      Contact = "refuses"
	TooOld       Contact = "too_old"
	OtherCluster Contact = "other_cluster"
)

// Site is one of the two clusters.
type Site struct {
	// Unknown is why the other fields may be incomplete.
	Unknown string `json:"unknown,omitempty"`
	// Producers are topics that have got records in the last 30 seconds, and Consumers are groups with members
	// (see protocol.ActiveTag). Each list has at most MaxLines names.
	Producers []string `json:"producers,omitempty"`
	Consumers []string `json:"consumers,omitempty"`
	// Own counts, by promoted topic, the offsets that only this site has.
	Own map[string]int64 `json:"own_offsets,omitempty"`
	// Written counts the offsets that topics have got since their promotion. In the source, Own also has earlier ones that were not copied.
	Written int64 `json:"written,omitempty"`
	// Saved counts the records of each topic for which IsSaved is true.
	Saved map[string]int64 `json:"saved_topics,omitempty"`
}

// Active tells whether clients use the site now.
func (s *Site) Active() bool { return len(s.Producers)+len(s.Consumers) > 0 }

// Only returns the site with the producers and the records of some topics.
func (s *Site) Only(topics []string) *Site {
	part := *s
	isOther := func(name string) bool { return !slices.Contains(topics, name) }
	part.Own = maps.Clone(s.Own)
	maps.DeleteFunc(part.Own, func(name string, _ int64) bool { return isOther(name) })
	if len(s.Producers) < MaxLines { // a full list may lack them
		part.Producers = slices.DeleteFunc(slices.Clone(s.Producers), isOther)
	}
	return &part
}

// OwnOffsets is the sum of Own.
func (s *Site) OwnOffsets() (sum int64) {
	for _, offsets := range s.Own {
		sum += offsets
	}
	return sum
}

// Back is the mirror in the other direction.
type Back struct {
	// Newer is set if the reversal has created it, and not the mirror here.
	Newer    bool `json:"newer"`
	Promoted bool `json:"promoted"`
}

// Unpaired says why a topic has no counterpart on the other site.
type Unpaired string

// The values of Unpaired.
const (
	NotSelected  Unpaired = "not_selected"
	OnlyInSource Unpaired = "only_in_source"
	OnlyHere     Unpaired = "only_here"
	// Different topics have the same name, and the topic here cannot go on as a copy of the source's.
	Different Unpaired = "different"
)

// Stop is the kind of a partition's problem that only an operator can end.
type Stop string

// The values of Stop.
const (
	// Differs means that the source's log does not continue the log here.
	Differs Stop = "differs"
	// MissedRecords and MissedTombstones were removed in the source before they were copied.
	MissedRecords    Stop = "missed_records"
	MissedTombstones Stop = "missed_tombstones"
)

package advice

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// Summary is the state of both sites in words.
type Summary struct {
	Here   Role `json:"here"`
	Source Role `json:"source"`
	// NoStandby says of each topic why no other site follows it.
	NoStandby map[string]string `json:"no_standby,omitempty"`
	Saved     []Saved           `json:"saved,omitempty"`
}

// Role is what a site does.
type Role struct {
	// Writable is "yes", "no", "partly" or "unknown".
	Writable string `json:"writable"`
	Clients  string `json:"clients"`
}

// Saved is a topic with records that were cut off.
type Saved struct {
	Topic    string `json:"topic"`
	OnSource bool   `json:"on_source"`
	Records  int64  `json:"records"`
	// Twice is set if the other site has saved the same log from the same offsets on.
	Twice bool `json:"twice"`
}

// Delete returns the command that removes the topic.
func (s Saved) Delete() Command {
	return Command{Name: "topic delete", Args: []string{s.Topic}, OnSource: s.OnSource}
}

const unknown = "unknown"

// Summarize returns nil if no broker has compared the sites.
func Summarize(status *link.Status) *Summary {
	if status.Sites() == nil {
		return nil
	}
	s := state{status, status.Sync.Sites}
	sum := &Summary{Here: Role{"partly", Clients(&s.sites.Here)}, Source: Role{"yes", Clients(&s.sites.Source)}, NoStandby: s.noStandby()}
	shared := s.where(func(t *link.Topic) bool {
		why := s.sites.Unpaired[t.Name]
		return t.State == link.Promoted && (why == "" || why == link.Different && t.FailedOver)
	})
	switch {
	case s.Promoted && len(s.where(isReadOnly)) == 0:
		sum.Here.Writable = "yes"
	case len(shared) == 0:
		sum.Here.Writable = "no"
	}
	switch {
	case s.sites.Contact != link.Answers:
		sum.Source.Writable = unknown
	case s.sites.Back != nil && !s.sites.Back.Promoted:
		sum.Source.Writable = "no"
	}
	sum.Saved = append(savedOn(&s.sites.Here, &s.sites.Source, false), savedOn(&s.sites.Source, &s.sites.Here, true)...)
	return sum
}

// Clients says who uses a site.
func Clients(site *link.Site) string {
	var parts []string
	if len(site.Producers) > 0 {
		parts = append(parts, "producers of "+list(site.Producers))
	}
	if len(site.Consumers) > 0 {
		parts = append(parts, "consumers in "+list(site.Consumers))
	}
	if len(parts) == 0 && site.Unknown != "" {
		return unknown
	}
	return cmp.Or(strings.Join(parts, "; "), "none")
}

func savedOn(site, other *link.Site, onSource bool) (all []Saved) {
	for _, name := range slices.Sorted(maps.Keys(site.Saved)) {
		all = append(all, Saved{name, onSource, site.Saved[name], site.Saved[name] > 0 && other.Saved[name] > 0})
	}
	return all
}

var unpairedTexts = map[link.Unpaired]string{
	link.NotSelected:  "the mirror does not select it",
	link.OnlyInSource: "only the source has it",
	link.OnlyHere:     "only this cluster has it",
	link.Different:    "the two sites have different topics of this name",
}

func (s state) noStandby() map[string]string {
	texts := map[string]string{}
	for i := range s.Topics {
		switch t := &s.Topics[i]; {
		case t.State == link.Promoted:
			texts[t.Name] = "it is promoted, and neither site copies the other"
		case t.Condition() != string(config.Mirroring):
			texts[t.Name] = "its copy is " + t.Condition()
		case slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return p.Matches && p.SourceStart >= 0 && p.Start > p.SourceStart }):
			texts[t.Name] = "its copy lacks the source's oldest records. If it should have them, delete it here, and it is copied anew"
		}
	}
	for name, why := range s.sites.Unpaired {
		texts[name] = cmp.Or(unpairedTexts[why], string(why))
	}
	return texts
}

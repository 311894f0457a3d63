package monitoring

import (
	"slices"
	"time"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
)

// alertCodes are the diagnoses for which a group's coordinator has the facts. The others need the
// members' assignments, or what the leaders of the partitions know.
var alertCodes = []diagnosis.Code{
	diagnosis.Stuck, diagnosis.NoCommits, diagnosis.SlowPoll, diagnosis.Rebalancing, diagnosis.FallingBehind, diagnosis.RetentionNear,
}

// groupDiagnoses emits a series for each diagnosis of a group. g.ID is already a label, and id is the group's own id.
func (s *scrape) groupDiagnoses(id string, g *Group, now time.Time) {
	if s.GroupFacts == nil || g.Omitted > 0 {
		return
	}
	result := diagnosis.OfGroup(g.withFacts(s.GroupFacts(id), now))
	for _, code := range alertCodes {
		if result.Has(code) {
			s.gauge("ottla_group_diagnosis", "1 while the group has the diagnosis with this code. 'ottla group lag' explains it.", 1, "code", string(code), "group", g.ID)
		}
	}
}

// withFacts treats all subscribed partitions as if one member had them.
func (g *Group) withFacts(seen facts.Group, now time.Time) diagnosis.Group {
	known := diagnosis.Group{Group: seen, Now: now, Share: g.Share, Members: make([]diagnosis.Member, g.Members)}
	if len(g.uncommitted) == 0 && !slices.ContainsFunc(g.Partitions, func(l GroupLag) bool { return l.lag() > 0 }) {
		return known
	}
	for _, l := range g.uncommitted {
		known.Partitions = append(known.Partitions, diagnosis.Partition{GroupOffsets: l.offsets(), Owner: &known.Members[0]})
	}
	for _, l := range g.Partitions {
		p := diagnosis.Partition{GroupOffsets: l.offsets(), Finished: l.since == sinceNothing, Retention: l.Retention, Bytes: l.Bytes}
		if l.since >= 0 {
			p.Unread = time.UnixMilli(l.since)
		}
		if l.Subscribed && g.Members > 0 {
			p.Owner = &known.Members[0]
		}
		known.Partitions = append(known.Partitions, p)
	}
	return known
}

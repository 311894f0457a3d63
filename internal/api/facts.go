package api

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// Memory in bytes while a report is built and encoded.
const (
	queryFactor    = 32 // for each byte of the query
	reportedItem   = 1 << 10
	reportedDetail = 256 // a position, a deletion or a sample
)

// viewer is the sender of a facts.Query. It gets
//
//   - the topics, groups and transactional ids that it may describe, without the events that name another topic,
//   - the clients and denials of its own user, or of all users with Describe on the cluster.
//
// Without that right it sees less of other users' clients: not the text of their refusals, which may name other
// resources, and not their addresses, except those of a group's members, which DescribeGroups shows too.
type viewer struct {
	h        *Handler
	r        *Request
	operator bool
}

// addFacts answers protocol.FactsTag.
func (h *Handler) addFacts(ctx context.Context, r *Request, query []byte, resp *kmsg.MetadataResponse) error {
	if err := r.Meter.Charge(queryFactor * len(query)); err != nil {
		return err
	}
	var q facts.Query
	if err := json.Unmarshal(query, &q); err != nil {
		return fmt.Errorf("the query for facts is malformed: %w", err)
	}
	v := viewer{h, r, h.probes(r, acl.Describe, acl.Cluster, acl.ClusterName)}
	report := &facts.Report{Now: h.Now(), Since: h.Activity.Since(), Transactions: map[string][]facts.Event{}}
	for b := range h.Controller.Image().Brokers() {
		if b.Fenced { // Metadata hides it, so the sender does not ask it
			report.Missing = append(report.Missing, b.ID)
		}
	}
	v.addTopics(report, v.visible(acl.Topic, q.Topics))
	v.addGroups(ctx, report, v.visible(acl.Group, q.Groups))
	for _, id := range v.visible(acl.TransactionalID, q.TransactionalIDs) {
		report.Transactions[id] = v.events(activity.Transaction(id))
	}
	if q.TotalLag && v.operator && h.TotalLag != nil {
		report.TotalLags = []facts.LagSeries{h.TotalLag()}
	}
	if q.Troubles && h.Troubles != nil {
		all := h.Troubles()
		report.Troubles = map[string][]string{}
		for _, id := range v.visible(acl.Group, slices.Collect(maps.Keys(all))) {
			report.Troubles[id] = all[id]
		}
	}
	if q.Clients {
		h.Activity.AddClients(report, v.owns)
	}
	if q.Denials && v.operator {
		report.Denials = h.Activity.Denials()
	} else if q.Denials {
		report.Denials = h.Activity.Events(activity.User(r.Principal))
	}
	if err := r.Meter.Charge(reportedItem * (len(report.Clients) + len(report.Denials))); err != nil {
		return err
	}
	return setJSONTag(r, &resp.UnknownTags, protocol.FactsTag, report)
}

// affords charges the meter. After a failure the request fails, so the caller only has to stop its work.
func (v viewer) affords(bytes int) bool { return v.r.Meter.Charge(bytes) == nil }

// visible returns the names that the viewer may describe, sorted and each once.
func (v viewer) visible(t acl.ResourceType, names []string) []string {
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return !v.affords(meter.Lookup+reportedDetail) || !v.h.probes(v.r, acl.Describe, t, name)
	})
}

func (v viewer) seesTopic(name string) bool { return v.h.probes(v.r, acl.Describe, acl.Topic, name) }

// owns reports whether the viewer may know everything about a client.
func (v viewer) owns(c facts.Client) bool { return v.operator || c.User == v.r.Principal }

func (v viewer) events(of activity.Resource) []facts.Event {
	events := slices.DeleteFunc(v.h.Activity.Events(of), func(e facts.Event) bool {
		return e.Offsets.Topic != "" && !v.seesTopic(e.Offsets.Topic)
	})
	if !v.affords(reportedItem * len(events)) {
		return nil
	}
	for i := range events {
		e := &events[i]
		if v.owns(e.Client) || e.Member != "" {
			continue
		}
		e.Client.Address = ""
		if e.Kind == facts.Refused && e.Request != kmsg.JoinGroup.Name() { // the text for a join is only about the group
			e.Detail = ""
		}
	}
	return events
}

func (v viewer) addTopics(report *facts.Report, names []string) {
	report.Topics = map[string]facts.Topic{}
	for _, name := range names {
		report.Topics[name] = facts.Topic{Events: v.events(activity.Topic(name)), Partitions: v.partitions(name)}
	}
	v.h.Activity.AddTopicClients(report)
	for _, name := range names {
		v.redact(report.Topics[name].Writers)
		v.redact(report.Topics[name].Readers)
	}
}

func (v viewer) redact(clients []facts.TopicClient) {
	for i := range clients {
		c := &clients[i]
		if v.affords(reportedItem+reportedDetail*len(c.Positions)) && v.owns(c.Client) {
			continue
		}
		c.Address = ""
		if c.Refusal != nil {
			c.Refusal = new(*c.Refusal) // the store still has it
			c.Refusal.Detail = ""
		}
	}
}

// partitions describes the partitions of a topic that this node leads.
func (v viewer) partitions(topic string) (led []facts.Partition) {
	t := v.h.Controller.Image().TopicByName(topic)
	if t == nil {
		return nil
	}
	for state := range t.Partitions() {
		if state.Leader != v.h.Static.NodeID || !v.affords(reportedItem) {
			continue
		}
		if p, err := v.h.Replicas.Partition(topic, state.ID); err == nil {
			described := p.Facts(v.h.Now())
			if described.Retention == nil || v.affords(reportedDetail*len(described.Retention.Deletions)) {
				led = append(led, described)
			}
		}
	}
	return led
}

func (v viewer) addGroups(ctx context.Context, report *facts.Report, ids []string) {
	report.Groups = map[string]facts.Group{}
	for i, g := range v.h.Groups.Facts(ctx, v.r.Meter, ids) {
		g.Events = v.events(activity.Group(ids[i]))
		if !g.Since.IsZero() && v.h.LagHistory != nil {
			g.Lag = v.h.LagHistory(ids[i], v.seesTopic)
		}
		if g.Lag != nil && !v.affords(reportedDetail*(len(g.Lag.Lag)+len(g.Lag.Partitions))) {
			return
		}
		report.Groups[ids[i]] = g
	}
}

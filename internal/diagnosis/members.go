package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/facts"
)

// refusals leaves out what a client has got over. For example, a commit may fail in any rebalance.
func (g *Group) refusals(r *Result) {
	for _, e := range slices.Backward(eventsAfter(g.Events, g.Now.Add(-recent), facts.Refused)) {
		joinedSince := slices.ContainsFunc(eventsAfter(g.Events, e.Time, facts.MemberJoined), func(j facts.Event) bool { return sameProgram(j.Client, e.Client) })
		isCommit := e.Request == "OffsetCommit" || e.Request == "TxnOffsetCommit"
		switch {
		case IsTool(e.Client):
		case e.NotAMember:
			r.addOrNote(e.Count >= 3, Diagnosis{
				Code:    NotAMember,
				Message: fmt.Sprintf("Client %s commits without being a member, while the group has members. The coordinator has refused %s.", who(e.Client), count(e.Count, "commit")),
				Remedy:  "If it assigns its partitions itself, give it its own group.id. To reset offsets, stop the members first.",
			})
		case e.Error == "INVALID_RECORD_STATE" && len(eventsAfter(g.Events, g.Now.Add(-2*recent), facts.LocksExpired)) > 0: // expiredLocks says more
		case strings.HasSuffix(e.Error, "_INSTANCE_ID"): // in a deployment, the new member meets the old one once
			if e.Count >= 3 {
				r.refusedEvent(g.Now, e)
			}
		case e.Request == "SyncGroup" && e.Error == "UNKNOWN_SERVER_ERROR":
			g.notStored(r)
		case isCommit && e.Count >= 3 && e.Time.After(g.LastCommit) || !isCommit && !joinedSince:
			r.refusedEvent(g.Now, e)
		}
	}
}

// notStored is for a classic group whose assignment the coordinator has failed to write.
func (g *Group) notStored(r *Result) {
	if !g.Stable {
		r.add(Diagnosis{
			Code: Rebalancing, Message: "The members get no partitions, because the coordinator cannot store their subscriptions and assignments.",
			Remedy: "They are probably larger than max.message.bytes of __consumer_offsets. Raise that config above the size in the node's log.",
		})
	}
}

// subscriptions gives a note, because a service may use one group for all its listeners.
// It accepts members that share a topic, as they do while a new release adds one.
func (g *Group) subscriptions(r *Result) {
	members := filter(g.Members, func(m Member) bool { return len(m.Subscription) > 0 })
	for _, m := range members {
		first := members[0]
		if !slices.ContainsFunc(m.Subscription, func(topic string) bool { return slices.Contains(first.Subscription, topic) }) {
			r.note(Diagnosis{
				Code: MixedSubscriptions,
				Message: fmt.Sprintf("Two applications or listeners share this group: %s subscribes to %s, and %s to %s.",
					who(first.Client), list(first.Subscription), who(m.Client), list(m.Subscription)),
				Remedy: "Give each its own group.id, so that a restart of one does not rebalance the other.",
			})
			return
		}
	}
}

// idleMembers gives a note, because spare members may be standbys.
// It does not apply to Kafka Streams, whose spare members run standby tasks.
func (g *Group) idleMembers(r *Result) {
	if !g.Stable || g.Streams || len(g.Members) <= len(g.Partitions) {
		return
	}
	var owners, idle []string
	for _, m := range g.Members {
		if slices.ContainsFunc(g.Partitions, func(p Partition) bool { return p.Owner != nil && p.Owner.ID == m.ID }) {
			owners = append(owners, who(m.Client))
		} else {
			idle = append(idle, who(m.Client))
		}
	}
	if len(owners) == 0 {
		return
	}
	r.note(Diagnosis{
		Code: IdleMembers,
		Message: fmt.Sprintf("The group has %d members but only %s, so all records go to %s, and none to %s.",
			len(g.Members), count(len(g.Partitions), "partition"), list(owners), list(idle)),
		Remedy: "Unless the spare members are intended, stop those that do not belong here, or add partitions.",
	})
}

// unassigned finds records that no member will read, in topics that the group reads. A cooperative rebalance leaves
// partitions without a member for a moment, and Kafka Streams does so on purpose.
func (g *Group) unassigned(r *Result) {
	read := map[string]bool{}
	for _, p := range g.Partitions {
		read[p.Topic] = read[p.Topic] || p.Owner != nil
	}
	orphans := filter(g.Partitions, func(p Partition) bool { return read[p.Topic] && p.Owner == nil && !p.Finished && p.End > p.Next() })
	if !g.Stable || g.Streams || len(orphans) == 0 {
		return
	}
	changes := eventsAfter(g.Events, g.Now.Add(-settled), append([]facts.Kind{facts.MemberJoined, facts.MemberRejoined}, departures...)...)
	waits := slices.ContainsFunc(orphans, func(p Partition) bool { return !p.Unread.IsZero() && g.Now.Sub(p.Unread) >= settled })
	p := orphans[0]
	r.addOrNote(waits && len(changes) == 0 && !g.Since.IsZero(), Diagnosis{
		Code:    Unassigned,
		Message: fmt.Sprintf("Partition %s has %s, but no member%s.", p, count(p.End-p.Next(), "unread record"), likewise(len(orphans)-1)),
		Remedy: "The members have probably not noticed that partitions were added. They should after metadata.max.age.ms (topic.metadata.refresh.interval.ms in librdkafka). " +
			"If that has passed, restart them: the member that assigns may not watch this topic. With auto.offset.reset=latest they then skip these records.",
	})
}

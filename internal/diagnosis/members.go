package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// refusals leaves out what a client has got over. For example, a commit may fail in any rebalance.
func (g *Group) refusals(r *Result) {
	for _, e := range slices.Backward(eventsAfter(g.Events, g.Now.Add(-recent), facts.Refused)) {
		joinedSince := slices.ContainsFunc(eventsAfter(g.Events, e.Time, facts.MemberJoined), func(j facts.Event) bool { return sameProgram(j.Client, e.Client) })
		isCommit := e.Request == "OffsetCommit" || e.Request == "TxnOffsetCommit"
		switch {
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

// subscriptions accepts members that share a topic, as they do while a new release adds one.
func (g *Group) subscriptions(r *Result) {
	members := filter(g.Members, func(m Member) bool { return len(m.Subscription) > 0 })
	for _, m := range members {
		first := members[0]
		if !slices.ContainsFunc(m.Subscription, func(topic string) bool { return slices.Contains(first.Subscription, topic) }) {
			r.add(Diagnosis{
				Code: MixedSubscriptions,
				Message: fmt.Sprintf("Two applications probably share this group: %s subscribes to %s, and %s to %s.",
					who(first.Client), list(first.Subscription), who(m.Client), list(m.Subscription)),
				Remedy: "Give each application its own group.id, so that a restart of one does not rebalance the other.",
			})
			return
		}
	}
}

// idleMembers does not apply to Kafka Streams, whose spare members run standby tasks.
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
	// A rolling deployment has spare members for a while. Without events, that cannot be ruled out.
	lasts := !g.Since.IsZero() && len(eventsAfter(g.Events, g.Now.Add(-2*time.Minute), facts.MemberJoined)) == 0
	r.addOrNote(lasts, Diagnosis{
		Code: IdleMembers,
		Message: fmt.Sprintf("The group has %d members but only %s, so all records go to %s, and none to %s.",
			len(g.Members), count(len(g.Partitions), "partition"), list(owners), list(idle)),
		Remedy: "Unless the spare members are intended, stop those that do not belong here, or add partitions.",
	})
}

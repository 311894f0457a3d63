package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/facts"
)

// stay is the time from a member's join to its departure.
type stay struct{ join, end facts.Event }

func (s stay) length() time.Duration { return s.end.Time.Sub(s.join.Time) }

// endedBySlowPoll recognizes a poll timeout for which the client has sent no reason. Such a member
// comes back on the same connection, which a member that has restarted cannot do.
func (g *Group) endedBySlowPoll(s stay) bool {
	if s.end.Kind != facts.MemberLeft || s.end.Reason != "" || s.end.PollIntervalMs <= 0 || s.length() < millis(s.end.PollIntervalMs) {
		return false
	}
	return slices.ContainsFunc(g.Events, func(e facts.Event) bool {
		return e.Kind == facts.MemberJoined && !e.Time.Before(s.end.Time) && e.Port != 0 && e.Port == s.join.Port && sameProgram(e.Client, s.join.Client)
	})
}

var departures = []facts.Kind{facts.MemberLeft, facts.MemberTimedOut, facts.MemberRemoved}

// successiveStays returns the stays of some clients that have followed each other. In a rolling deployment
// many members leave, perhaps all with one client id. But their stays overlap, and so count as one.
func successiveStays(events []facts.Event, counts func(facts.Client) bool) (stays []stay) {
	joined := map[string]facts.Event{}
	for _, e := range events {
		join, known := joined[e.Member]
		switch {
		case !counts(e.Client):
		case e.Kind == facts.MemberJoined:
			joined[e.Member] = e
		case !known || !slices.Contains(departures, e.Kind):
		case len(stays) == 0 || !join.Time.Before(stays[len(stays)-1].end.Time):
			stays = append(stays, stay{join, e})
		}
	}
	return stays
}

// isHeldUp reports whether the group's work suffers. Until then, members may come and go on purpose.
func (g *Group) isHeldUp(lag trend) bool {
	return g.keepsGrowing(lag) || slices.ContainsFunc(g.Partitions, func(p Partition) bool {
		h := g.progress(p)
		return p.hasUnread() && (p.Owner != nil || !g.Stable) && h.Waited >= max(settled, 2*h.UsualWait)
	})
}

func (g *Group) rebalances(r *Result, lag trend) {
	since, heldUp := g.Now.Add(-time.Hour), !g.Share && g.isHeldUp(lag) // the members of a share group do not wait for each other
	var judged []facts.Client
	for _, e := range slices.Backward(eventsAfter(g.Events, since, departures...)) {
		same := func(c facts.Client) bool { return sameProgram(c, e.Client) }
		if slices.ContainsFunc(judged, same) {
			continue
		}
		judged = append(judged, e.Client)
		stays := filter(successiveStays(g.Events, same), func(s stay) bool { return s.end.Time.After(since) })
		if found := g.slowPoll(r, e, stays); !found {
			g.comesAndGoes(r, stays, heldUp)
		}
	}
	g.rejoins(r, heldUp)
}

const pollSooner = "Process fewer records between two polls, or raise max.poll.interval.ms."

// slowPoll looks at one client, whose latest departure is last. It reports whether it has found the cause.
func (g *Group) slowPoll(r *Result, last facts.Event, stays []stay) bool {
	poll, ago := millis(last.PollIntervalMs), g.Now.Sub(last.Time)
	var because string
	switch {
	case ago > 2*max(settled, poll):
		return false
	case strings.Contains(last.Reason, "poll timeout"):
		because = "because"
	case slices.ContainsFunc(stays[max(0, len(stays)-2):], g.endedBySlowPoll): // it may not be back from the last one yet
		because = "probably because"
	default:
		return false
	}
	left := fmt.Sprintf("Member %s left the group %s ago", who(last.Client), span(ago))
	if len(stays) > 2 {
		left = g.keepsLeaving(stays)
	}
	r.add(Diagnosis{Code: SlowPoll, Remedy: pollSooner, Message: fmt.Sprintf("%s, %s it does not poll within max.poll.interval.ms (%s).", left, because, span(poll))})
	return true
}

func (g *Group) keepsLeaving(stays []stay) string {
	first := stays[0].end
	return fmt.Sprintf("The group keeps rebalancing: member %s has left it %d times in %s", who(first.Client), len(stays), span(g.Now.Sub(first.Time)))
}

// comesAndGoes looks at the stays of one client.
func (g *Group) comesAndGoes(r *Result, stays []stay, heldUp bool) {
	if len(stays) < 3 {
		return
	}
	last, often := stays[len(stays)-1].end, g.keepsLeaving(stays)
	if period := last.Time.Sub(stays[len(stays)-2].end.Time); g.Now.Sub(last.Time) > 2*max(settled, period) { // it has stopped
		return
	}
	short := filter(stays, func(s stay) bool { return s.length() < recent })
	othersStayed := len(g.Members) > len(eventsAfter(g.Events, last.Time.Add(-1), facts.MemberJoined))
	incessant := len(filter(stays, func(s stay) bool { return g.Now.Sub(s.end.Time) < 2*settled })) >= 10
	switch {
	case len(short) < 3 && len(stays) < 5: // a few deployments
	case last.Kind == facts.MemberTimedOut: // Kafka Streams and many jobs end without leaving
		r.addOrNote(heldUp || othersStayed && !g.Streams, Diagnosis{Code: Rebalancing, Message: often + ", the last time because its heartbeats had stopped.",
			Remedy: "It probably crashes, ends without closing its consumer, or pauses for longer than session.timeout.ms. Read its log."})
	case last.Kind == facts.MemberRemoved && strings.Contains(last.Detail, "max.poll.interval.ms"):
		r.add(Diagnosis{Code: Rebalancing, Message: fmt.Sprintf("%s (%s).", often, last.Detail), Remedy: pollSooner})
	case othersStayed: // a job that comes and goes alone disturbs nobody
		r.addOrNote(heldUp || incessant, Diagnosis{Code: Rebalancing, Message: often + quoteReason(last) + ".",
			Remedy: "Unless it is scaled on purpose, it probably restarts, creates a consumer for each task, or exceeds max.poll.interval.ms. Read its log."})
	}
}

// rejoins finds rebalances among the same members. While members come or go, cooperative members rejoin as a matter of course.
func (g *Group) rejoins(r *Result, heldUp bool) {
	since := g.Now.Add(-recent)
	for _, e := range eventsAfter(g.Events, since, append([]facts.Kind{facts.MemberJoined}, departures...)...) {
		since = e.Time
	}
	rejoins := filter(eventsAfter(g.Events, since, facts.MemberRejoined), func(e facts.Event) bool { return e.Rebalance })
	if len(rejoins) < 6 || rejoins[len(rejoins)-1].Time.Sub(rejoins[0].Time) < settled {
		return
	}
	last := rejoins[len(rejoins)-1]
	r.addOrNote(heldUp, Diagnosis{Code: Rebalancing, Remedy: "Check whether that member keeps changing its subscription.", Message: fmt.Sprintf(
		"The same members have rebalanced %d times in %s, the last time at the request of %s%s.", len(rejoins), span(g.Now.Sub(since)), who(last.Client), quoteReason(last))})
}

// rebalanceWaits is a note at first, because each member that ends without leaving causes such a wait.
func (g *Group) rebalanceWaits(r *Result) {
	const missedHeartbeats = 15 * time.Second
	m := g.Awaited
	if m == nil || m.Waited < 10*time.Second {
		return
	}
	d := Diagnosis{Code: RebalanceWaits, Message: fmt.Sprintf("The rebalance has waited %s for %s", span(m.Waited), who(m.Client))}
	dead := m.Silent >= missedHeartbeats
	if dead {
		d.Message += fmt.Sprintf(", which is probably dead: it has sent no heartbeat for %s. Its session ends in %s.", span(m.Silent), span(m.Session-m.Silent))
		d.Remedy = "Close consumers before their process ends, lower session.timeout.ms, or let a restarted member take its old place with group.instance.id."
	} else {
		d.Message += ", which sends heartbeats, but has not polled since."
		d.Remedy = "It is probably busy or hangs. The rebalance goes on with its next poll, or after max.poll.interval.ms."
	}
	r.addOrNote(dead && min(m.Waited, m.Silent) >= settled || m.Waited >= recent, d)
}

func quoteReason(e facts.Event) string {
	if e.Reason == "" {
		return ""
	}
	return fmt.Sprintf(", with the reason %q", e.Reason)
}

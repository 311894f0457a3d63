package diagnosis

import (
	"fmt"
	"time"

	"ottla/internal/facts"
)

// This file finds consumers that are stuck although no member stays with the partition.

// lastMove returns when any offset of the group has last moved, as far as the coordinator has watched.
func (g *Group) lastMove() time.Time {
	last := g.Since.Unix()
	for _, p := range g.Partitions {
		last = max(last, g.progress(p).MovedAt)
	}
	return time.Unix(last, 0)
}

func (g *Group) stuckWithoutMember(r *Result) (found bool) {
	moved, stays := g.lastMove(), successiveStays(g.Events, func(facts.Client) bool { return true })
	leading := g.longestKeptUp()
	for _, p := range g.Partitions {
		if _, blocked := g.blocker(p); blocked || !p.hasUnread() || p.Unread.IsZero() {
			continue
		}
		d := Diagnosis{Code: Stuck, Command: showRecord(p, p.Next())}
		futile := filter(stays, func(s stay) bool { return s.join.Time.After(moved) && s.join.Time.After(p.Unread) })
		switch last, hung := g.leftHanging(p, moved); {
		case hung:
			d.Message = fmt.Sprintf("Partition %s had not moved for %s when %s left the group, %s ago.", p, span(g.progress(p).Waited), who(last.Client), span(g.Now.Sub(last.Time)))
			d.Remedy = "The consumer probably hangs and has left because of max.poll.interval.ms, or it has died. Read its log, and restart it."
		case g.keepsRestarting(futile):
			d.Message = fmt.Sprintf("Partition %s has not moved, although members have joined and left %d times in %s.", p, len(futile), span(g.Now.Sub(futile[0].join.Time)))
			d.Remedy = "The consumer probably fails at each start. Its log says whether the cause is a record, or something else that it needs."
		case g.isLeftBehind(p, leading[p.Topic]):
			d.Message = fmt.Sprintf("Partition %s does not move, although the group keeps up in other partitions of that topic.", p)
			d.Remedy = "The group has no members, so the application assigns the partitions itself. Its reader of this partition has probably stopped."
		default:
			continue
		}
		r.add(d)
		return true
	}
	return false
}

func (g *Group) keepsRestarting(stays []stay) bool {
	return len(stays) >= 4 && g.Now.Sub(stays[len(stays)-1].end.Time) < 2*recent
}

// restartsWithoutCommit gives only a note. Such a group has no partitions, so it may as well be a job whose topic is empty.
func (g *Group) restartsWithoutCommit(r *Result) {
	stays := successiveStays(g.Events, func(facts.Client) bool { return true })
	if g.keepsRestarting(stays) && g.LastCommit.IsZero() {
		r.note(Diagnosis{
			Code:    NoCommits,
			Message: fmt.Sprintf("The group has not committed an offset, although members have joined and left %d times in %s.", len(stays), span(g.Now.Sub(stays[0].join.Time))),
			Remedy:  "If there are records to read, the consumer probably crashes at each start. Read its log.",
		})
	}
}

// leftHanging reports whether the last member has left after a whole poll interval without progress.
// With group.protocol=consumer, librdkafka does not leave then, but stops its heartbeats.
func (g *Group) leftHanging(p Partition, moved time.Time) (last facts.Event, hung bool) {
	left := eventsAfter(g.Events, g.Now.Add(-24*time.Hour), departures...)
	if len(g.Members) > 0 || len(left) == 0 {
		return last, false
	}
	last, h := left[len(left)-1], g.progress(p)
	least := max(millis(last.PollIntervalMs)*4/5, 3*h.UsualWait, settled) // the last commit and its sample come after the last poll
	return last, last.Kind != facts.MemberRemoved && h.Waited >= least && last.Time.Sub(moved) >= least
}

// longestKeptUp returns, for each topic of a group without members, the partition that has kept up for longest.
func (g *Group) longestKeptUp() map[string]facts.Progress {
	if len(g.Members) > 0 || g.workOfMembers()[nil].hasBacklog {
		return nil
	}
	leading := map[string]facts.Progress{}
	for _, p := range g.Partitions {
		h := g.progress(p)
		running := h.KeptUp && g.Now.Sub(time.Unix(h.MovedAt, 0)) < max(settled, 2*h.MovePause)
		if best, some := leading[p.Topic]; running && (!some || h.KeptUpSince < best.KeptUpSince) {
			leading[p.Topic] = h
		}
	}
	return leading
}

// isLeftBehind reports whether another partition has kept up for several commits while p has stood before a record.
func (g *Group) isLeftBehind(p Partition, other facts.Progress) bool {
	h := g.progress(p)
	from := max(other.KeptUpSince, h.MovedAt, p.Unread.Unix())
	return time.Duration(other.MovedAt-from)*time.Second >= max(2*time.Minute, 3*other.MovePause, 3*h.MovePause)
}

// CommitsWithoutMembers reports whether a group looks like that of a running application that assigns its partitions itself.
func CommitsWithoutMembers(members int, lastCommit, now time.Time) bool {
	return members == 0 && now.Sub(lastCommit) < recent
}

// neverAssigned finds the partitions that such an application has never read. That may be on purpose, unless they were added.
func (g *Group) neverAssigned(r *Result) {
	if !CommitsWithoutMembers(len(g.Members), g.LastCommit, g.Now) {
		return
	}
	unread := filter(g.Partitions, func(p Partition) bool {
		return p.Committed == facts.Unknown && p.End > p.Start && !p.Unread.IsZero() && g.LastCommit.Sub(p.Unread) >= settled
	})
	added := filter(unread, func(p Partition) bool {
		events := eventsAfter(g.topic(p.Topic).Events, time.Time{}, facts.PartitionsAdded)
		return len(events) > 0 && !events[0].Time.After(p.Unread) && g.LastCommit.Sub(p.Unread) >= recent
	})
	if len(added) > 0 {
		unread = added
	}
	if len(unread) == 0 {
		return
	}
	p := unread[0]
	r.addOrNote(len(added) > 0, Diagnosis{
		Code:    Unassigned,
		Message: fmt.Sprintf("Partition %s has %s, but the group commits only in other partitions%s.", p, count(p.End-p.Start, "record"), likewise(len(unread)-1)),
		Remedy:  "The group has no members, so the application assigns the partitions itself. If it is to read all partitions, let it look for added ones.",
	})
}

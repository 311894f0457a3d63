package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// nearLimit is the part of a retention that must be used up for a warning.
const nearLimit = 0.8

// retentionNear warns before retention deletes unread records. A group that starts at the beginning of a log is
// always near retention. So a group that is running gets the warning only if it is known not to gain ground.
func (g *Group) retentionNear(r *Result) {
	troubled := r.mentions(Stuck, FallingBehind) || r.Has(SlowPoll, Rebalancing, RebalanceWaits, OpenTransaction, RecordsMissed, Unassigned) || gainsNothing(g.Lag.Lag)
	near := filter(g.Partitions, func(p Partition) bool {
		byTime, bySize := g.retentionUsed(p)
		h := g.progress(p)
		stopped := len(g.Members) == 0 && g.Now.Sub(time.Unix(h.MovedAt, 0)) > min(max(settled, 2*h.MovePause), time.Hour)
		stalled := g.Share && p.Owner != nil && h.Waited >= patience(h, work{}) // for other groups, Stuck says so
		return max(byTime, bySize) >= nearLimit && (stopped || stalled || troubled && g.reads(p.Topic))
	})
	if len(near) == 0 {
		return
	}
	used := func(p Partition) float64 {
		byTime, bySize := g.retentionUsed(p)
		return max(byTime, bySize)
	}
	p := slices.MaxFunc(near, func(a, b Partition) int { return cmp.Compare(used(a), used(b)) })
	byTime, bySize := g.retentionUsed(p)
	key := "retention.bytes"
	message := fmt.Sprintf("Retention will delete unread records of partition %s as producers write more, because the lag takes about %.0f %% of retention.bytes", p, 100*bySize)
	if byTime >= bySize {
		key = "retention.ms"
		message = fmt.Sprintf("Retention may delete unread records of partition %s %s, because the oldest is %s old and retention.ms is %s",
			p, g.when(p.deletedAt()), span(g.Now.Sub(p.Unread)), span(millis(p.Retention.Ms)))
	}
	r.add(Diagnosis{Code: RetentionNear, Message: message + likewise(len(near)-1) + ".",
		Remedy: "Raise " + key + " until the group has caught up. Delete the group if it is no longer used."})
}

// reads is false for a topic that the running members no longer read, although the group still has offsets there.
func (g *Group) reads(topic string) bool {
	return !g.Stable || slices.ContainsFunc(g.Partitions, func(p Partition) bool { return p.Topic == topic && p.Owner != nil }) || len(g.Members) == 0 || g.Share
}

// retentionUsed returns the parts of retention.ms and retention.bytes that the unread records have used up.
func (g *Group) retentionUsed(p Partition) (byTime, bySize float64) {
	if p.Retention == nil || !p.hasUnread() {
		return 0, 0
	}
	if p.Retention.Ms >= 0 && !p.Unread.IsZero() {
		byTime = float64(g.Now.Sub(p.Unread).Milliseconds()) / float64(max(1, p.Retention.Ms))
	}
	if p.Retention.Bytes >= 0 {
		bySize = float64(p.Bytes) * float64(p.End-p.Next()) / float64(p.End-p.Start) / float64(max(1, p.Retention.Bytes))
	}
	return byTime, bySize
}

// deletedAt is the earliest time at which retention.ms deletes the first unread record.
func (p Partition) deletedAt() time.Time {
	at := p.Unread.Add(millis(p.Retention.Ms))
	for _, d := range p.Retention.Deletions {
		if d.From <= p.Next() && d.At.After(at) {
			at = d.At
		}
	}
	return at
}

func (g *Group) when(at time.Time) string {
	if !at.After(g.Now) {
		return "at any moment"
	}
	return "in " + span(at.Sub(g.Now))
}

// missedRecords finds records that were deleted before the group read them, both before and after it has moved on.
func (g *Group) missedRecords(r *Result) {
	const remedy = "A consumer then continues where auto.offset.reset says. With latest, it also skips the records that remain."
	var lost []Partition
	for _, p := range g.Partitions {
		t := g.topic(p.Topic)
		skips := filter(eventsAfter(t.Events, g.Now.Add(-time.Hour), facts.OffsetsSkipped), func(e facts.Event) bool {
			return e.Offsets.Partition == p.Partition && e.Offsets.To > e.Offsets.From+1 && p.Owner != nil && sameProgram(e.Client, p.Owner.Client)
		})
		if len(skips) > 0 {
			e := skips[len(skips)-1]
			r.add(Diagnosis{Code: RecordsMissed, Remedy: remedy, Message: fmt.Sprintf("Client %s skipped %s of partition %s %s ago, from offset %d to %d, because its next record was deleted%s.",
				who(e.Client), count(e.Offsets.To-e.Offsets.From, "record"), p, span(g.Now.Sub(e.Time)), e.Offsets.From, e.Offsets.To, t.deletedBy(p.Partition, e.Offsets.From))})
		} else if p.Committed != facts.Unknown && p.Committed+1 < p.Start && !g.Streams && g.reads(p.Topic) { // one offset may be a marker, and Streams deletes what it has read
			lost = append(lost, p)
		}
	}
	if len(lost) > 0 {
		p := lost[0]
		r.add(Diagnosis{Code: RecordsMissed, Remedy: remedy, Message: fmt.Sprintf("In partition %s, %d records were deleted%s before the group had committed them%s.",
			p, p.Start-p.Committed, g.topic(p.Topic).deletedBy(p.Partition, p.Committed), likewise(len(lost)-1))})
	}
}

// deletedBy returns a phrase such as " by retention.ms", or nothing if no event tells.
func (t *Topic) deletedBy(partition int32, offset int64) string {
	for _, e := range t.Events {
		switch o := e.Offsets; {
		case o.Partition != partition || offset < o.From || offset >= o.To:
		case e.Kind == facts.RecordsDeleted:
			return " by " + who(e.Client)
		case e.Kind == facts.RetentionByTime:
			return " by retention.ms"
		case e.Kind == facts.RetentionBySize:
			return " by retention.bytes"
		}
	}
	return ""
}

// movedOffsets explains why a group reads records again, until it is back where it was.
func (g *Group) movedOffsets(r *Result) {
	for _, e := range slices.Backward(g.Events) {
		if e.Kind != facts.OffsetsReset && e.Kind != facts.OffsetsExpired || r.mentions(OffsetsReset, OffsetsExpired) {
			continue
		}
		o, ago := e.Offsets, g.Now.Sub(e.Time)
		i := slices.IndexFunc(g.Partitions, func(p Partition) bool { return p.Topic == o.Topic && p.Partition == o.Partition })
		repeating := i >= 0 && g.Partitions[i].Committed < o.From
		switch {
		case e.Kind == facts.OffsetsReset && o.To < o.From && repeating:
			r.note(Diagnosis{Code: OffsetsReset, Message: fmt.Sprintf("The group gets records again, because %s set it back %s ago, in partition %d of %s from offset %d to %d.",
				who(e.Client), span(ago), o.Partition, o.Topic, o.From, o.To)})
		case e.Kind == facts.OffsetsExpired && (repeating || len(g.Partitions) == 0 || i >= 0 && ago < time.Hour):
			r.add(Diagnosis{
				Code:    OffsetsExpired,
				Message: fmt.Sprintf("The group's offsets in %s expired %s ago, so it starts where auto.offset.reset says. Partition %d was at offset %d.", o.Topic, span(ago), o.Partition, o.From),
				Remedy:  "Raise the brokers' offsets.retention.minutes above the group's longest pause.",
			})
		}
	}
}

func (g *Group) offsetsExpiring(r *Result) {
	const earliest = 48 * time.Hour
	if g.OffsetsExpire.IsZero() || len(g.Members) > 0 {
		return
	}
	left, whole := g.OffsetsExpire.Sub(g.Now), g.OffsetsExpire.Sub(g.LastCommit)
	if left < earliest && left.Seconds() <= (1-nearLimit)*whole.Seconds() {
		r.add(Diagnosis{
			Code:    OffsetsExpiring,
			Message: fmt.Sprintf("The group has no members, and its offsets expire %s. It would then start where auto.offset.reset says.", g.when(g.OffsetsExpire)),
			Remedy:  "Start a member before then, or raise the brokers' offsets.retention.minutes.",
		})
	}
}

// beyondEnd finds an offset that the log has not reached.
func (g *Group) beyondEnd(r *Result) {
	ahead := filter(g.Partitions, func(p Partition) bool { return p.End != facts.Unknown && p.Committed > p.End && g.reads(p.Topic) })
	if len(ahead) == 0 {
		return
	}
	p := ahead[0]
	r.add(Diagnosis{
		Code:    BeyondEnd,
		Message: fmt.Sprintf("The group has committed offset %d in partition %s, which ends at offset %d%s.", p.Committed, p, p.End, likewise(len(ahead)-1)),
		Remedy: "A consumer that starts now follows auto.offset.reset, and one that starts later skips the records up to that offset. " +
			"Correct the program that has committed it. Then stop the members, and set the offset with 'ottla group reset-offsets'.",
	})
}

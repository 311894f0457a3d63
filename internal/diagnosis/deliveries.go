package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// This file is about the deliveries of share groups that have not ended with an acknowledgement.

// latest sums up the events of a kind that are later than a time. Each leader has its own.
func (g *Group) latest(kind facts.Kind, after time.Time) (sum facts.Event, found bool) {
	for _, e := range eventsAfter(g.Events, after, kind) {
		if found && sum.First.Before(e.First) {
			e.First = sum.First
		}
		e.Records += sum.Records
		sum, found = e, true
	}
	return sum, found
}

// expiredLocks is a note at first, because the locks of a worker that is killed expire too. A worker whose
// poll takes very long loses its locks only once in that time, so a group that has finished nothing since counts as well.
func (g *Group) expiredLocks(r *Result) {
	since, moved := g.Now.Add(-recent), g.lastMove()
	_, expiredSince := g.latest(facts.LocksExpired, moved)
	stalled := expiredSince && len(g.Members) > 0 && slices.ContainsFunc(g.Partitions, func(p Partition) bool { return g.progress(p).Waited >= 2*settled })
	if stalled && moved.Before(since) {
		since = moved
	}
	e, found := g.latest(facts.LocksExpired, since)
	if !found {
		return
	}
	r.addOrNote(stalled || e.Time.Sub(e.First) >= settled, Diagnosis{
		Code: LocksExpired,
		Message: fmt.Sprintf("The locks of %s have expired in the last %s, so the work on them does not count (%s).",
			count(e.Records, "record"), span(g.Now.Sub(e.First)), e.Detail),
		Remedy: "Unless workers have hung or stopped, they need longer for a poll than a lock lasts. Raise the group's share.record.lock.duration.ms, " +
			"renew the locks, or take fewer records at once with max.poll.records and share.acquire.mode=record_limit.",
	})
}

func (g *Group) droppedRecords(r *Result) {
	e, found := g.latest(facts.RecordsDropped, g.Now.Add(-time.Hour))
	if !found {
		return
	}
	p := Partition{GroupOffsets: facts.GroupOffsets{Topic: e.Offsets.Topic, Partition: e.Offsets.Partition}}
	r.add(Diagnosis{
		Code: RecordsDropped, Command: showRecord(p, e.Offsets.From),
		Message: fmt.Sprintf("The group has dropped %s at share.delivery.count.limit, most recently offset %d in partition %s, %s ago.",
			count(e.Records, "record"), e.Offsets.From, p, span(g.Now.Sub(e.Time))),
		Remedy: "The workers' logs may say why they were not accepted. To keep such records, set the group's errors.deadletterqueue.topic.name.",
	})
}

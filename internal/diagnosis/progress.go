package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ottla/internal/facts"
)

// blocker returns the open transaction at which the group waits in a partition.
func (g *Group) blocker(p Partition) (OpenTxn, bool) {
	txn, open := g.topic(p.Topic).Open[p.Partition]
	if !open {
		return txn, false
	}
	if c, _, known := g.reader(p); known && !c.ReadCommitted {
		return txn, false
	}
	return txn, p.Next() <= txn.First && (p.Finished || p.Next() >= txn.First-1)
}

// openTransactions allows for producers that commit only at their checkpoints.
func (g *Group) openTransactions(r *Result) {
	for _, p := range g.Partitions {
		txn, waits := g.blocker(p)
		if !waits {
			continue
		}
		h := g.progress(p)
		if txn.Started.IsZero() && h.Waited >= settled { // the user may not describe the transaction
			txn.Started = g.Now.Add(-h.Waited)
		}
		overdue := txn.isOverdue(g.Now)
		if _, watched := g.Lag.Find(p.GroupOffsets); watched && p.Owner != nil {
			overdue = h.Waited >= max(recent, patience(h, work{}))
		}
		r.openTransaction(g.Now, p.Topic, p.Partition, txn, overdue)
	}
}

// progress returns the history of a partition. If the offset has moved since the last sample, nothing has waited.
func (g *Group) progress(p Partition) facts.Progress {
	h, known := g.Lag.Find(p.GroupOffsets)
	if known && h.Reached() != p.Reached() {
		h.Waited, h.MovedAt = 0, g.Now.Unix()
	}
	if !p.Unread.IsZero() && p.Unread.Before(g.Now) { // until then, the lag may have been only a marker
		h.Waited = min(h.Waited, g.Now.Sub(p.Unread))
	}
	return h
}

// work says what a member has done lately in any of its partitions.
type work struct{ keepsUp, hasBacklog bool }

func (g *Group) workOfMembers() map[*Member]work {
	all := map[*Member]work{}
	for _, p := range g.Partitions {
		if h := g.progress(p); g.Now.Sub(time.Unix(h.MovedAt, 0)) < settled {
			w := all[p.Owner]
			all[p.Owner] = work{w.keepsUp || h.KeptUp, w.hasBacklog || !h.KeptUp}
		}
	}
	return all
}

// patience is how long an offset may stand still. A member that works through a backlog takes one
// partition at a time. A member whose habits are not known yet may commit rarely.
func patience(h facts.Progress, w work) time.Duration {
	least := 2 * time.Minute
	if w.hasBacklog || h.Moves < 3 && !w.keepsUp {
		least = rareCommits
	}
	return min(max(least, 3*h.UsualWait), 2*time.Hour)
}

func (g *Group) stuck(r *Result, lag trend) {
	if found := g.stuckWithoutMember(r); found {
		return
	}
	var standing []Partition
	members := g.workOfMembers()
	restarted := len(eventsAfter(g.Events, g.Now.Add(-2*settled), departures...)) > 0 // a new member fetches from the committed offset
	for _, p := range g.Partitions {
		if _, blocked := g.blocker(p); blocked || p.Owner == nil || p.Finished || p.End <= p.Next() {
			continue
		}
		h := g.progress(p)
		_, at, _ := g.reader(p)
		if p.Committed == facts.Unknown {
			h.Waited = min(g.Lag.Active, g.Now.Sub(p.Unread))
		}
		// Consumers with one client id and address look like one that repeats a fetch. But they do not keep doing so.
		repeats := at.Repeats >= 5 && at.Repeated >= p.Next() && g.Now.Sub(at.LastRepeat) < min(settled, h.Waited/2)
		switch {
		case repeats && h.Waited > h.UsualWait && !restarted:
			g.repeating(r, p, at.Repeated, h.Waited)
		case p.Committed == facts.Unknown:
			if members[p.Owner] == (work{keepsUp: true}) && g.progress(p).Waited >= rareCommits {
				standing = append(standing, p)
			}
		case p.Lag() == 1 && p.Unread.IsZero(): // it may be a marker
		case members[p.Owner].hasBacklog && lag.span > 0: // the member is busy with other partitions
		case h.Waited >= patience(h, members[p.Owner]):
			standing = append(standing, p)
		}
	}
	if len(standing) > 0 {
		g.standing(r, standing)
	}
}

// repeating is a note at first, because healthy consumers retry too. It blames the record only if the group succeeds
// with other records of the topic meanwhile.
func (g *Group) repeating(r *Result, p Partition, offset int64, waited time.Duration) {
	d := Diagnosis{
		Code: Stuck, Command: showRecord(p, offset),
		Message: fmt.Sprintf("Partition %s has not moved for %s, although %s keeps fetching offset %d.", p, g.stood(p, waited), who(p.Owner.Client), offset),
		Remedy:  "The consumer retries. Its log says whether the cause is that record, or something that all records need, such as a database.",
	}
	othersMove := slices.ContainsFunc(g.Partitions, func(other Partition) bool {
		return other.Topic == p.Topic && other.Owner == p.Owner && g.Now.Sub(time.Unix(g.progress(other).MovedAt, 0)) < min(settled, waited/2)
	})
	if othersMove && waited >= settled {
		d.Remedy = "The consumer goes on in other partitions, so it probably fails on that record. Make it handle or skip the record."
	}
	r.addOrNote(waited >= 2*settled || othersMove && waited >= settled, d)
}

// mayStand is how long a partition may stand on purpose. Its owner may have paused it, commit it after a
// number of records, or work for max.poll.interval.ms. One that hangs leaves the group after that time.
func (g *Group) mayStand(p Partition) time.Duration {
	limit := 10 * time.Minute
	for _, e := range g.Events {
		if e.Member == p.Owner.ID {
			limit = max(limit, min(millis(e.PollIntervalMs), 2*time.Hour))
		}
	}
	return limit
}

// readsOn reports whether the owner of a partition keeps fetching, away from a committed offset that stands still.
// It may replay records, or store its offsets elsewhere.
func (g *Group) readsOn(p Partition) bool {
	_, at, known := g.reader(p)
	fetches := known && g.Now.Sub(at.LastSeen) < recent && g.Now.Sub(at.LastRepeat) >= settled
	return fetches && at.Offset != p.Next() && p.Lag() > 1 && g.progress(p).Waited >= 2*settled
}

// standing describes the partition that has stood for longest.
func (g *Group) standing(r *Result, standing []Partition) {
	overdue := filter(standing, func(p Partition) bool { return g.progress(p).Waited >= g.mayStand(p) && !g.readsOn(p) })
	if len(overdue) > 0 {
		standing = overdue
	}
	p := slices.MaxFunc(standing, func(a, b Partition) int { return cmp.Compare(g.progress(a).Waited, g.progress(b).Waited) })
	d := Diagnosis{
		Code: Stuck, Command: showRecord(p, p.Next()),
		Message: fmt.Sprintf("Partition %s has not moved for %s, although %s has %s to commit there%s.",
			p, g.stood(p, g.progress(p).Waited), who(p.Owner.Client), count(p.End-p.Next(), "record"), likewise(len(standing)-1)),
		Remedy: "The consumer is busy, hangs, or has stopped committing. Read its log.",
	}
	mayBeCause := func(e facts.Event) bool {
		return sameProgram(e.Client, p.Owner.Client) && !isCreation(e) && g.Now.Sub(e.Time) <= g.progress(p).Waited+settled
	}
	r.denials(g.Now, filter(g.Denials, mayBeCause), "Topic", p.Topic)
	switch _, at, known := g.reader(p); {
	case known && g.Now.Sub(at.LastSeen) > settled:
		d.Remedy = "The consumer has stopped fetching there. It has paused the partition, is busy, hangs, or cannot deserialize a record. Read its log."
	case g.readsOn(p):
		d.Remedy = "The consumer goes on fetching. Unless it replays records or stores its offsets itself, it has stopped committing. Read its log."
	case p.Lag() == 1:
		d.Remedy = "The consumer probably commits the offset of its last record instead of the next offset, or has not finished that record."
	}
	d.Remedy = cmp.Or(g.quotaRemedy(p), d.Remedy)
	r.addOrNote(len(overdue) > 0, d)
}

// quotaRemedy is empty unless a quota holds up the owner of a partition.
func (g *Group) quotaRemedy(p Partition) string {
	if c, _, _ := g.reader(p); c.Throttled >= 0.25 {
		return fmt.Sprintf("A quota pauses %s for %.0f %% of the time. An administrator can raise it with 'ottla quota set'.", who(c.Client), 100*min(c.Throttled, 1))
	}
	return ""
}

// notBegun counts the records of the partitions in which the members have not committed yet.
func (g *Group) notBegun() (records int64) {
	for _, p := range g.Partitions {
		if p.Committed == facts.Unknown && p.Owner != nil {
			_, at, _ := g.reader(p)
			records += max(0, p.End-max(p.Start, at.First))
		}
	}
	return records
}

// stood words how long a partition has not moved. It may have stood before the coordinator began to watch.
func (g *Group) stood(p Partition, waited time.Duration) string {
	if g.progress(p).Moves == 0 && p.Unread.Before(g.Since) {
		return "at least " + span(waited)
	}
	return span(waited)
}

// likewise ends a sentence about one partition that also holds for others.
func likewise(others int) string {
	if others == 0 {
		return ""
	}
	return ". The same goes for " + count(others, "more partition")
}

func showRecord(p Partition, offset int64) []string {
	return command("consume", p.Topic, "-p", strconv.Itoa(int(p.Partition)), "-o", strconv.FormatInt(offset, 10), "-n", "1")
}

// pace says whether the group falls behind or catches up.
func (g *Group) pace(r *Result, t trend) {
	behind := filter(g.Partitions, func(p Partition) bool {
		_, blocked := g.blocker(p)
		return p.hasUnread() && !blocked && (p.Owner != nil || len(g.Members) == 0) && !g.progress(p).KeptUp && !g.readsOn(p)
	})
	if len(behind) == 0 || t.span == 0 {
		return
	}
	lag := g.notBegun()
	for _, p := range behind {
		lag += p.Lag()
	}
	if t.growth < 0 {
		r.note(Diagnosis{Code: CatchingUp, Message: fmt.Sprintf(
			"The lag shrinks by %s, so the group will probably have caught up in %s.", perMinute(-t.growth), span(duration(float64(lag)/-t.growth)))})
		return
	}
	d := Diagnosis{Code: FallingBehind, Message: fmt.Sprintf(
		"The group has been falling behind for at least %s: it reads %s, and producers write %s.", span(t.span), perMinute(t.read), perMinute(t.read+t.growth))}
	worst := slices.MaxFunc(behind, func(a, b Partition) int { return cmp.Compare(a.Lag(), b.Lag()) })
	topic := g.topic(worst.Topic)
	switch hot, share := topic.hottest(); {
	case g.quotaRemedy(worst) != "":
		d.Remedy = g.quotaRemedy(worst)
	case share > 0 && hot == worst.Partition && !g.Share:
		r.addOrNote(g.keepsGrowing(t), topic.hotPartition(hot, share))
	case len(g.Members) < len(g.Partitions) || g.Share:
		d.Remedy = "Make the consumers faster, or start more of them."
	default:
		d.Remedy = "Make the consumers faster, or add partitions and consumers."
	}
	r.addOrNote(g.keepsGrowing(t), d)
}

// keepsGrowing reports whether the lag has grown for longer than a short peak lasts.
func (g *Group) keepsGrowing(t trend) bool {
	slow := steadyChange(atCommits(g.Lag.Lag, time.Minute))
	return t.growth > 0 && (t.span >= recent-facts.LagInterval || slow.growth > 0 && slow.span >= recent)
}

// isCommitOverdue looks at a partition without a commit. A consumer that keeps fetching new records may store its offsets
// itself, or need none. If the age of the records is unknown, only those count that came while the coordinator watched,
// and a single offset may be a marker.
func (g *Group) isCommitOverdue(p Partition) bool {
	if _, at, known := g.reader(p); known && g.Now.Sub(at.LastSeen) < recent && (at.Offset > at.First || at.Offset >= p.End) {
		return false
	}
	if !p.Unread.IsZero() {
		return min(g.Lag.Active, g.Now.Sub(p.Unread)) >= rareCommits
	}
	h := g.progress(p)
	return h.Written > 1 && h.Waited >= rareCommits
}

// noCommits explains a group that has no lag because it has no offsets.
func (g *Group) noCommits(r *Result) {
	if slices.ContainsFunc(g.Partitions, func(p Partition) bool { return p.Committed != facts.Unknown }) {
		return
	}
	g.restartsWithoutCommit(r)
	var records, skipped int64
	var overdue bool
	for _, p := range g.Partitions {
		if _, blocked := g.blocker(p); blocked || p.Owner == nil || p.End <= p.Start {
			continue
		}
		records += p.End - p.Start
		overdue = overdue || g.isCommitOverdue(p)
		if _, at, known := g.reader(p); known && at.First == p.End && at.Offset == p.End && at.Repeats == 0 {
			skipped += p.End - p.Start
		}
	}
	switch {
	case records == 0:
	case skipped == records:
		r.note(Diagnosis{
			Code: StartedAtEnd, Command: command("group reset-offsets", g.Name, "--topic", g.Partitions[0].Topic, "--to-earliest"),
			Message: fmt.Sprintf("The group has started at the end and does not get the %s before it, probably because auto.offset.reset is latest.", count(skipped, "record")),
			Remedy:  "To read them, set auto.offset.reset=earliest, or stop the members and reset the offsets.",
		})
	default:
		r.addOrNote(overdue, Diagnosis{
			Code:    NoCommits,
			Message: fmt.Sprintf("The group has not committed an offset, so its lag is unknown and may be up to %s.", count(records, "record")),
			Remedy:  "The consumer may be stuck, and a restart would begin at auto.offset.reset. Read its log and check enable.auto.commit, unless the application stores its offsets itself.",
		})
	}
}

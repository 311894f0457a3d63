package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// keyOrder names the records that hold back their keys in a share group, those with the most behind them first.
func (g *Group) keyOrder(r *Result) {
	for _, o := range slices.SortedStableFunc(slices.Values(g.KeyOrders), func(a, b facts.KeyOrder) int { return cmp.Compare(b.Waiting, a.Waiting) }) {
		p := Partition{GroupOffsets: facts.GroupOffsets{Topic: o.Topic, Partition: o.Partition}}
		for _, b := range o.Blockers {
			if b.Deliveries >= 3 || millis(b.AgeMs) >= settled {
				r.addOrNote(failing(b), g.stuckKey(p, b))
			}
		}
		if o.LimitReached && len(o.Blockers) > 0 {
			r.addOrNote(failing(o.Blockers[0]) || o.ShortOfMemory, keyLimit(p, o))
		}
	}
}

// failing is false for a long task, and for retries that may still succeed.
func failing(b facts.Blocker) bool {
	return millis(b.AgeMs) >= settled && (b.Deliveries >= 3 || b.State == "archiving")
}

func (g *Group) stuckKey(p Partition, b facts.Blocker) Diagnosis {
	d := Diagnosis{
		Code: KeyStuck, Command: showRecord(p, b.Offset),
		Message: fmt.Sprintf("Offset %d in partition %s holds back %s of %s.", b.Offset, p, count(b.Behind, "later record"), keyOf(b)),
		Remedy:  "The workers' logs say whether the cause is that record, or something that all records need. Its key goes on at share.delivery.count.limit.",
	}
	switch holder := slices.IndexFunc(g.Members, func(m Member) bool { return m.ID == b.Member }); {
	case b.State == "archiving":
		d.Message += " It has failed, and its dead letter is not written yet."
		d.Remedy = "'ottla cluster health' says why the dead letter cannot be written."
	case b.State == "acquired" && b.Deliveries == 1:
		name := "A member"
		if holder >= 0 {
			name = "Client " + who(g.Members[holder].Client)
		}
		d.Message += fmt.Sprintf(" %s has been working on it for %s.", name, span(millis(b.AgeMs)))
		d.Remedy = "If the work should not take so long, read that worker's log."
	default:
		d.Message += fmt.Sprintf(" It has been delivered %s.", count(int(b.Deliveries), "time"))
		d.Remedy = cmp.Or(g.blame(p, b), d.Remedy)
	}
	return d
}

// blame says whether the record or a worker fails, or nothing. One broken worker can get all deliveries, because it is always idle.
func (g *Group) blame(p Partition, b facts.Blocker) string {
	first := slices.IndexFunc(g.Members, func(m Member) bool { return m.ID == b.RetriedBy })
	switch {
	case b.Deliveries < 3 || !g.finishesOthers(p, b):
	case b.SeveralMembers || len(g.Members) == 1:
		return "The workers finish other records, so they probably fail on this one. If their logs confirm that, make them handle or reject it. " +
			"Otherwise its key goes on at share.delivery.count.limit."
	case first >= 0:
		return fmt.Sprintf("Only %s has retried this record. Its log says whether it fails on this one, or on all records.", who(g.Members[first].Client))
	}
	return ""
}

// finishesOthers reports whether the group has finished all records but those of the blocker's key, or some during its retries.
func (g *Group) finishesOthers(of Partition, b facts.Blocker) bool {
	return slices.ContainsFunc(g.Partitions, func(p Partition) bool {
		moves := g.Now.Sub(time.Unix(g.progress(p).MovedAt, 0))+facts.LagInterval < millis(b.AgeMs)/2
		return p.Compare(of.GroupOffsets) == 0 && p.Done > 0 && (moves || p.Lag() == b.Behind+1)
	})
}

func keyLimit(p Partition, o facts.KeyOrder) Diagnosis {
	b := o.Blockers[0]
	d := Diagnosis{
		Code: KeyLimit, Command: showRecord(p, b.Offset),
		Message: fmt.Sprintf("Partition %s has reached its limit of %s, so later records wait too, whatever their key. Offset %d holds back the most: %s of %s.",
			p, count(o.Limit, "unfinished record"), b.Offset, count(b.Behind, "record"), keyOf(b)),
		Remedy: "Only one worker at a time gets records of a key. To keep more workers busy, choose keys that spread the records.",
	}
	switch {
	case o.ShortOfMemory:
		d.Remedy = "The limit is so low because the leader's share groups use more than half of their memory. An administrator can raise ottla.memory.max."
	case failing(b):
		d.Remedy = "The other keys go on when that record is done."
	}
	return d
}

func keyOf(b facts.Blocker) string {
	if b.Key == nil {
		return "its key"
	}
	return `the key "` + *b.Key + `"`
}

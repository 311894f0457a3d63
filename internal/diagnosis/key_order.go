package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/internal/facts"
)

// keyOrder names the records that hold back their keys in a share group, those with the most behind them first.
func (g *Group) keyOrder(r *Result) {
	for _, o := range slices.SortedStableFunc(slices.Values(g.KeyOrders), func(a, b facts.KeyOrder) int { return cmp.Compare(b.Waiting, a.Waiting) }) {
		p := Partition{GroupOffsets: facts.GroupOffsets{Topic: o.Topic, Partition: o.Partition}}
		for _, b := range o.Blockers {
			if failing(b) || millis(b.AgeMs) >= settled { // a first delivery may be a long task
				r.addOrNote(failing(b), g.stuckKey(p, b))
			}
		}
		if o.LimitReached && len(o.Blockers) > 0 {
			r.addOrNote(failing(o.Blockers[0]) || o.ShortOfMemory, keyLimit(p, o))
		}
	}
}

// failing is false for a record that is merely retried once.
func failing(b facts.Blocker) bool {
	return b.Deliveries >= 3 || millis(b.AgeMs) >= settled && (b.Deliveries > 1 || b.State != "acquired")
}

func (g *Group) stuckKey(p Partition, b facts.Blocker) Diagnosis {
	d := Diagnosis{
		Code: KeyStuck, Command: showRecord(p, b.Offset),
		Message: fmt.Sprintf("Offset %d in partition %s holds back %s of %s.", b.Offset, p, count(b.Behind, "later record"), keyOf(b)),
		Remedy:  "The workers probably fail on that record. Make them handle or reject it. Otherwise its key goes on when the record reaches share.delivery.count.limit.",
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
	}
	return d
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

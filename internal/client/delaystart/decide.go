package delaystart

// This file decides on the records that no checkpoint covers. It is pure: delivered.go and compacted.go collect the facts.

// verdict is what a start does with a record, and why. A stop lasts until --allow-repeats delivers the record.
type verdict int8

const (
	deliver          verdict = iota
	deliverForgotten         // the target may have had and deleted its key
	deliverOvertaken         // its key has a newer record, in a target that does not look compacted
	skipDelivered
	skipUnproven     // the delivery may come from a deleted topic with an equal record
	skipReplaced     // its key has a newer record in a compacted target
	stopUnreadCopy   // a topic that the user may not read may deliver it
	stopOtherTarget  // a copy with another target delivers it
	stopUnreadTarget // it would replace a newer value, if the target is compacted
	verdicts
)

func (v verdict) skips() bool { return v == skipDelivered || v == skipUnproven || v == skipReplaced }

// recordFacts is what the target and the other topics with the same records say of one record.
type recordFacts struct {
	// inTarget is set if the target has an equal record from this offset. See delivery for proven.
	inTarget, proven bool
	// byCopy is set if another topic delivers it, and byTrial if a copy with another target does.
	byCopy, byTrial bool
	inUnreadCopy    bool
}

func (f recordFacts) decide() verdict {
	switch {
	case f.inTarget && !f.proven:
		return skipUnproven
	case f.inTarget, f.byCopy:
		return skipDelivered
	case f.inUnreadCopy:
		return stopUnreadCopy
	case f.byTrial:
		return stopOtherTarget
	}
	return deliver
}

// keyFacts is what a compacted target says of the key of a record that it lacks.
type keyFacts struct {
	// assumed is set if the user may not see whether the target is compacted.
	assumed bool
	// shared is set if another topic may have delivered the record, and inGap if compaction may have removed that delivery.
	shared, inGap bool
	// The key's newest record is a delivery of this topic (ours), one that was due later (followed),
	// or was written after the record was due (newer).
	ours, followed, newer bool
	// forgotten is set if the target lacks the key, and may have dropped its tombstone.
	forgotten bool
}

func (f keyFacts) decide() verdict {
	switch replaced := f.followed || f.newer; {
	case f.followed && f.inGap && !f.assumed:
		return skipDelivered
	case !f.followed && (f.ours || !f.shared): // an earlier record was late, or nobody can have delivered this one
	case f.assumed && replaced && !f.inGap:
		return deliverOvertaken
	case f.assumed && (replaced || f.forgotten):
		return stopUnreadTarget
	case replaced:
		return skipReplaced
	case f.forgotten:
		return deliverForgotten
	}
	return deliver
}

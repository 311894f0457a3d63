package redrive

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// A letter that the progress lacks is new only if no redrive can have copied it: here, from a copy
// of its topic, or in another cluster. In doubt the redrive stops until --from decides.

// checkLoss looks at the first letter of each partition without progress of its own.
func (r *run) checkLoss(ctx context.Context) error {
	for _, p := range r.scans {
		if r.letters.progress[p.Partition] != nil || r.isNew(p.Partition) {
			continue
		}
		first, doubt, err := r.examineStart(ctx, p)
		if r.result.Doubt = doubt; err != nil || doubt != "" {
			return err
		}
		if done := r.letters.inherited[p.Partition]; first != nil && done != nil && first.Offset < done.next {
			r.warn("the letters before %s count as done, because a redrive from the original of %s, or from a restored copy, has passed them. To copy them, reset group %s",
				LetterID{p.Partition, done.next}, r.Topic, ProgressGroup(r.Group))
		}
	}
	return nil
}

// examineStart returns the first letter of a partition, or nil, and why that letter may have been redriven.
func (r *run) examineStart(ctx context.Context, p *fetch.Scan) (first *kgo.Record, doubt string, err error) {
	if first, err = r.firstLetter(ctx, p, p.Start, p.End, nil); first == nil || r.isNew(p.Partition) {
		return first, "", err
	}
	if r.remembered == 0 {
		r.remembered = r.idExpiration(ctx)
	}
	f := startFacts{
		LetterID: LetterID{p.Partition, first.Offset}, topic: r.identity(), lostBelow: r.lostBelow(p.Partition),
		age: time.Since(first.Timestamp), remembered: r.remembered,
		inherited: r.letters.inherited[p.Partition] != nil, mirrored: r.topics.IsMirrored(r.Topic),
	}
	if f.deletedIn, err = r.deletedElsewhere(ctx, f.LetterID); err == nil {
		f.foreignOrigin, err = r.hasForeignOrigin(ctx, first)
	}
	return first, f.doubt(r.Group), err
}

// deletedElsewhere returns another topic whose redrive is past a letter that it no longer has, or "".
// For example, a trim deletes a letter, the next redrive passes its offset, and the operator restores
// the topic under another name to get the letter back. That copy must not inherit "done" for it.
func (r *run) deletedElsewhere(ctx context.Context, id LetterID) (topic string, _ error) {
	var others []fetch.Partition
	for _, t := range r.findCopies() {
		at := fetch.Partition{Topic: t.Name, Number: id.Partition}
		if p := r.letters.stored[at]; p.has(id.Offset) && !p.received && r.letters.inherited[id.Partition].has(id.Offset) {
			others = append(others, at)
		}
	}
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		starts, err := fetch.ListOffsets(ctx, r.client, fetch.At(fetch.Earliest, others...), false)
		for _, at := range others {
			if starts[at].Offset > id.Offset {
				topic = at.Topic
			}
		}
		return err
	})
	return topic, err
}

// hasForeignOrigin tells whether a letter names its record by the topic id of another cluster.
// The configs are not enough: the user may not see them, and release 0.4.0 promotes without a trace.
func (r *run) hasForeignOrigin(ctx context.Context, letter *kgo.Record) (bool, error) {
	from, _ := originOf(letter) // empty for a letter that names no record
	t := r.topics.ByName[from.Topic]
	if t == nil || from.topicID == "" || t.EndOf(from.topicID, from.Number) > 0 {
		return false, nil
	}
	if r.identity().Unread != nil {
		return true, nil //nolint:nilerr // without its configs it may be a copy
	}
	// A topic that was created again has only records that are newer than the letter.
	f, err := r.finder(ctx, from.Partition, false)
	var there *kgo.Record
	if f != nil {
		there, err = f.At(ctx, from.offset)
	}
	if isAbsence(err) {
		return false, nil
	}
	return there != nil && !there.Timestamp.After(letter.Timestamp), err
}

// doneElsewhere returns the first letter that the progress of a partition lacks, and that of another topic has.
func (r *run) doneElsewhere(ctx context.Context, p *fetch.Scan) (*kgo.Record, error) {
	own, other := r.letters.progress[p.Partition], r.letters.inherited[p.Partition]
	if other == nil {
		return nil, nil
	}
	letter, err := r.firstLetter(ctx, p, own.next, other.next, own)
	for _, offset := range other.chosen {
		if letter == nil && err == nil && !own.has(offset) {
			letter, err = r.firstLetter(ctx, p, offset, offset+1, nil)
		}
	}
	return letter, err
}

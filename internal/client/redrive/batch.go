package redrive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/record"
)

// outcome is what becomes of a letter.
type outcome int8

const (
	letterToCopy    outcome = iota
	letterCopied            // in the open transaction
	letterMissing           // its record cannot be had
	letterUntrusted         // a producer may have invented it
	letterAborted           // the transaction of its record
	letterReplaced          // by a newer record of its key in a compacted target
	letterRefused           // the target does not take this record
	letterBlocked           // the target takes no records
	letterStops             // the redrive must not pass it
)

// letter is a dead letter on its way back.
type letter struct {
	id      LetterID
	from    origin
	cause   string
	outcome outcome
	// why explains letterMissing, letterUntrusted, letterRefused, letterBlocked and letterStops.
	why error

	// again is the copy. It has its offset once it is written.
	again *kgo.Record
	codec record.Compression
	// written is the time of the failed record, or else that of the letter.
	written time.Time
	// inTarget is set if the failed record has or had its offset in the target.
	inTarget bool
	// hasSource is set if the age of the copy is that of its source. It then has sourceHeader, except in a delay topic.
	hasSource bool
	// unverified is set if neither the letter nor its record tells whether that was committed.
	unverified bool
	// mayRevive is set if the target has deleted records that may have been newer ones of its key.
	mayRevive bool
}

func (l *letter) problem() error { return fmt.Errorf("letter %s: %w", l.id, l.why) }

// letterBatch is what one transaction does with one partition of the dead-letter topic.
type letterBatch struct {
	partition int32
	letters   []*letter
	bytes     int64
	// reached is the offset below which each letter is in the batch, or done.
	reached int64
}

// A transaction ends at one of these limits, or with a fetch of letters. The progress can name each of so many letters.
const maxLetters, maxCopyBytes = 1000, 2 << 20

func (r *run) batchFull() bool {
	return len(r.batch.letters) >= maxLetters || r.batch.bytes >= maxCopyBytes || r.Execute && r.batch.bytes >= r.pace.Bytes()
}

func (b *letterBatch) with(o outcome) []*letter {
	return slices.DeleteFunc(slices.Clone(b.letters), func(l *letter) bool { return l.outcome != o })
}

// progressAfter returns the progress with which all letters of the batch are done, except for some.
func (b *letterBatch) progressAfter(before *progress, left []*letter) *progress {
	after, reached := &progress{next: before.next, chosen: slices.Clone(before.chosen)}, b.reached
	for _, l := range b.letters {
		if slices.Contains(left, l) {
			reached = min(reached, l.id.Offset)
		} else {
			after.add(l.id.Offset)
		}
	}
	after.advance(reached)
	return after
}

// commit ends the batch. It returns an error for a letter that is left, after it has committed the others.
func (r *run) commit(ctx context.Context) error {
	b := r.batch
	r.batch = letterBatch{partition: b.partition}
	before := r.letters.progress[b.partition]
	if len(b.letters) == 0 && b.reached <= before.next {
		return nil
	}
	watched, err := r.markReplaced(ctx, b.with(letterToCopy))
	if err != nil {
		return err
	}
	r.letters.progress[b.partition] = b.progressAfter(before, nil)
	var left []*letter
	if r.Execute {
		err = r.writer.transact(ctx, b.bytes, func(ctx context.Context) (err error) {
			if left, err = r.write(ctx, &b, before); err != nil {
				return err
			}
			return watched.check(ctx)
		})
		if err != nil {
			return err
		}
	}
	for _, l := range b.letters {
		if !slices.Contains(left, l) {
			r.result.count(l)
		}
	}
	return whyLeft(left)
}

// write fills the transaction, and returns the letters that stay for a later redrive.
//
// Rejected: to abort at a refusal. Readers without read_committed would get the other copies at each attempt.
func (r *run) write(ctx context.Context, b *letterBatch, before *progress) (left []*letter, _ error) {
	// The progress goes first, because it may be refused too.
	if err := r.writer.addOffsets(ctx, r.offsets()); err != nil {
		return nil, err
	}
	if err := r.writer.produce(ctx, b.with(letterToCopy), r.SkipRefused); err != nil {
		return nil, err
	}
	if left = slices.Concat(b.with(letterBlocked), b.with(letterToCopy)); !r.SkipRefused {
		left = append(left, b.with(letterRefused)...)
	}
	if len(left) == 0 {
		return nil, nil
	}
	r.letters.progress[b.partition] = b.progressAfter(before, left)
	return left, r.writer.addOffsets(ctx, r.offsets())
}

// whyLeft names the first letter. The others of its partition wait behind it.
func whyLeft(left []*letter) error {
	if len(left) == 0 {
		return nil
	}
	first := slices.MinFunc(left, func(a, b *letter) int { return cmp.Compare(a.id.Offset, b.id.Offset) })
	if first.outcome == letterBlocked {
		return first.problem()
	}
	return fmt.Errorf("%w. Repair the target, send the letter elsewhere with --letter %s --to TOPIC, or give up such letters with --skip-refused", first.problem(), first.id)
}

package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/record"
)

func isMissing(err error) bool { return errors.As(err, new(missingError)) }

// prepare makes the copy of a letter, or gives it another outcome.
func (r *run) prepare(ctx context.Context, l *letter, stored *kgo.Record) (err error) {
	if l.from, err = originOf(stored); err != nil {
		return err
	}
	transaction := string(client.LastHeader(stored, LetterTransaction))
	if transaction == "aborted" {
		l.outcome = letterAborted
		return nil
	}
	believed := r.believes(stored)
	committed := believed && (transaction == "none" || transaction == "committed")
	to, noTarget := r.openTarget(ctx, cmp.Or(r.Target, l.from.Topic))
	var original *kgo.Record
	var absent error
	if !hasCopy(stored) || !committed || noTarget == nil && to.guarded {
		if original, absent = r.original(ctx, stored, l.from); absent != nil && !isAbsence(absent) {
			return absent
		}
	}
	if l.outcome, err = r.judge(ctx, l, original, committed, to); err != nil || l.outcome != letterToCopy {
		return err
	}
	switch {
	case original == nil && !hasCopy(stored) && !hasCopiedHeaders(stored):
		return fmt.Errorf("it has no key and value, and %w", absent)
	case original == nil && transaction == "open":
		return fmt.Errorf("its transaction may have been aborted, and %w", absent)
	case noTarget != nil:
		return fmt.Errorf("%w (--to names another target)", noTarget)
	}
	if !believed {
		if err := r.checkClaim(ctx, l, stored, original, absent); err != nil {
			return err
		}
	}
	if l.unverified = original == nil && !committed; l.unverified {
		if err := r.checkUnverified(ctx, l.from, absent); err != nil {
			return err
		}
	}
	l.copyOf(cmp.Or(original, stored), to)
	return r.checkUser(to.Name)
}

// judge finds the letters whose record must not come back. original and to may be nil.
func (r *run) judge(ctx context.Context, l *letter, original *kgo.Record, committed bool, to *target) (outcome, error) {
	if original != nil && !committed {
		if aborted, err := r.isAborted(ctx, original, l.from); aborted || err != nil {
			return letterAborted, err
		}
	}
	if to == nil || !to.guarded || !l.from.isIn(to.final) {
		return letterToCopy, nil
	}
	f, err := r.finder(ctx, client.Partition{Topic: to.final.Name, Number: l.from.Number}, false)
	var there *kgo.Record
	if err == nil && f != nil {
		there, err = f.At(ctx, l.from.offset)
	}
	switch {
	case err != nil:
		return letterToCopy, errNewerUnknown(to.final.Name, err)
	case f == nil || l.from.offset >= f.Scan.End || there != nil && original == nil: // the topic was created again
	case there == nil && l.from.offset >= f.Scan.Start: // compaction has removed it, and perhaps the later tombstone too
		return letterReplaced, nil
	default:
		l.inTarget = true
	}
	return letterToCopy, nil
}

func (l *letter) copyOf(failed *kgo.Record, to *target) {
	l.written, l.codec = failed.Timestamp, record.Compression(failed.Attrs.CompressionType())
	l.again = &kgo.Record{Topic: to.Name, Partition: l.from.Number, Key: failed.Key, Value: failed.Value}
	l.again.Headers = slices.DeleteFunc(slices.Clone(failed.Headers), func(h kgo.RecordHeader) bool {
		return strings.HasPrefix(h.Key, letterPrefix) || h.Key == sourceHeader
	})
	if l.hasSource = to.guarded && !l.inTarget && failed.Key != nil; l.hasSource && !to.delays() { // a delay topic refuses the header
		l.again.Headers = append(l.again.Headers, l.source().header())
	}
	switch {
	case (to.Name == l.from.Topic || l.from.isIn(to.TopicIdentity)) && int(l.from.Number) < to.partitions: // whichever partitioner chose it
	case failed.Key != nil:
		l.again.Partition = client.JavaPartition(failed.Key, to.partitions)
	default:
		l.again.Partition %= int32(to.partitions)
	}
}

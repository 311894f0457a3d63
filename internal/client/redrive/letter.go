package redrive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/record"
)

func isMissing(err error) bool { return errors.As(err, new(missingError)) }

// prepare gives a letter its outcome, and makes its copy. It returns an error if a fact cannot be read.
func (r *run) prepare(ctx context.Context, l *letter, stored *kgo.Record) (err error) {
	f := &letterFacts{transaction: string(client.LastHeader(stored, LetterTransaction)), believed: r.believes(stored)}
	if l.from, f.absent = originOf(stored); f.absent != nil {
		l.outcome, l.why = f.missing(&r.Options, f.absent)
		return nil //nolint:nilerr // the outcome has it
	}
	target := cmp.Or(r.Target, l.from.Topic)
	f.hasData, f.denied = hasCopy(stored) || hasCopiedHeaders(stored), r.checkUser(target)
	f.mirrored = r.topics.IsMirrored(r.Topic) && r.topics.IsMirrored(l.from.Topic)
	to, noTarget := r.openTarget(ctx, target)
	var original *kgo.Record
	if f.noTarget = noTarget; f.transaction != "aborted" && (!hasCopy(stored) || !f.committed() || to != nil && to.guarded) {
		if original, err = r.examineRecord(ctx, l, stored, f); err != nil {
			return err
		}
		if to != nil && to.guarded && l.from.isIn(to.final) {
			if l.inTarget, f.compactedAway, err = r.findInTarget(ctx, to.final.Name, l.from, original); err != nil {
				return errNewerUnknown(to.final.Name, err)
			}
		}
	}
	if l.outcome, l.why = f.decide(&r.Options, l.from); l.outcome == letterToCopy {
		l.copyOf(cmp.Or(original, stored), to)
	}
	return nil
}

// examineRecord returns the record that has failed, or nil, and adds what the letter alone does not prove.
func (r *run) examineRecord(ctx context.Context, l *letter, stored *kgo.Record, f *letterFacts) (original *kgo.Record, err error) {
	switch original, f.absent = r.original(ctx, stored, l.from); {
	case f.absent != nil && !isAbsence(f.absent):
		return nil, f.absent
	case f.committed():
	case original == nil:
		if l.unverified = true; f.hasData && !r.AllowAborted {
			f.amongTransactions, err = r.hasTransactions(ctx, l.from)
		}
	default:
		var aborted bool
		if aborted, err = r.isAborted(ctx, original, l.from); aborted {
			f.transaction = "aborted"
		} else if err == nil && !f.believed {
			f.groupHasRead, err = r.groupHasRead(ctx, stored, original)
		}
	}
	return original, err
}

// findInTarget tells whether a compacted target has or had the failed record, and whether compaction has removed it.
func (r *run) findInTarget(ctx context.Context, topic string, from origin, original *kgo.Record) (had, removed bool, _ error) {
	f, err := r.finder(ctx, client.Partition{Topic: topic, Number: from.Number}, false)
	if err != nil || f == nil || from.offset >= f.Scan.End {
		return false, false, err
	}
	there, err := f.At(ctx, from.offset)
	recreated := there != nil && original == nil
	return !recreated, there == nil && from.offset >= f.Scan.Start, err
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

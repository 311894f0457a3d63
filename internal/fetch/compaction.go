package fetch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/protocol"
)

// maxMoves limits how often the end of a range moves. Once is usual, because the newest segment is never compacted.
const maxMoves = 10

// ErrOvertaken follows the name of a partition whose end has moved too often.
var ErrOvertaken = errors.New("is compacted faster than it is read, so keys may be missing: raise the topic's min.compaction.lag.ms above the time of the read")

// gaps spans the offsets without a record that a range has passed while its partition had grown beyond it.
type gaps struct {
	from, until int64
	end         Listed // of the partition, at the last gap
}

// noteOffset takes the next offset that has a record, and the end of the partition in the same fetch.
func (r *Range) noteOffset(offset int64, end Listed) {
	if offset = min(offset, r.Until); !r.Movable || offset <= r.Next || end.Offset <= r.Until {
		return
	}
	if r.gaps.until == 0 {
		r.gaps.from = r.Next
	}
	r.gaps.until, r.gaps.end = offset, end
}

// skipTo passes the gap before an offset, and stops reading the partition if its range ends by that offset.
// A part of the gap may lie beyond an end that moves, so that part is noted too.
func (r *Reader) skipTo(ctx context.Context, p Partition, offset int64, end Listed) (dropped bool, _ error) {
	plan := r.Left[p]
	plan.noteOffset(offset, end)
	for plan.Until >= 0 && offset >= plan.Until {
		reached := plan.Until
		if err := r.moveEnd(ctx, p); err != nil {
			return false, err
		}
		if plan.Until == reached {
			r.drop(p)
			return true, nil
		}
		plan.Next = reached
		plan.noteOffset(offset, end)
	}
	return false, nil
}

// stopsBefore tells whether a record beyond the first end proves that compaction has not come this far.
// A compacted topic takes no record without a key. Half of the lag is left for clocks that differ.
func (r *Range) stopsBefore(rec *kgo.Record) bool {
	return r.moves > 0 && (rec.Key == nil || r.CompactionLag > 0 && time.Since(rec.Timestamp) < r.CompactionLag/2)
}

// moveEnd moves the end that a range has reached, if compaction may have replaced one of its records by a later one.
func (r *Reader) moveEnd(ctx context.Context, p Partition) error {
	plan := r.Left[p]
	passed := plan.gaps
	plan.gaps = gaps{}
	switch {
	case (plan.Inherited || passed.until > 0) && r.compactedOnlyBeforeEnd(ctx, p):
	case plan.Inherited:
		if r.mayHaveGrown(ctx, p) {
			r.noteOnce("keys may be missing, first in %s: another member has read a part of it, and compaction may have replaced records by later ones. "+
				"The group's next run gets those", p)
		}
	case r.keys.full() && (plan.moves > 0 || passed.until > 0):
		r.noteOnce("keys may be missing, first in %s: compaction may have replaced records by later ones, and there are too many keys to tell. "+
			"Use 'ottla topic export' or 'ottla copy'", p)
	case passed.until == 0:
	case r.committed() && r.hasOffsets(ctx, p, passed.from, passed.until): // the consumer has left out aborted records
	case plan.moves == maxMoves:
		return fmt.Errorf("the result is incomplete: %s %w", p, ErrOvertaken)
	default:
		plan.moves++
		if plan.moves == 1 {
			plan.repeats.doubtUntil = passed.until
		}
		plan.Until, plan.Epoch = passed.end.Offset, passed.end.KnownEpoch()
	}
	return nil
}

// compactedOnlyBeforeEnd reports whether the leader knows that no record beyond the end of a range has replaced one in it. Then the
// gaps are harmless. Each replica compacts by itself, so the answer counts only if this leader has sent all records.
func (r *Reader) compactedOnlyBeforeEnd(ctx context.Context, p Partition) bool {
	plan := r.Left[p]
	if plan.Epoch == nil || r.Client.OptValue(kgo.Rack) != "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	found, _ := ListOffsets(ctx, r.Client, At(protocol.CompactedUpTo, p), false) // Apache Kafka does not tell
	return found[p].Timestamp == protocol.CompactedUpTo && found[p].Epoch == *plan.Epoch && found[p].Offset <= plan.Until
}

func (r *Reader) mayHaveGrown(ctx context.Context, p Partition) bool {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	ends, err := ListOffsets(ctx, r.Client, At(Latest, p), r.committed())
	return err != nil || ends[p].Offset > max(r.Left[p].Until, r.Left[p].Next)
}

// hasOffsets tells whether the log has a record or marker at each of some offsets. After a failure the answer is no.
func (r *Reader) hasOffsets(ctx context.Context, p Partition, from, until int64) bool {
	log := &Log{Client: r.Client, Topic: p.Topic, ID: r.Left[p].TopicID, Timeout: askTime, FetchBytes: smallFetchBytes}
	scan := &Scan{Partition: p.Number, End: until}
	for from < until {
		c, err := log.ReadFrom(ctx, scan, from)
		if err != nil || int64(len(c.Records)) < c.After-from {
			return false
		}
		from = c.After
	}
	return true
}

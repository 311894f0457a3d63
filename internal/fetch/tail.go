package fetch

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxCheckPause is the longest time between two quick checks of the tails.
const maxCheckPause = 30 * time.Second

// CheckTails stops reading each partition that has no more records before its bound. It is called
// when nothing has arrived for a while. It fails if a range has lost its end, or stays unreadable.
//
// A range ends at a record at or after its bound, but the consumer may never deliver one. It silently skips
// the gaps and empty batches of compaction, and aborted records whose marker is behind an open transaction.
func (r *Reader) CheckTails(ctx context.Context) error {
	began := time.Now()
	if began.Before(r.nextCheck) {
		return nil
	}
	if err := r.checkEpochs(ctx, slices.Collect(maps.Keys(r.Left))); err != nil {
		return err
	}
	byTopic := map[string][]*Scan{}
	for p, left := range r.Left {
		if left.Until >= 0 {
			byTopic[p.Topic] = append(byTopic[p.Topic], &Scan{Partition: p.Number, Next: left.Next, End: left.Until})
		}
	}
	var obstacle error
	for topic, scans := range byTopic {
		switch err := r.checkTopic(ctx, topic, scans); {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // the end of ctx is no error of a read
		case errors.Is(err, errRecordsLeft), isTimeout(err):
			// Each check uses up some of the consumer's quota, and one that times out closes the consumer's connection.
			r.checkPause = min(4*max(r.checkPause, IdleTime), maxCheckPause)
			r.nextCheck = time.Now().Add(max(r.checkPause, 3*time.Since(began)))
			return r.checkStall(began, err)
		case isUnavailable(err), errors.Is(err, kerr.OffsetOutOfRange): // the consumer goes on when these pass
			obstacle = err
		case err != nil:
			return err
		}
	}
	return r.checkStall(began, obstacle)
}

// isTimeout tells whether a broker has taken the connection, and has not answered in time.
func isTimeout(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "read" && failure.Timeout()
}

var errRecordsLeft = errors.New("the leader has records, but they do not arrive")

func (r *Reader) checkTopic(ctx context.Context, topic string, scans []*Scan) error {
	log := &Log{Client: r.Client, Topic: topic, Timeout: Wait, FetchBytes: smallFetchBytes}
	log.ID, log.Committed = r.Left[log.name(scans[0])].TopicID, r.committed()
	return log.skipEmpty(ctx, scans, func(c Chunk) error {
		if len(c.Records) > 0 {
			return errRecordsLeft
		}
		return r.skipGap(ctx, log.name(c.Scan), c)
	})
}

// skipGap moves a range over a chunk without records.
func (r *Reader) skipGap(ctx context.Context, p Partition, c Chunk) error {
	plan := r.Left[p]
	var end Listed
	if c.Removed {
		if err := r.SkipRemoved(p, c.After); err != nil {
			return err
		}
	} else if plan.Movable { // the fetch has not told the leader epoch of its end
		ends, err := ListOffsets(ctx, r.Client, At(Latest, p), r.committed())
		if err != nil {
			return err
		}
		end = ends[p]
	}
	_, err := r.skipTo(ctx, p, c.After, end)
	plan.Next, c.End, r.stall = min(c.After, plan.Until), plan.Until, stall{}
	return err
}

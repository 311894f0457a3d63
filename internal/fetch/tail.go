package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// maxCheckPause is the longest time between two checks of the tails.
	maxCheckPause = 30 * time.Second
	// maxStall outlasts a failover, and the restart of a broker.
	maxStall = 5 * time.Minute
)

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
	unavailable := r.moveInherited(ctx)
	if unavailable != nil && !isUnavailable(unavailable) {
		return unavailable
	}
	byTopic := map[string][]*Scan{}
	for p, left := range r.Left {
		if left.Until >= 0 && !left.Inherited {
			byTopic[p.Topic] = append(byTopic[p.Topic], &Scan{Partition: p.Number, Next: left.Next, End: left.Until})
		}
	}
	for topic, scans := range byTopic {
		switch err := r.checkTopic(ctx, topic, scans); {
		case isHeld(err): // a quota holds only the connection of the fetches, so a sound leader answers on another
			if _, silent := r.listEnds(ctx, func(left *Range) bool { return left.Until >= 0 }); silent != nil {
				return r.checkStall(silent)
			}
			fallthrough
		case errors.Is(err, errRecordsLeft): // the consumer is only slow, and each check uses up some of its quota
			r.checkPause = min(4*max(r.checkPause, IdleTime), maxCheckPause)
			// A check that times out closes the consumer's connection, so the consumer needs a longer turn.
			r.nextCheck, r.stalled = time.Now().Add(max(r.checkPause, 3*time.Since(began))), time.Time{}
			return nil
		case ctx.Err() != nil:
			return nil //nolint:nilerr // the end of ctx is no error of a read
		case isUnavailable(err), errors.Is(err, kerr.OffsetOutOfRange): // the consumer goes on when these pass
			unavailable = err
		case err != nil:
			return err
		}
	}
	return r.checkStall(unavailable)
}

// moveInherited lists the ends of the inherited ranges, because no fetch has told them.
func (r *Reader) moveInherited(ctx context.Context) error {
	ends, failure := r.listEnds(ctx, func(left *Range) bool { return left.Inherited })
	for p, end := range ends {
		next := r.Left[p].Next
		r.Left[p].noteOffset(next, end)
		if _, err := r.dropAt(p, next); err != nil {
			return err
		}
	}
	return failure
}

// listEnds asks where the partitions of some ranges end now.
func (r *Reader) listEnds(ctx context.Context, wanted func(*Range) bool) (map[Partition]Listed, error) {
	ctx, cancel := context.WithTimeout(ctx, maxCheckPause)
	defer cancel()
	asked := map[Partition]int64{}
	for p, left := range r.Left {
		if wanted(left) {
			asked[p] = Latest
		}
	}
	return ListOffsets(ctx, r.Client, asked, r.committed())
}

// isHeld tells whether a broker has taken the connection, and has not answered in time. A quota does that.
func isHeld(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "read" && failure.Timeout()
}

// checkStall ends the wait for leaders. The other partitions are read by then, because nothing arrives.
func (r *Reader) checkStall(cause error) error {
	if cause == nil {
		r.stalled = time.Time{}
		return nil
	}
	limit := max(r.Timeout, maxStall)
	if r.stalled = cmp.Or(r.stalled, time.Now()); time.Since(r.stalled) < limit {
		return nil
	}
	var names []string
	for p := range r.Left {
		names = append(names, p.String())
	}
	slices.Sort(names)
	// The cause is not wrapped, so that no caller takes the failure for one that may pass.
	return fmt.Errorf("the result is incomplete: %.500s could not be read for %v (%s): see 'ottla cluster health'", strings.Join(names, ", "), limit, cause.Error())
}

var errRecordsLeft = errors.New("the range has more records")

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
	if c.Removed {
		if err := r.SkipRemoved(p, c.After); err != nil {
			return err
		}
	} else if plan.Movable { // the fetch has not told the leader epoch of its end
		ends, err := ListOffsets(ctx, r.Client, At(Latest, p), r.committed())
		if err != nil {
			return err
		}
		plan.noteOffset(c.After, ends[p])
	}
	_, err := r.dropAt(p, c.After)
	plan.Next, c.End = min(c.After, plan.Until), plan.Until
	return err
}

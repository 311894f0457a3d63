package fetch

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxCheckPause is the longest time between two checks of the tails.
const maxCheckPause = 30 * time.Second

// CheckTails stops reading each partition that has no more records before its bound. It is called
// when nothing has arrived for a while.
//
// A range ends at a record at or after its bound, but the consumer may never deliver one. It silently skips
// the gaps and empty batches of compaction, and aborted records whose marker is behind an open transaction.
func (r *Reader) CheckTails(ctx context.Context) error {
	if time.Now().Before(r.nextCheck) {
		return nil
	}
	byTopic := map[string][]*Scan{}
	for p, left := range r.Left {
		if left.Until >= 0 {
			byTopic[p.Topic] = append(byTopic[p.Topic], &Scan{Partition: p.Number, Next: left.Next, End: left.Until})
		}
	}
	for topic, scans := range byTopic {
		switch err := r.checkTopic(ctx, topic, scans); {
		case errors.Is(err, errRecordsLeft): // the consumer is only slow, and each check uses up some of its quota
			r.checkPause = min(4*max(r.checkPause, IdleTime), maxCheckPause)
			r.nextCheck = time.Now().Add(r.checkPause)
			return nil
		case ctx.Err() != nil, isUnavailable(err), errors.Is(err, kerr.OffsetOutOfRange): // the consumer handles these
		case err != nil:
			return err
		}
	}
	return nil
}

var errRecordsLeft = errors.New("the range has more records")

func (r *Reader) checkTopic(ctx context.Context, topic string, scans []*Scan) error {
	log := &Log{Client: r.Client, Topic: topic, Timeout: Wait, FetchBytes: smallFetchBytes}
	log.ID, log.Committed = r.Left[log.name(scans[0])].TopicID, r.Client.OptValue(kgo.FetchIsolationLevel).(int8) != 0
	return log.skipEmpty(ctx, scans, func(c Chunk) error {
		p := log.name(c.Scan)
		if len(c.Records) > 0 {
			return errRecordsLeft
		}
		if c.Removed {
			if err := r.skipRemoved(p, c.After); err != nil {
				return err
			}
		}
		if r.Left[p].Next = min(c.After, c.End); c.After >= c.End {
			r.Drop(p)
		}
		return nil
	})
}

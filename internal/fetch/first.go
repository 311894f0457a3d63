package fetch

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FirstTimes returns the timestamp of each partition's first record at or after an offset. It omits a
// partition that it cannot read in half of the time that ctx has left. The caller shows that time as unknown.
func FirstTimes(ctx context.Context, cl *kgo.Client, at map[Partition]int64) map[Partition]time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	byTopic, found := map[string][]*Scan{}, map[Partition]time.Time{}
	for p, offset := range at {
		byTopic[p.Topic] = append(byTopic[p.Topic], &Scan{Partition: p.Number, Next: offset, End: math.MaxInt64})
	}
	for topic, scans := range byTopic {
		log := &Log{Client: cl, Topic: topic, Timeout: Wait, FetchBytes: min(len(scans)*minPartitionBytes, defaultFetchBytes)}
		_ = log.skipEmpty(ctx, scans, func(c Chunk) error { // for example, the user may not read the topic
			if len(c.Records) > 0 {
				found[log.name(c.Scan)] = c.Records[0].Timestamp
			}
			return nil
		})
	}
	return found
}

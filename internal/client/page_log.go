package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// pageLog is a topic as a pager reads it.
type pageLog interface {
	// fetch reads on at the next offset of some of the scans.
	fetch(ctx context.Context, scans []*scan) ([]chunk, error)
	// firstSince finds in each partition the first record with at least a timestamp. Its offset is -1
	// if there is none.
	firstSince(ctx context.Context, times map[int32]int64) ([]rank, error)
}

// chunk has all records and markers of a partition from its scan's next offset up to after.
type chunk struct {
	*scan
	records              []*kgo.Record
	after, highWatermark int64
}

// maxTime leaves room for sums of times.
const maxTime = 1 << 59

func timeOf(r *kgo.Record) int64 { return clamp(r.Timestamp.UnixMilli(), -1, maxTime) }

// timeWindows finds the highest timestamp up to the first record of each new window. It asks
// for earlier records with higher timestamps, in growing steps and then by halves.
// Timestamps that are in order take one request.
func timeWindows(ctx context.Context, log pageLog, chunks []chunk) error {
	open, highest := map[int32]chunk{}, map[int32]int64{}
	for _, c := range chunks {
		if !c.timed && len(c.records) > 0 {
			c.first, open[c.Partition], highest[c.Partition] = timeOf(c.records[0]), c, maxTime+1
		}
	}
	for step := int64(1); len(open) > 0; step = min(8*step, maxTime) {
		times := map[int32]int64{}
		for number, c := range open {
			times[number] = c.first + min(step, (highest[number]-c.first+1)/2)
		}
		found, err := log.firstSince(ctx, times)
		if err != nil {
			return err
		}
		for _, r := range found {
			c, asked := open[r.partition]
			if !asked {
				continue
			}
			if r.offset >= 0 && r.offset < c.records[0].Offset {
				c.first = clamp(r.time, times[r.partition], maxTime+1)
			} else {
				highest[r.partition] = times[r.partition] - 1
			}
			if c.first >= highest[r.partition] {
				c.latest, c.timed = c.first, true
				delete(open, r.partition)
			}
		}
	}
	return nil
}

// topicLog is the pageLog of a cluster.
type topicLog struct {
	*fetch.Log
	offline error
}

// openTopicLog returns a scan for each partition, with its cursor at the start of the span.
func openTopicLog(ctx context.Context, cl *kgo.Client, topic string, partitions []int32, span Span) (*topicLog, []*scan, error) {
	t, err := TopicMetadata(ctx, cl, topic)
	if err != nil {
		return nil, nil, err
	}
	log := &topicLog{Log: &fetch.Log{Client: cl, Topic: topic, ID: t.TopicID, Timeout: pageStall}}
	bounds, err := ListBounds(ctx, cl, Selection{Topics: []string{topic}, Partitions: partitions, Span: span, Offline: func(err error) { log.offline = err }})
	var scans []*scan
	for _, p := range slices.SortedFunc(maps.Keys(bounds), ComparePartitions) {
		b := bounds[p]
		from, until := span.resolve(*b)
		s := &scan{Scan: fetch.Scan{Partition: p.Number, Start: b.Start, End: b.End}, logStart: b.Start, cursor: from, offline: b.offline, epoch: b.epoch}
		if until >= 0 {
			s.Start, s.End = from, until
		}
		scans = append(scans, s)
	}
	return log, scans, err
}

// pageStall is how long a page waits for a leader or the bucket.
const pageStall = 8 * time.Second

func (l *topicLog) fetch(ctx context.Context, scans []*scan) (chunks []chunk, _ error) {
	asked, byPartition := make([]*fetch.Scan, len(scans)), map[int32]*scan{}
	for i, s := range scans {
		asked[i], byPartition[s.Partition] = &s.Scan, s
	}
	read, err := l.Read(ctx, asked...)
	for _, c := range read {
		chunks = append(chunks, chunk{byPartition[c.Partition], c.Records, c.After, c.HighWatermark})
	}
	return chunks, err
}

func (l *topicLog) firstSince(ctx context.Context, times map[int32]int64) (found []rank, _ error) {
	asked := map[Partition]int64{}
	for number, ms := range times {
		asked[Partition{Topic: l.Topic, Number: number}] = ms
	}
	listed, err := fetch.ListOffsets(ctx, l.Client, asked, false)
	for p, first := range listed {
		found = append(found, rank{first.Timestamp, p.Number, first.Offset})
	}
	return found, err
}

package protocol

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FetchVerdict is what a response to a consumer's Fetch says of one partition.
type FetchVerdict uint8

const (
	// FetchAgain says nothing of the log. For example, other partitions have filled the response.
	FetchAgain FetchVerdict = iota
	// FetchThrottled says nothing of the log either: a quota has kept all records out of the response.
	// Kafka then omits the partitions, and Ottla leaves them empty.
	FetchThrottled
	// FetchRecords has batches.
	FetchRecords
	// FetchEnd means that the offset has reached the limit.
	FetchEnd
	// FetchGap means that the broker's disk has no batch between the offset and the limit. Either
	// compaction has left none, or they are in remote storage. Only ListOffsets can tell which.
	FetchGap
	// FetchOutOfRange means that retention has removed the offset, or that the log ends before it.
	FetchOutOfRange
	// FetchFailed is any other error.
	FetchFailed
)

// FetchAnswer is a verdict with the part of the response that it rests on.
type FetchAnswer struct {
	Verdict FetchVerdict
	// Code is the error of the response or of the partition.
	Code Code
	// Limit is the high watermark, or for read_committed the last stable offset.
	Limit int64
	// Got is nil if the response lacks the partition.
	Got *kmsg.FetchResponseTopicPartition
}

// fetchKey has the name of a topic up to version 12, and then its id.
type fetchKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// JudgeFetch returns an answer for each partition of a request without a session, in the request's order.
// It is the only place that decides what a response without records means.
func JudgeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) []FetchAnswer {
	got, hasRecords := map[fetchKey]*kmsg.FetchResponseTopicPartition{}, false
	for _, t := range resp.Topics {
		for i, p := range t.Partitions {
			got[fetchKey{t.Topic, t.TopicID, p.Partition}] = &t.Partitions[i]
			hasRecords = hasRecords || len(p.RecordBatches) > 0
		}
	}
	// A quota can hold records back, and pass while the request waits. The response then has no throttle time.
	mayHaveWaited := req.MinBytes > 0 && req.MaxWaitMillis > 0
	answers := make([]FetchAnswer, 0, len(got))
	for _, t := range req.Topics {
		for _, asked := range t.Partitions {
			p := cmp.Or(got[fetchKey{id: t.TopicID, partition: asked.Partition}], got[fetchKey{topic: t.Topic, partition: asked.Partition}])
			a := FetchAnswer{Code: Code(resp.ErrorCode), Got: p}
			if p != nil {
				a.Code, a.Limit = cmp.Or(a.Code, Code(p.ErrorCode)), p.HighWatermark
				if req.IsolationLevel != 0 {
					a.Limit = p.LastStableOffset
				}
			}
			switch {
			case a.Code == OffsetOutOfRange:
				a.Verdict = FetchOutOfRange
			case a.Code != None:
				a.Verdict = FetchFailed
			case p != nil && len(p.RecordBatches) > 0:
				a.Verdict = FetchRecords
			case p != nil && a.Limit >= 0 && asked.FetchOffset >= a.Limit:
				a.Verdict = FetchEnd
			case resp.ThrottleMillis > 0 && !hasRecords:
				a.Verdict = FetchThrottled
			case asked.FetchOffset < a.Limit && !hasRecords && !mayHaveWaited:
				a.Verdict = FetchGap
			}
			answers = append(answers, a)
		}
	}
	return answers
}

// Throttled tells whether the whole request is to be repeated after the throttle time.
func (a FetchAnswer) Throttled() bool { return a.Verdict == FetchThrottled }

package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestJudgeFetch(t *testing.T) {
	type partition = kmsg.FetchResponseTopicPartition
	behind := partition{HighWatermark: 9, LastStableOffset: 5}
	other := partition{Partition: 1, HighWatermark: 9, RecordBatches: []byte{1}}
	for _, c := range []struct {
		name string
		req  kmsg.FetchRequest
		resp kmsg.FetchResponse
		got  []partition
		want FetchVerdict // at offset 5 of partition 0
	}{
		{name: "records", got: []partition{{RecordBatches: []byte{1}}}, want: FetchRecords},
		{name: "records before a pause", resp: kmsg.FetchResponse{ThrottleMillis: 1}, got: []partition{{RecordBatches: []byte{1}}}, want: FetchRecords},
		{name: "Kafka's quota", resp: kmsg.FetchResponse{ThrottleMillis: 1}, want: FetchThrottled},
		{name: "Ottla's quota", resp: kmsg.FetchResponse{ThrottleMillis: 1}, got: []partition{behind}, want: FetchThrottled},
		{name: "a quota that passed during the wait", req: kmsg.FetchRequest{MinBytes: 1, MaxWaitMillis: 1}, got: []partition{behind}, want: FetchAgain},
		{name: "no room", got: []partition{other, behind}, want: FetchAgain},
		{name: "no room before a pause", resp: kmsg.FetchResponse{ThrottleMillis: 1}, got: []partition{other, behind}, want: FetchAgain},
		{name: "omitted", want: FetchAgain},
		{name: "no high watermark", got: []partition{{HighWatermark: -1}}, want: FetchAgain},
		{name: "compacted", got: []partition{behind}, want: FetchGap},
		{name: "the end", got: []partition{{HighWatermark: 5}}, want: FetchEnd},
		{name: "an open transaction", req: kmsg.FetchRequest{IsolationLevel: 1}, got: []partition{behind}, want: FetchEnd},
		{name: "removed", got: []partition{{ErrorCode: int16(OffsetOutOfRange)}}, want: FetchOutOfRange},
		{name: "refused", got: []partition{{ErrorCode: int16(TopicAuthorizationFailed)}}, want: FetchFailed},
		{name: "all refused", resp: kmsg.FetchResponse{ErrorCode: int16(UnknownTopicID), ThrottleMillis: 1}, want: FetchFailed},
	} {
		id := [16]byte{1}
		AddToFetch(&c.req, FetchFrom{Topic: "t", TopicID: id, Offset: 5})
		AddToFetch(&c.req, FetchFrom{Topic: "t", TopicID: id, Partition: 1})
		for _, topic := range []kmsg.FetchResponseTopic{{Topic: "t"}, {TopicID: id}} {
			if topic.Partitions = slices.Clone(c.got); c.got != nil {
				c.resp.Topics = []kmsg.FetchResponseTopic{topic}
			}
			if got := JudgeFetch(&c.req, &c.resp); len(got) != 2 || got[0].Verdict != c.want {
				t.Errorf("%s: got %+v, want verdict %d", c.name, got, c.want)
			}
		}
	}
}

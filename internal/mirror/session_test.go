package mirror

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// scriptedSource notes its requests as "ID/EPOCH PARTITION@OFFSET… -FORGOTTEN…", and gives the responses in turn.
type scriptedSource struct {
	asked     string
	responses []*kmsg.FetchResponse
}

func (s *scriptedSource) Request(_ context.Context, r kmsg.Request) (kmsg.Response, error) {
	req := r.(*kmsg.FetchRequest)
	s.asked += fmt.Sprintf("%d/%d", req.SessionID, req.SessionEpoch)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			s.asked += fmt.Sprintf(" %d@%d", p.Partition, p.FetchOffset)
		}
	}
	for _, t := range req.ForgottenTopics {
		s.asked += fmt.Sprint(" -", t.Partitions[0])
	}
	s.asked += ";"
	resp := s.responses[0]
	if s.responses = s.responses[1:]; resp == nil {
		return nil, errors.New("the connection has ended")
	}
	return resp, nil
}

func TestSession(t *testing.T) {
	type (
		got       = kmsg.FetchResponseTopicPartition
		responses = []*kmsg.FetchResponse
	)
	answer := func(id int32, partitions ...got) *kmsg.FetchResponse {
		return &kmsg.FetchResponse{SessionID: id, Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: partitions}}}
	}
	end := func(partition int32, offset int64) got { return got{Partition: partition, HighWatermark: offset} }
	records := got{Partition: 1, HighWatermark: 9, RecordBatches: []byte{1}}
	const left = -1
	var s session
	for _, step := range []struct {
		name        string
		offsets     [2]int64
		responses   responses
		asked, ends string
	}{
		{"a source without sessions", [2]int64{5, 7}, responses{answer(0, end(0, 5), end(1, 7))}, "0/0 0@5 1@7;", " 5 7"},
		{"the first fetch", [2]int64{5, 7}, responses{answer(3, end(0, 5), end(1, 7))}, "0/0 0@5 1@7;", " 5 7"},
		{"no change", [2]int64{5, 7}, responses{answer(3)}, "3/1;", " 5 7"},
		{"records", [2]int64{5, 7}, responses{answer(3, records)}, "3/2;", " 5 9"},
		{"a partition is left out", [2]int64{5, left}, responses{answer(3)}, "3/3 -1;", " 5"},
		{"it returns", [2]int64{5, 9}, responses{answer(3, end(1, 9))}, "3/4 1@9;", " 5 9"},
		{
			"a lost session", [2]int64{5, 9},
			responses{{ErrorCode: int16(protocol.FetchSessionIDNotFound)}, answer(4, end(0, 5), end(1, 9))}, "3/5;3/0 0@5 1@9;", " 5 9",
		},
		{"a quota proves no end", [2]int64{5, 9}, responses{{SessionID: 4, ThrottleMillis: 10}}, "4/1;", " ? ?"},
		{"after it", [2]int64{5, 9}, responses{answer(0, end(0, 5), end(1, 9))}, "4/-1 0@5 1@9;", " 5 9"},
		{"a new session", [2]int64{5, 9}, responses{answer(6, end(0, 5), end(1, 9))}, "0/0 0@5 1@9;", " 5 9"},
		{"no response", [2]int64{5, 9}, responses{nil}, "6/1;", ""},
		{"after that", [2]int64{5, 9}, responses{answer(7, end(0, 5), end(1, 9))}, "6/0 0@5 1@9;", " 5 9"},
		{"a partition waits", [2]int64{5, 9}, responses{answer(7, end(0, 6))}, "7/1;", " 6 9"},
		{"so the order is ours again", [2]int64{5, 9}, responses{answer(0, end(0, 6), end(1, 9))}, "7/-1 0@5 1@9;", " 6 9"},
	} {
		all, source := kmsg.NewPtrFetchRequest(), &scriptedSource{responses: step.responses}
		for partition, offset := range step.offsets {
			if offset != left {
				protocol.AddToFetch(all, protocol.FetchFrom{Topic: "t", Partition: int32(partition), Offset: offset})
			}
		}
		f, _ := s.fetch(t.Context(), source, all)
		ends := ""
		for _, a := range f.answers {
			if a.Got == nil {
				ends += " ?"
			} else {
				ends += fmt.Sprint(" ", a.Got.HighWatermark)
			}
		}
		if source.asked != step.asked || ends != step.ends {
			t.Fatalf("%s: asked %q, and has the ends %q", step.name, source.asked, ends)
		}
	}
}

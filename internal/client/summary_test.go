package client

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A partition without a leader has no known end. Its readers have not caught up.
func TestUnknownEndIsNoLagOfZero(t *testing.T) {
	s := &Summary{Topics: map[string]*TopicSummary{"t": {Ends: []int64{10, -1}, starts: []int64{0, 0}}}, Groups: map[string]*GroupSummary{}}
	committed := kadm.FetchOffsetsResponses{}
	for name, partitions := range map[string][]int32{"both": {0, 1}, "first": {0}, "second": {1}} {
		offsets := map[int32]kadm.OffsetResponse{}
		for _, p := range partitions {
			offsets[p] = kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: p, At: 3}}
		}
		s.Groups[name] = &GroupSummary{TopicLags: map[string]int64{}}
		committed[name] = kadm.FetchOffsetsResponse{Fetched: kadm.OffsetResponses{"t": offsets}}
	}
	s.addLags(committed)
	if got := fmt.Sprint(s.Groups["both"].Lag, s.Groups["first"].Lag, s.Groups["second"].Lag, s.Topics["t"].Lag, s.Lag); got != "-1 7 -1 -1 -1" {
		t.Error(got)
	}
}

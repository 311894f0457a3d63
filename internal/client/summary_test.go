package client

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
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

func TestUntoldOffsetsAreNoLagOfZero(t *testing.T) {
	s := &Summary{Groups: map[string]*GroupSummary{"g": {}}}
	s.addLags(kadm.FetchOffsetsResponses{"g": {Err: kerr.CoordinatorNotAvailable}})
	if s.Groups["g"].Lag != UnknownLag || !s.LacksOffsets {
		t.Errorf("%+v in %+v", s.Groups["g"], s)
	}
}

// Without a quorum nobody fences a dead broker, so the metadata looks healthy.
func TestSilentBrokerMarksItsPartitions(t *testing.T) {
	s := &Summary{Brokers: map[int32]*KnownBroker{1: {State: BrokerOnline}, 2: {State: BrokerSilent}}, Topics: map[string]*TopicSummary{"t": {}}}
	for _, isr := range [][]int32{{1}, {1, 2}, {2, 1}, {2}} {
		s.countSilent("t", kmsg.MetadataResponseTopicPartition{Leader: isr[0], ISR: isr})
	}
	if got := s.Topics["t"]; got.Silent != 2 || got.SilentFollower != 1 {
		t.Errorf("%+v", got)
	}
}

func TestGroupsMayLackTheirCoordinator(t *testing.T) {
	for name, c := range map[string]struct {
		broker   BrokerState
		offsets  *TopicSummary
		withLogs map[string]bool
		want     bool
	}{
		"all brokers run":         {BrokerOnline, nil, nil, false},
		"the offsets have moved":  {BrokerOffline, &TopicSummary{}, nil, false},
		"the offsets are offline": {BrokerOffline, &TopicSummary{Offline: 1}, nil, true},
		"the offsets are hidden":  {BrokerOffline, nil, nil, true},
		"there are no offsets":    {BrokerOffline, nil, map[string]bool{"t": true}, false},
	} {
		s := &Summary{Brokers: map[int32]*KnownBroker{1: {State: c.broker}}, Topics: map[string]*TopicSummary{config.OffsetsTopic: c.offsets}}
		if got := s.mayLackCoordinator(c.withLogs); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

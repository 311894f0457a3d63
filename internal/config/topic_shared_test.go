package config

import "testing"

func TestSharedTopics(t *testing.T) {
	var s SharedTopics
	throttled := func(pairs int) Topic {
		return Topic{LeaderThrottled: ThrottledReplicas{Pairs: make([]PartitionReplica, pairs)}}
	}
	usual := s.Share(throttled(1))
	for pairs := 2; pairs < 3*maxSharedTopics; pairs++ {
		if got := len(s.Share(throttled(pairs)).LeaderThrottled.Pairs); got != pairs {
			t.Fatalf("a config with %d pairs, want %d", got, pairs)
		}
		if s.Share(throttled(1)) != usual || len(s.recent) > maxSharedTopics {
			t.Fatalf("the usual config was copied, or %d are too many", len(s.recent))
		}
	}
}

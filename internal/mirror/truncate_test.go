package mirror

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/mirror/link"
)

func TestOnlyStoppedTopicsAreTruncated(t *testing.T) {
	for name, c := range map[string]struct {
		phase      config.MirrorPhase
		cutMs      int64
		partitions int
		want       bool
	}{
		"held":                     {config.Held, 0, 1, true},
		"paused at a cut":          {config.Paused, 9, 1, true},
		"paused by an operator":    {config.Paused, 0, 1, false},
		"resumed":                  {config.Mirroring, 9, 1, false},
		"opened meanwhile":         {config.FailingOver, 9, 1, false},
		"writable":                 {"", 9, 1, false},
		"a partition is not saved": {config.Held, 0, 0, false},
	} {
		v, all := topicView(t, c.phase, note{}), map[string]link.Truncation{"t": {Cuts: make([]link.Cut, c.partitions)}}
		v.CutMs = c.cutMs
		if err := v.checkStopped(all); (err == nil) != c.want || !c.want && new(mirror).truncate(t.Context(), v, &link.Command{Truncations: all}, nil) == nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNextStepOfATruncation(t *testing.T) {
	const done, waits = "done", "waits"
	cuts := []link.Cut{{Offset: 4, Aborted: []link.Transaction{{FirstOffset: 2}}}}
	for name, c := range map[string]struct {
		leader          link.Partition
		compacted, anew bool
		want            string
	}{
		"a tail":                   {leader: link.Partition{LeaderEpoch: leaderEpoch, End: 4, LogEnd: 5}, want: "[{0 4 false}]"},
		"compacted":                {leader: link.Partition{LeaderEpoch: leaderEpoch, LogEnd: 4}, compacted: true, want: "[{0 2 true}]"},
		"anew":                     {leader: link.Partition{LeaderEpoch: leaderEpoch, LogEnd: 1}, anew: true, want: "[{0 0 false}]"},
		"at the cut":               {leader: link.Partition{LeaderEpoch: leaderEpoch, LogEnd: 4}, want: done},
		"below the cut":            {leader: link.Partition{LeaderEpoch: leaderEpoch, LogEnd: 3}, want: done},
		"no leader":                {leader: link.Partition{Leader: -1, LeaderEpoch: -1}, want: waits},
		"a former leader":          {leader: link.Partition{LeaderEpoch: leaderEpoch - 1, LogEnd: 4}, want: waits},
		"a log that may grow":      {leader: link.Partition{LeaderEpoch: leaderEpoch, Recovering: true}, want: waits},
		"a later leader is done":   {leader: link.Partition{LeaderEpoch: leaderEpoch + 1, LogEnd: 4}, want: done},
		"a later leader with more": {leader: link.Partition{LeaderEpoch: leaderEpoch + 1, LogEnd: 5}, want: waits},
	} {
		all := map[string]link.Truncation{"t": {Cuts: cuts, Compacted: c.compacted, Anew: c.anew}}
		change, waiting := planTruncations(topicView(t, config.Held, note{CompleteMs: 9}), statusWith(c.leader), all)
		got := waits
		if waiting == "" {
			got = done
		} else if len(change.Topics) > 0 {
			got = fmt.Sprint(change.Topics[0].Truncate)
		}
		// An empty log has missed no tombstone, so its note must lose CompleteMs.
		if got != c.want || strings.Contains(encode(change), "since_ms") != c.anew || strings.Contains(encode(change), "complete_ms") {
			t.Errorf("%s: got %s, want %s: %+v", name, got, c.want, change)
		}
	}
}

func TestTruncationsFitInOneChange(t *testing.T) {
	const partitions = controller.MaxTruncations + 1
	v, status := topicView(t, config.Held, note{}), statusWith(link.Partition{LeaderEpoch: leaderEpoch, LogEnd: 1})
	for id := int32(1); id < partitions; id++ {
		v, status.Topics[0].Partitions = v.with(t, partitionRecord(id)), append(status.Topics[0].Partitions, status.Topics[0].Partitions[0])
	}
	change, _ := planTruncations(v, status, map[string]link.Truncation{"t": {Cuts: make([]link.Cut, partitions)}})
	if got := len(change.Topics[0].Truncate); got != controller.MaxTruncations {
		t.Errorf("the change has %d truncations", got)
	}
}

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/protocol"
)

// Election is the change of one partition's leader.
type Election struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"` // before the election; -1: none
	// Candidate is the replica that the controller is expected to choose; -1: none can lead.
	// After an unclean election it is the one that was chosen.
	Candidate int32 `json:"candidate"`
	// Empty means that the candidate has lost its log, so the partition begins without records.
	Empty bool `json:"empty,omitempty"`
	// Replicas and Loss are set for an unclean election. Loss is nil without a candidate.
	Replicas []ReplicaEnd  `json:"replicas,omitempty"`
	Loss     *ElectionLoss `json:"loss,omitempty"`
	Elected  bool          `json:"elected"`
	Error    *Problem      `json:"error,omitempty"`
}

// electionsPerRequest stays below what a controller takes in one request.
const electionsPerRequest = 1000

// PlanElections lists the partitions that their preferred replica does not lead, or with
// unclean those without a leader. nil means all topics.
func PlanElections(ctx context.Context, cl *kgo.Client, topics []string, unclean bool) ([]Election, error) {
	meta, err := MetadataOf(ctx, cl, topics)
	if err != nil {
		return nil, err
	}
	plan, brokers := []Election{}, BrokerIDs(meta)
	var ends map[partitionID]protocol.LogEnds
	if unclean {
		ends = askLogEnds(ctx, cl, meta)
	}
	for _, t := range meta.Topics {
		if err := ErrorForCode(t.ErrorCode, nil); err != nil {
			return nil, fmt.Errorf("topic %s: %w", Deref(t.Topic), err)
		}
		for _, p := range t.Partitions {
			if len(p.Replicas) == 0 || p.Leader == p.Replicas[0] || unclean && p.Leader >= 0 {
				continue
			}
			e := Election{Topic: Deref(t.Topic), Partition: p.Partition, Leader: p.Leader, Candidate: -1}
			running := except(p.Replicas, except(p.Replicas, brokers))
			switch online := except(running, p.OfflineReplicas); {
			case unclean:
				e.compare(p.Replicas, running, online, ends[partitionID{t.TopicID, p.Partition}])
			case slices.Contains(online, p.Replicas[0]) && slices.Contains(p.ISR, p.Replicas[0]):
				e.Candidate = p.Replicas[0]
			}
			plan = append(plan, e)
		}
	}
	slices.SortFunc(plan, func(a, b Election) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return plan, nil
}

// Elect holds the elections (KIP-460) and notes each result in plan.
func Elect(ctx context.Context, cl *kgo.Client, plan []Election, unclean bool) {
	how := kadm.ElectPreferredReplica
	if unclean {
		how = kadm.ElectLiveReplica
	}
	for some := range slices.Chunk(plan, electionsPerRequest) {
		var set kadm.TopicsSet
		for _, e := range some {
			set.Add(e.Topic, e.Partition)
		}
		results, err := kadm.NewClient(cl).ElectLeaders(ctx, how, set)
		for i := range some {
			e := &some[i]
			switch r, answered := results[e.Topic][e.Partition]; {
			case !answered:
				e.Error = NewProblem(cmp.Or(err, errors.New("the answer lacks this partition")), "")
			case !errors.Is(r.Err, kerr.ElectionNotNeeded):
				e.Error = NewProblem(r.Err, r.ErrMessage)
			}
			e.Elected = e.Error == nil
		}
	}
	if unclean {
		noteWinners(ctx, cl, plan)
	}
}

// noteWinners replaces the expected leaders by the elected ones: of equal logs, the controller
// prefers the last leader's. It waits a second for the metadata to show them.
func noteWinners(ctx context.Context, cl *kgo.Client, plan []Election) {
	type id struct {
		topic     string
		partition int32
	}
	open := map[id]*Election{}
	for i := range plan {
		if e := &plan[i]; e.Elected {
			open[id{e.Topic, e.Partition}] = e
		}
	}
	for try := 0; try < 20 && len(open) > 0; try++ {
		time.Sleep(time.Duration(min(try, 1)) * 50 * time.Millisecond)
		meta, err := MetadataOf(ctx, cl, nil)
		if err != nil {
			return
		}
		for _, t := range meta.Topics {
			for _, p := range t.Partitions {
				if k := (id{Deref(t.Topic), p.Partition}); open[k] != nil && p.Leader >= 0 {
					open[k].Candidate = p.Leader
					delete(open, k)
				}
			}
		}
	}
}

package rewind

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

const kindRewind service.Kind = 8

// request names the shards, so that a broker which no longer has one says so.
type request struct {
	Topic  string
	Shards []int32
	// Targets keeps the name that release 0.8.0 sends and expects.
	Targets *coordinator.RewindTargets `json:"Cuts"`
	// Planned means that an operator has asked for the targets, so health does not warn of them.
	Planned bool `json:",omitempty"`
}

// Planned sets groups back for logs that were truncated on purpose, and take no records yet.
func (s *Service) Planned(ctx context.Context, topics map[string]map[int32]coordinator.RewindTarget) error {
	for some := range chunksOf(topics) {
		targets := &coordinator.RewindTargets{Topics: some, UntilMs: s.host.Now().Add(maxWait).UnixMilli()}
		for err := s.tellAll(ctx, targets, true); err != nil; err = s.tellAll(ctx, targets, true) {
			if !xsync.Sleep(ctx, longestPause) {
				return fmt.Errorf("the groups are not set back: %w", err)
			}
		}
	}
	return nil
}

// chunksOf yields parts with at most maxTargets each.
func chunksOf(topics map[string]map[int32]coordinator.RewindTarget) iter.Seq[map[string]map[int32]coordinator.RewindTarget] {
	return func(yield func(map[string]map[int32]coordinator.RewindTarget) bool) {
		some, n := map[string]map[int32]coordinator.RewindTarget{}, 0
		for _, topic := range slices.Sorted(maps.Keys(topics)) {
			for _, partition := range slices.Sorted(maps.Keys(topics[topic])) {
				if n == maxTargets {
					if !yield(some) {
						return
					}
					some, n = map[string]map[int32]coordinator.RewindTarget{}, 0
				}
				if some[topic] == nil {
					some[topic] = map[int32]coordinator.RewindTarget{}
				}
				some[topic][partition], n = topics[topic][partition], n+1
			}
		}
		yield(some)
	}
}

// tellAll makes one attempt at each shard of the cluster.
func (s *Service) tellAll(ctx context.Context, targets *coordinator.RewindTargets, planned bool) error {
	if len(targets.Topics) == 0 {
		return nil
	}
	var calls []func() error
	for _, topic := range slices.Sorted(maps.Keys(s.shards)) {
		shards := byLeader(s.host.Image().TopicByName(topic))
		for _, broker := range slices.Sorted(maps.Keys(shards)) {
			calls = append(calls, func() error { return s.tell(ctx, broker, request{topic, shards[broker], targets, planned}) })
		}
	}
	return together(len(calls), func(i int) error { return calls[i]() })
}

// byLeader also takes a topic that is nil.
func byLeader(t *metadata.Topic) map[int32][]int32 {
	shards := map[int32][]int32{}
	if t != nil {
		for p := range t.Partitions() {
			shards[p.Leader] = append(shards[p.Leader], p.ID)
		}
	}
	return shards
}

func (s *Service) tell(ctx context.Context, broker int32, r request) error {
	if broker == metadata.NoLeader {
		return fmt.Errorf("partition %d of %s has no leader", r.Shards[0], r.Topic)
	}
	call := service.Call{Kind: kindRewind, Request: &service.JSON[request]{Value: r}, Response: &service.JSON[struct{}]{}}
	if err := s.host.CallBroker(ctx, broker, call); err != nil {
		return fmt.Errorf("the coordinator of %s on broker %d: %w", r.Topic, broker, err)
	}
	return nil
}

// answer is step 3.
func (s *Service) answer(ctx context.Context, message *service.JSON[request]) (recordschema.Value, error) {
	r := &message.Value
	t := s.host.Image().TopicByName(r.Topic)
	if t == nil || s.shards[r.Topic] == nil || r.Targets == nil || len(r.Shards) > t.NumPartitions() {
		return nil, protocol.InvalidRequest
	}
	return &service.JSON[struct{}]{}, together(len(r.Shards), func(i int) error { return s.rewindShard(ctx, r, r.Shards[i]) })
}

// rewindShard flushes what it has changed. With page-cache, a second power loss could otherwise
// keep the new records, and bring the old positions back.
func (s *Service) rewindShard(ctx context.Context, r *request, shard int32) error {
	rewound, err := s.shards[r.Topic](ctx, shard, r.Targets)
	if len(rewound) == 0 {
		return err
	}
	if !r.Planned {
		s.noteRewound(rewound)
	}
	p, failure := s.host.Replicas.Partition(r.Topic, shard)
	if failure == nil {
		failure = p.Flush()
	}
	return cmp.Or(err, failure)
}

// together makes n calls at once, and returns the first error.
func together(n int, do func(i int) error) error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = do(i) })
	}
	calls.Wait()
	return cmp.Or(errs...)
}

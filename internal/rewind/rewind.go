// Package rewind sets groups back after a log has lost records, so that they read the new records
// which get the same offsets (G11).
//
//  1. A leader that may lack records refuses producers. It comes from an unclean election, as after a
//     power loss with page-cache, or its folder was missing. Consumers may read, and learn that they are out of range.
//  2. It tells the end of its log to all coordinators of groups and of share groups.
//  3. They lower each position beyond that end, and name it in the log and in health.
//  4. The leader takes records when all have answered, or after maxWait with a warning.
//  5. Meanwhile a leader that may be behind the last one decides its transactions (txn.Coordinator.Decide).
//     It takes no transactional producer before that, however long the coordinators are away.
//  6. Health names the partition, because no broker knows the positions that are kept elsewhere.
//     It stops when the last leader shows that nothing was lost (replica.Loss).
//
// Rejected: judging a position by its leader epoch when it is read. Many clients commit none, and
// the coordinator's own may be too old, which would repeat records after an ordinary failover.
//
// Start reading at Service.rewind. coordinators.go is steps 2 and 3.
package rewind

import (
	"context"
	"slices"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

const (
	// maxWait is how long a leader refuses producers for the coordinators, and how long it waits for the last leader.
	maxWait = 15 * time.Second
	// The pause between two attempts doubles from firstPause to longestPause.
	firstPause   = 5 * time.Millisecond
	longestPause = 250 * time.Millisecond
	// longestDecidePause is longer, because each attempt writes a record to each coordinator that answers.
	longestDecidePause = 2 * time.Second
	// maxTargets keeps a request below the frame limit.
	maxTargets = 5000
)

// Shard sets back the positions in one partition of an internal topic. It may return some
// together with an error.
type Shard func(ctx context.Context, shard int32, targets *coordinator.RewindTargets) ([]coordinator.Rewound, error)

// Decide ends open transactions, and returns the topics in which it has aborted any. With patient
// it aborts none while the last leader may yet show that nothing is lost.
type Decide func(ctx context.Context, leaders []replica.Leadership, patient bool) (aborted []string)

// Service implements service.Service.
type Service struct {
	host   service.Host
	shards map[string]Shard // by internal topic
	decide Decide
	ctx    context.Context
	stop   context.CancelFunc
	tasks  sync.WaitGroup

	mu      sync.Mutex
	elected []leader // since the last Follow
	// overdue are the leaders that were undecided after twice maxWait.
	overdue []leader
	// losses are the partitions of shortened. A value is nil after a second loss.
	losses map[storage.TopicPartition]*replica.Loss

	shortened, rewound, unchecked, aborted notice
}

// leader is a partition that waits in a leader epoch.
type leader = replica.Leadership

// Open takes the coordinators of this node by their internal topics.
func Open(host service.Host, shards map[string]Shard, decide Decide) *Service {
	s := &Service{host: host, shards: shards, decide: decide}
	s.ctx, s.stop = context.WithCancel(context.Background())
	service.Serve(host.Router, kindRewind, s.answer)
	host.Replicas.UseRewind(s.begin)
	return s
}

// begin takes a new leader that may lack records.
func (s *Service) begin(p *replica.Partition, epoch int32) {
	l := leader{Partition: p, Epoch: epoch}
	switch topic := p.TopicPartition().Topic; {
	case topic == config.TransactionsTopic:
		return // its coordinator ends the recovery when it has fenced its producers
	case !config.IsInternal(topic) && !p.Rewinding():
		s.noteShortened(l)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.elected = append(s.elected, l)
}

// Follow begins the rewind of the partitions that were elected together.
func (s *Service) Follow(*metadata.Image, *metadata.Delta) { s.Retry() }

// Retry is Follow for the partitions that were opened late.
func (s *Service) Retry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if elected := s.elected; len(elected) > 0 && s.ctx.Err() == nil {
		s.tasks.Go(func() { s.afterTier(elected) })
	}
	s.elected = nil
}

// Close implements service.Service.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.tasks.Wait()
}

// afterTier rewinds each partition when its end is known: a tiered log may continue behind the bucket.
func (s *Service) afterTier(waiting []leader) {
	for {
		var ready []leader
		waiting = slices.DeleteFunc(waiting, func(l leader) bool {
			if l.Partition.Recovering() {
				return false
			}
			ready = append(ready, l)
			return true
		})
		for some := range slices.Chunk(ready, maxTargets) {
			s.tasks.Go(func() { s.rewind(some) })
			s.tasks.Go(func() { s.decideAll(some) })
		}
		if len(waiting) == 0 || !xsync.Sleep(s.ctx, longestPause) {
			return
		}
	}
}

// rewind does steps 2 to 4.
func (s *Service) rewind(all []leader) {
	ctx, cancel := context.WithTimeout(s.ctx, maxWait)
	defer cancel()
	var leaders []leader
	for _, l := range all {
		if l.Partition.Rewinding() {
			s.noteShortened(l)
			leaders = append(leaders, l)
		} else {
			l.Partition.EndRewind(l.Epoch) // no group has a position there
		}
	}
	s.rewindGroups(ctx, leaders)
	if s.ctx.Err() != nil {
		return // the next start repeats it
	}
	for _, l := range leaders {
		l.Partition.EndRewind(l.Epoch)
	}
}

func (s *Service) rewindGroups(ctx context.Context, leaders []leader) {
	until := s.host.Now().Add(maxWait).UnixMilli()
	var targets *coordinator.RewindTargets
	var err error
	for range (xsync.Backoff{First: firstPause, Max: longestPause}).Attempts(ctx) {
		targets = targetsOf(leaders, until)
		if err = s.tellAll(ctx, targets, false); err == nil {
			return
		}
	}
	if s.ctx.Err() == nil {
		s.noteUnchecked(targets, err)
	}
}

// decideAll is step 5.
func (s *Service) decideAll(all []leader) {
	leaders, began := slices.Clone(all), s.host.Elapsed()
	defer time.AfterFunc(2*maxWait, func() { s.noteOverdue(all) }).Stop()
	for range (xsync.Backoff{First: longestPause, Max: longestDecidePause}).Attempts(s.ctx) {
		if leaders = slices.DeleteFunc(leaders, decided); len(leaders) == 0 {
			return
		}
		aborted := s.decide(s.ctx, leaders, s.host.Elapsed() < began+maxWait)
		s.noteTopics(&s.aborted, aborted, "")
	}
}

func decided(l leader) bool { return !l.Partition.Undecided(l.Epoch) }

// targetsOf leaves out the partitions whose leader epoch is over.
func targetsOf(leaders []leader, untilMs int64) *coordinator.RewindTargets {
	targets := &coordinator.RewindTargets{Topics: map[string]map[int32]coordinator.RewindTarget{}, UntilMs: untilMs}
	for _, l := range leaders {
		end, err := l.Partition.EndIn(l.Epoch)
		if err != nil {
			continue
		}
		tp := l.Partition.TopicPartition()
		if targets.Topics[tp.Topic] == nil {
			targets.Topics[tp.Topic] = map[int32]coordinator.RewindTarget{}
		}
		targets.Topics[tp.Topic][tp.Partition] = coordinator.RewindTarget{TopicID: tp.TopicID, LeaderEpoch: l.Epoch, End: end}
	}
	return targets
}

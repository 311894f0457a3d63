package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/health"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
)

// Status describes a partition that this node leads.
type Status struct {
	// Known is false until the leader has the head. Tiered is false for a mere backup.
	Known, Tiered bool
	// The bucket has RemoteBytes of batches in so many Extents, up to the offset End.
	RemoteBytes, Extents, End int64
	// Closed segments wait for their upload, and some have been waiting for Lag.
	LagBytes    int64
	LagSegments int
	Lag         time.Duration
	// Err is why the last attempt failed, or nil.
	Err error
}

// Status is zero unless this node leads the partition, and its topic uses the bucket.
func (s *Service) Status(p *replica.Partition) (status Status) {
	l, h := s.headOf(p)
	if l == nil {
		return status
	}
	if err := l.failure.Load(); err != nil {
		status.Err = *err
	}
	if h == nil {
		return status
	}
	status.Known, status.Tiered, status.End = true, h.Tiered, h.End
	status.RemoteBytes, status.Extents = h.Size()
	log := p.Log()
	if closed := log.SegmentBase(math.MaxInt64); closed > h.End && !log.Config().Remote.CopyDisable {
		status.LagBytes, status.LagSegments = l.between(h.End, closed)
		if since := l.behindSince.Load(); since != never {
			status.Lag = s.options.Elapsed() - time.Duration(since)
		}
	}
	return status
}

// problems has what is wrong, by subject.
type problems struct {
	mu  sync.Mutex
	all map[string]problem
}

type problem struct {
	text  string
	until time.Duration
}

const (
	maxProblems = 32
	// Nothing repeats a read, so its problem counts for a time.
	readProblem = time.Minute
)

// set tells whether the subject is new. An empty text ends the problem.
func (p *problems) set(subject, text string, now, until time.Duration) (isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.all, func(_ string, x problem) bool { return x.until < now })
	_, known := p.all[subject]
	delete(p.all, subject)
	if text != "" && len(p.all) < maxProblems {
		p.all[subject] = problem{text, until}
	}
	return text != "" && !known
}

// report keeps the outcome of a repeated task, and logs the first of a series of failures.
func (s *Service) report(subject string, err error) { s.reportFor(math.MaxInt64/2, subject, err) }

func (s *Service) reportFor(lasts time.Duration, subject string, err error) {
	text, now := "", s.options.Elapsed()
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, coordinator.ErrNotCoordinator) && !errors.Is(err, errShared) && !errors.Is(err, ErrNoMarker) {
		text = fmt.Sprintf("%s fails: %v", subject, err)
	}
	if s.problems.set(subject, text, now, now+lasts) {
		s.options.Log.Warn(subject+" fails, trying again", "error", err)
	}
}

func (s *Service) reportDamage(h *extent.Head, damage *extent.DamageError) {
	named, now := *damage, s.options.Elapsed()
	named.Object = s.root() + named.Object
	text := fmt.Sprintf("%s-%d: %v; the cluster checks whether a replica has its records", h.Topic, h.Partition, &named)
	if s.problems.set(named.Object, text, now, now+readProblem) {
		s.options.Log.Error("records in the bucket cannot be served", "error", text)
		if s.options.Backup != nil {
			s.options.Backup.Suspect(damage.Object)
		}
	}
}

// Describe returns the figures of the partitions that this node leads. It lists those that wanted
// selects, if that is not nil. It makes no request.
func (s *Service) Describe(wanted func(topic string, partition int32) bool) *health.Bucket {
	b := health.NewBucket()
	b.Configured = true
	for p := range s.options.Replicas.All() {
		tp, log, status := p.TopicPartition(), p.Log(), s.Status(p)
		tiered := log.Config().Remote.Enable
		if p.Leader() != s.options.NodeID || !tiered && !status.Known {
			continue
		}
		described := status.describe(log.LocalStartOffset(), log.Size())
		if b.BucketUse = b.Plus(described.BucketUse); tiered {
			b.Topics[tp.Topic] = b.Topics[tp.Topic].Plus(described.BucketUse)
		}
		if wanted != nil && wanted(tp.Topic, tp.Partition) {
			b.SetPartition(tp.Topic, tp.Partition, new(described))
		}
	}
	return b
}

func (s Status) describe(localStart, localBytes int64) health.BucketPartition {
	described := health.BucketPartition{LocalStart: localStart, RemoteEnd: s.End, BucketUse: health.BucketUse{
		LocalBytes: localBytes, RemoteBytes: s.RemoteBytes, Extents: s.Extents,
		LagBytes: s.LagBytes, LagSegments: s.LagSegments, LagSeconds: s.Lag.Truncate(time.Millisecond).Seconds(),
	}}
	if !s.Known {
		described.Unknown, described.RemoteEnd = 1, -1
	}
	if s.Err != nil {
		described.Error = s.Err.Error()
	}
	return described
}

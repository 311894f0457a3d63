package backup

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/tier/extent"
)

const (
	// restoreCheck is how often the leaders of a topic that is being restored are asked.
	restoreCheck = time.Second
	maxProblem   = 1000
)

// restoring iterates over the topics that are being restored, and their sources.
func restoring(img *metadata.Image) iter.Seq2[*metadata.Topic, string] {
	return func(yield func(*metadata.Topic, string) bool) {
		for at, configs := range img.AllConfigs() {
			if from, is := configs[config.RestoreFrom]; is && at.Type == metadata.ResourceTopic && !yield(img.TopicByName(at.Name), from) {
				return
			}
		}
	}
}

// oldestInUse returns the lowest series from which a topic is being restored.
func oldestInUse(img *metadata.Image) int64 {
	oldest := int64(math.MaxInt64)
	for _, from := range restoring(img) {
		if source, err := point.ParseTopic(from); err == nil {
			oldest = min(oldest, source.Point.Series.Number)
		}
	}
	return oldest
}

// runRestores restores topics into the running cluster, while this node leads the catalog.
//
//  1. A client creates a topic with config.RestoreFrom. Its partitions refuse all clients.
//  2. This node asks their leaders to fill them (fill.go), again and again.
//  3. When all are done, the controller removes the config.
//
// Rejected: giving the new topic the extents of the old one. Their leader epochs are above its
// own, and its followers would need a way to begin in the middle.
func (s *Service) runRestores(ctx context.Context) {
	for sleep(ctx, restoreCheck) {
		img := s.o.Image()
		for t := range restoring(img) {
			done, problem := s.askToFill(ctx, t)
			if known, _ := img.Config(metadata.ResourceTopic, t.Name, config.RestoreProblem); !done && problem == known {
				continue
			}
			if err := s.reportRestore(ctx, t.ID, done, problem); err != nil {
				s.o.Log.Debug("the state of a restored topic is not recorded yet", "topic", t.Name, "error", err)
			} else if done {
				s.o.Log.Info("a topic is restored", "topic", t.Name)
			}
		}
	}
}

// askToFill sends each leader the topic id and its partitions. The answer says whether they are
// done, and has the text of a problem that repeating will not solve.
func (s *Service) askToFill(ctx context.Context, t *metadata.Topic) (done bool, problem string) {
	terms := map[int32][]term{}
	for p := range t.Partitions() {
		terms[p.Leader] = append(terms[p.Leader], term{p.ID, p.LeaderEpoch})
	}
	var unfinished atomic.Bool
	err := eachBroker(terms, func(broker int32, terms []term) error {
		r, err := s.ask(ctx, broker, askTimeout, appendList(kbin.AppendUuid([]byte{kindFill}, t.ID), terms))
		if err != nil || !r.Bool() {
			unfinished.Store(true)
		}
		if len(r.Src) > 0 {
			return errors.New(string(r.Src))
		}
		return nil
	})
	if err != nil {
		problem = protocol.Cut(err.Error(), maxProblem)
	}
	return !unfinished.Load(), problem
}

// term is a partition in a leader epoch.
type term struct{ Partition, LeaderEpoch int32 }

// filling is the state of this node's work on a topic. Service.mu guards it.
type filling struct {
	done     map[term]bool
	running  bool
	failures int           // attempts in a row that got nowhere
	retry    time.Duration // the Elapsed of the next attempt
	problem  string
}

// maxFailures is the number of failures that are not yet a problem.
const maxFailures = 5

func (s *Service) serveFill(r *kbin.Reader) ([]byte, error) {
	id, terms := r.Uuid(), readList[term](r)
	s.mu.Lock()
	defer s.mu.Unlock()
	current := map[metadata.UUID]*filling{}
	for t := range restoring(s.o.Image()) {
		current[t.ID] = cmp.Or(s.fillings[t.ID], &filling{done: map[term]bool{}})
	}
	s.fillings = current
	f := current[id]
	if f == nil || !r.Ok() || s.closed.Err() != nil {
		return nil, errNewLeaders
	}
	if terms = slices.DeleteFunc(terms, func(t term) bool { return f.done[t] }); len(terms) == 0 {
		return kbin.AppendBool(nil, true), nil
	}
	if !f.running && s.o.Elapsed() >= f.retry {
		f.running = true
		s.background.Go(func() { s.attempt(f, id, terms) })
	}
	return append(kbin.AppendBool(nil, false), f.problem...), nil
}

func (s *Service) attempt(f *filling, id metadata.UUID, terms []term) {
	err := s.fillTopic(s.closed, id, terms, func(t term, done bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f.done[t], f.failures, f.problem = done, 0, ""
	})
	if err != nil && s.closed.Err() == nil {
		s.o.Log.Warn("the restore of a topic is interrupted and will continue", "id", metadata.FormatUUID(id), "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.running = false; err == nil {
		return
	}
	f.failures++
	f.retry = s.o.Elapsed() + restoreCheck/2<<min(f.failures, maxFailures+1)
	if f.failures > maxFailures || extent.IsDamage(err) || errors.Is(err, point.ErrNoPoint) {
		f.problem = err.Error()
	}
}

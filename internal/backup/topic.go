package backup

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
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
//  2. Their leaders fill them (fill.go). This node asks how far they are, again and again.
//  3. When all are done, the controller removes the config.
//
// Rejected: giving the new topic the extents of the old one. Their leader epochs are above its
// own, and its followers would need a way to begin in the middle.
func (s *Service) runRestores(ctx context.Context) {
	for xsync.Sleep(ctx, restoreCheck) {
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
	id   metadata.UUID
	led  []*replica.Leadership
	done map[term]bool
	// running is set while runFill is.
	running  bool
	failures int // attempts in a row that got nowhere
	problem  string
}

// maxFailures is the number of failures that are not yet a problem.
const maxFailures = 5

func termOf(l *replica.Leadership) term { return term{l.Partition.TopicPartition().Partition, l.Epoch} }

// beginFill is the hook of the replicas.
func (s *Service) beginFill(l *replica.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := l.Partition.TopicPartition().TopicID
	f := cmp.Or(s.fillings[id], &filling{id: id, done: map[term]bool{}})
	s.fillings[id], f.led = f, append(f.led, l)
	if !f.running && s.closed.Err() == nil {
		f.running = true
		s.background.Go(func() { s.runFill(f) })
	}
}

// Follow forgets the topics that are restored or deleted.
func (s *Service) Follow(img *metadata.Image, _ *metadata.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.fillings, func(id metadata.UUID, _ *filling) bool {
		t := img.TopicByID(id)
		return t == nil || !controller.Restoring(img, t.Name)
	})
}

func (s *Service) serveFill(r *kbin.Reader) ([]byte, error) {
	id, terms := r.Uuid(), readList[term](r)
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fillings[id]
	if f == nil || !r.Ok() {
		return nil, errNewLeaders
	}
	if !slices.ContainsFunc(terms, func(t term) bool { return !f.done[t] }) {
		return kbin.AppendBool(nil, true), nil
	}
	return append(kbin.AppendBool(nil, false), f.problem...), nil
}

// runFill pauses first, so that one attempt has all partitions of a new topic, and reads the point once.
func (s *Service) runFill(f *filling) {
	for failures := 0; xsync.Sleep(s.closed, restoreCheck/2<<min(failures, maxFailures+1)); {
		left := s.unfilled(f)
		if len(left) == 0 {
			return
		}
		failures = s.attempt(f, left)
	}
}

// unfilled returns the leaderships that have work. Without any, runFill must end.
func (s *Service) unfilled(f *filling) []*replica.Leadership {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.led = slices.DeleteFunc(f.led, func(l *replica.Leadership) bool { return l.Context.Err() != nil || f.done[termOf(l)] })
	f.running = len(f.led) > 0
	return slices.Clone(f.led)
}

func (s *Service) attempt(f *filling, left []*replica.Leadership) (failures int) {
	err := s.fillTopic(s.closed, f.id, left, func(t term, done bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f.done[t], f.failures, f.problem = done, 0, ""
	})
	if err == nil || s.closed.Err() != nil {
		return 0
	}
	s.o.Log.Warn("the restore of a topic is interrupted and will continue", "id", metadata.FormatUUID(f.id), "error", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	f.failures++
	if f.failures > maxFailures || extent.IsDamage(err) || errors.Is(err, point.ErrNoPoint) {
		f.problem = err.Error()
	}
	return f.failures
}

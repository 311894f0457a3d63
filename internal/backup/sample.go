package backup

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// partitions iterates over the partitions of a point that a step asks for.
func partitions(img *metadata.Image, s step) iter.Seq2[extent.Key, *metadata.Partition] {
	return func(yield func(extent.Key, *metadata.Partition) bool) {
		for t := range img.Topics() {
			if !s.asks(t.Name) || !backedUp(img, t.Name) {
				continue
			}
			for p := range t.Partitions() {
				if !yield(extent.Key{TopicID: t.ID, Partition: p.ID}, p) {
					return
				}
			}
		}
	}
}

// leaders is the sampler that asks the leaders of img.
type leaders struct {
	*writer
	img *metadata.Image
	// stale are the partitions that the survey has not reached. Later steps leave them out.
	stale map[extent.Key]bool
}

// asked iterates over the partitions of a step.
func (l *leaders) asked(s step) iter.Seq2[extent.Key, *metadata.Partition] {
	return func(yield func(extent.Key, *metadata.Partition) bool) {
		for k, p := range partitions(l.img, s) {
			if !l.stale[k] && !yield(k, p) {
				return
			}
		}
	}
}

type sampleRequest struct {
	Step step
	Hold time.Duration
}

// survey is stepSurvey. It sets stale.
func (l *leaders) survey(ctx context.Context) (map[extent.Key]sample, error) {
	samples, err := l.sample(ctx, stepSurvey)
	if err == nil {
		return samples, nil
	}
	for k := range partitions(l.img, stepSurvey) {
		if _, answered := samples[k]; !answered {
			l.stale[k] = true
		}
	}
	if len(l.stale) == 0 || !l.tolerates(point.SortedKeys(l.stale), staleWithoutAnswer, err) {
		return nil, err
	}
	return samples, nil
}

// sample returns the answers that it got even with an error.
func (l *leaders) sample(ctx context.Context, s step) (map[extent.Key]sample, error) {
	epochs := map[int32]map[extent.Key]int32{}
	for k, p := range l.asked(s) {
		if epochs[p.Leader] == nil {
			epochs[p.Leader] = map[extent.Key]int32{}
		}
		epochs[p.Leader][k] = p.LeaderEpoch
	}
	var mu sync.Mutex
	samples := map[extent.Key]sample{}
	return samples, eachBroker(epochs, func(broker int32, wanted map[extent.Key]int32) error {
		if broker == metadata.NoLeader {
			return fmt.Errorf("%s has no leader", l.name(point.SortedKeys(wanted)[0]))
		}
		r, err := l.ask(ctx, broker, askTimeout+l.hold, appendValue([]byte{kindSample}, sampleRequest{s, l.hold}))
		if err != nil {
			return err
		}
		answers := readList[sample](r)
		mu.Lock()
		defer mu.Unlock()
		for _, a := range answers {
			if epoch, ok := wanted[a.Key]; ok && epoch == a.LeaderEpoch {
				samples[a.Key] = a
				delete(wanted, a.Key)
			}
		}
		if len(wanted) > 0 {
			return fmt.Errorf("it does not lead %s yet, or too few replicas are in sync", l.name(point.SortedKeys(wanted)[0]))
		}
		return r.Complete()
	})
}

func (l *leaders) name(k extent.Key) string {
	return fmt.Sprintf("%s-%d", l.img.TopicByID(k.TopicID).Name, k.Partition)
}

func (l *leaders) leaderEpochs(ctx context.Context) (_ map[extent.Key]int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if l.img, err = l.newestImage(ctx); err != nil {
		return nil, fmt.Errorf("the controller does not confirm the metadata: %w", err)
	}
	epochs := map[extent.Key]int32{}
	for k, p := range l.asked(stepSurvey) {
		epochs[k] = p.LeaderEpoch
	}
	return epochs, nil
}

// serveSample answers for the partitions that this node leads.
func (s *Service) serveSample(ctx context.Context, r *kbin.Reader) ([]byte, error) {
	req := readValue[sampleRequest](r)
	if err := r.Complete(); err != nil {
		return nil, err
	}
	var asked []*replica.Partition
	for k, placed := range partitions(s.o.Image(), req.Step) {
		if placed.Leader != s.o.Config.NodeID {
			continue
		}
		if p, err := s.led(k, placed.LeaderEpoch); err == nil {
			asked = append(asked, p)
		}
	}
	if req.Step == stepHold {
		s.hold(ctx, asked, req.Hold)
	}
	var samples []sample
	for _, p := range asked {
		start := p.Log().StartOffset()
		if end, err := p.ListOffset(replica.Latest, replica.ReadUncommitted, replica.NoEpoch); err == nil {
			samples = append(samples, sample{keyOf(p), end.LeaderEpoch, start, end.Offset})
		}
	}
	if req.Step == stepRelease {
		s.replaceHold(func() {})
	}
	return appendList(nil, samples), nil
}

// hold pauses the transaction coordinators for at most d, and waits until their logs are committed.
func (s *Service) hold(ctx context.Context, logs []*replica.Partition, d time.Duration) {
	held, release := context.WithTimeout(s.closed, d)
	s.replaceHold(release)
	s.o.Hold(held)
	pending := replica.NewPending()
	defer pending.Cancel()
	for _, p := range logs {
		pending.Add(p, storage.Appended{LastOffset: p.Log().EndOffset() - 1, LeaderEpoch: p.LeaderEpoch()})
	}
	select {
	case <-pending.Start(d):
	case <-ctx.Done():
	}
}

func (s *Service) replaceHold(release context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
	s.release = release
}

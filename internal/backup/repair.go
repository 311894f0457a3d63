package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
)

// maxSuspects limits the objects that each check reads whole, because they were found damaged.
const maxSuspects = 256

func (l *leadership) readSuspects(ctx context.Context) ([]string, error) {
	value, err := l.catalog.Value(ctx, damagedName)
	return strings.Fields(string(value)), err
}

func (l *leadership) changeSuspects(ctx context.Context, change func([]string) []string) error {
	l.changing <- struct{}{}
	defer func() { <-l.changing }()
	before, err := l.readSuspects(ctx)
	if err != nil {
		return err
	}
	after := slices.Compact(slices.Sorted(slices.Values(change(slices.Clone(before)))))
	if after = after[:min(len(after), maxSuspects)]; slices.Equal(before, after) {
		return nil
	}
	return l.catalog.SetValue(ctx, damagedName, []byte(strings.Join(after, " ")))
}

// suspect makes the next check read some objects whole. Their keys may begin with the cluster's root.
func (l *leadership) suspect(ctx context.Context, objects []string) error {
	if len(objects) > maxSuspects {
		return fmt.Errorf("give at most %d objects at once", maxSuspects)
	}
	var keys []string
	for _, object := range objects {
		key := object[max(0, strings.Index(object, "/"+extent.Data)+1, strings.Index(object, "/"+point.Packs)+1):]
		_, _, isData := extent.ParsePath(key)
		if _, isPack := point.SeriesOf(key); !isData && !isPack || len(key) > 128 || len(strings.Fields(key)) > 1 {
			return fmt.Errorf("%q is not an object of a cluster. Copy its name from 'ottla bucket verify'", object)
		}
		keys = append(keys, key)
	}
	return l.changeSuspects(ctx, func(known []string) []string { return append(known, keys...) })
}

// Suspect tells the leader of the catalog of a damaged object. If that fails, the next reader does.
func (s *Service) Suspect(object string) {
	p := coordinator.Locate(s.o.Image(), metadata.TierTopic, "")
	s.mu.Lock()
	defer s.mu.Unlock()
	if p != nil && s.closed.Err() == nil {
		s.background.Go(func() { _, _ = s.ask(s.closed, p.Leader, askTimeout, append([]byte{kindSuspect}, object...)) })
	}
}

var errNotLeading = errors.New("this broker does not lead " + metadata.TierTopic + ", or still loads it: try again")

func (s *Service) serveSuspect(ctx context.Context, r *kbin.Reader) error {
	l := s.leading()
	if l == nil {
		return errNotLeading
	}
	// After a fault the checks repeat anyway, and a reader must not make them run without a pause.
	if result := l.result.Load(); result == nil || result.fault == nil {
		defer l.checkSoon()
	}
	return l.suspect(ctx, []string{string(r.Src)})
}

// repair sends each leader its faulty partitions, followed by the damaged objects. Those that were
// faulty at the last check get it once more, so that their leaders see that they are whole.
func (r *round) repair(ctx context.Context) {
	img, keys := r.o.Image(), map[int32][]extent.Key{}
	for _, k := range slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(r.faulty, r.wasFaulty)), extent.Key.Compare)) {
		if t := img.TopicByID(k.TopicID); t != nil && t.Partition(k.Partition) != nil {
			leader := t.Partition(k.Partition).Leader
			keys[leader] = append(keys[leader], k)
		}
	}
	var damaged []string
	for object, verdict := range r.verdicts {
		if verdict != nil {
			damaged = append(damaged, object)
		}
	}
	err := eachBroker(keys, func(broker int32, keys []extent.Key) error {
		body := appendList([]byte{kindRepair}, keys[:min(len(keys), maxOrders)])
		_, err := r.ask(ctx, broker, askTimeout, append(body, strings.Join(damaged, " ")...))
		return err
	})
	if err == nil || len(r.faulty) > 0 { // a fault brings the next check soon
		r.wasFaulty = r.faulty
	}
}

func (s *Service) serveRepair(r *kbin.Reader) error {
	keys := readList[extent.Key](r)
	damaged := strings.Fields(string(r.Src))
	for _, k := range keys {
		if p, err := s.led(k, replica.NoEpoch); err == nil {
			s.tier.Repair(p, damaged)
		}
	}
	return r.Complete()
}

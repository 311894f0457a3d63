package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// kept is the last point with records that the cluster has lost since, as by an unclean election.
// It is set aside: its series does not expire until an operator deletes it.
type kept struct {
	Point  point.Name `json:"point"`
	Topics []string   `json:"topics"`
}

// maxKeptTopics limits the topics that a kept point names.
const maxKeptTopics = 20

func readKept(ctx context.Context, c *tier.Catalog) (all []kept, _ error) {
	value, err := c.Value(ctx, keptName)
	if err != nil || len(value) == 0 {
		return nil, err
	}
	return all, json.Unmarshal(value, &all)
}

func keeps(all []kept, series int64) bool {
	return slices.ContainsFunc(all, func(k kept) bool { return k.Point.Series.Number == series })
}

// changeKept replaces the entry of a point. Without topics it removes it.
func (l *leadership) changeKept(ctx context.Context, entry kept) error {
	l.changing <- struct{}{}
	defer func() { <-l.changing }()
	all, err := readKept(ctx, l.catalog)
	if err != nil {
		return err
	}
	if all = slices.DeleteFunc(all, func(k kept) bool { return k.Point == entry.Point }); len(entry.Topics) > 0 {
		all = append(all, entry)
	}
	value, _ := json.Marshal(all) // its types cannot fail
	if err = l.catalog.SetValue(ctx, keptName, value); err == nil {
		l.kept.Store(&all)
	}
	return err
}

// keepIfLost sets the last point aside if it has records that the next one lacks.
func (w *writer) keepIfLost(ctx context.Context, img *metadata.Image, next *state) error {
	if w.before == nil {
		p, err := w.pointBefore(ctx)
		if err != nil {
			return fmt.Errorf("read the last point: %w", err)
		}
		w.before = &uploaded{p.Name, map[extent.Key]point.Range{}}
		for k, part := range p.Partitions {
			w.before.ranges[k] = part.Range
		}
	}
	topics, err := w.findLost(ctx, img, next)
	if err != nil || len(topics) == 0 {
		return err
	}
	entry := kept{w.before.name, topics[:min(len(topics), maxKeptTopics)]}
	object, _ := json.Marshal(entry) // its types cannot fail
	if err := w.catalog.Store.Put(ctx, entry.Point.KeptKey(), bytes.NewReader(object), int64(len(object))); err != nil {
		return err
	}
	if err = w.changeKept(ctx, entry); err == nil {
		w.o.Log.Warn("topics have lost records, so the last restore point that has them is set aside and does not expire", "topics", entry.Topics, "remedy", entry.remedy())
	}
	return err
}

func (k kept) remedy() string {
	return fmt.Sprintf("copy each to a new topic with 'ottla restore -c FILE --topic %s --at %s --as TOPIC', then delete the point with 'ottla bucket delete --set-aside %s --execute'",
		k.Topics[0], k.Point.UTC().Format(timeFormat), k.Point)
}

// held is the end of a partition in a point, and its leader epoch then.
type held struct {
	Key extent.Key
	End position
}

// findLost asks the leaders that are new since the last point. It returns sorted topics.
func (w *writer) findLost(ctx context.Context, img *metadata.Image, next *state) (topics []string, _ error) {
	asked := map[int32][]held{}
	for _, k := range point.SortedKeys(next.ranges) {
		was, now := w.before.ranges[k], next.ranges[k]
		if _, isStale := next.stale[k]; !isStale && was.End > was.Start && (was.LeaderEpoch != now.LeaderEpoch || was.End > now.End) {
			leader := img.TopicByID(k.TopicID).Partition(k.Partition).Leader
			asked[leader] = append(asked[leader], held{k, position{was.End, was.LeaderEpoch}})
		}
	}
	var mu sync.Mutex
	err := eachBroker(asked, func(broker int32, ends []held) error {
		for ends := range slices.Chunk(ends, maxOrders) {
			r, err := w.ask(ctx, broker, askTimeout, appendList([]byte{kindLost}, ends))
			if err != nil {
				return err
			}
			mu.Lock()
			for _, k := range readList[extent.Key](r) {
				if t := img.TopicByID(k.TopicID); t != nil {
					topics = append(topics, t.Name)
				}
			}
			mu.Unlock()
		}
		return nil
	})
	return slices.Compact(slices.Sorted(slices.Values(topics))), err
}

// serveLost answers with the partitions whose log ends below the offset, or has later records there.
func (s *Service) serveLost(r *kbin.Reader) ([]byte, error) {
	var lost []extent.Key
	for _, h := range readList[held](r) {
		p, err := s.led(h.Key, replica.NoEpoch)
		if err != nil {
			return nil, err
		}
		if p.Truncation().Covers(h.End.Epoch, h.End.Offset) {
			continue // a mirror has saved them
		}
		if log := p.Log(); h.End.Offset > log.StartOffset() && (h.End.Offset > log.EndOffset() || log.EpochAt(h.End.Offset-1) > h.End.Epoch) {
			lost = append(lost, h.Key)
		}
	}
	return appendList(nil, lost), r.Complete()
}

// deleteKept lets a point that is set aside expire.
func (l *leadership) deleteKept(ctx context.Context, name point.Name, dryRun bool) error {
	all, err := readKept(ctx, l.catalog)
	switch {
	case err != nil:
		return err
	case !slices.ContainsFunc(all, func(k kept) bool { return k.Point == name }):
		return fmt.Errorf("no point %s is set aside: 'ottla cluster health' has the names", name)
	case oldestInUse(l.o.Image()) <= name.Series.Number:
		return errRestoring
	case dryRun:
		return nil
	}
	if err := l.catalog.Store.Delete(ctx, name.KeptKey()); err != nil {
		return err
	}
	if err := l.changeKept(ctx, kept{Point: name}); err != nil {
		return err
	}
	defer l.checkSoon()
	l.released.Store(true)
	return l.catalog.SweepSoon(ctx)
}

var errRestoring = errors.New("a topic is being restored from the points: wait for it, or delete it")

// adoptKept takes the points that the bucket says are set aside.
func (l *leadership) adoptKept(ctx context.Context) error {
	for object, err := range point.ReadKept(ctx, l.catalog.Store) {
		var entry kept
		if err == nil {
			if err = json.Unmarshal(object, &entry); err == nil {
				err = l.changeKept(ctx, entry)
			}
		}
		if err != nil {
			return fmt.Errorf("the objects %s*-kept-*: %w", point.Points, err)
		}
	}
	return nil
}

// checkAsides looks at the histories and points that health lists as set aside.
func (r *round) checkAsides(ctx context.Context) error {
	kept, err := readKept(ctx, r.catalog)
	if err != nil {
		return err
	}
	r.kept.CompareAndSwap(nil, &kept)
	asides := r.catalog.Asides()
	if len(asides)+len(kept) == 0 {
		return nil
	}
	return r.eachRange(ctx, r.listing.Probe, func(c *point.Checker) error { return r.judgeAsides(ctx, c, asides, kept) })
}

func (r *round) judgeAsides(ctx context.Context, c *point.Checker, asides []*extent.Head, kept []kept) error {
	judge := func(name string, p *point.Point, err error) error {
		var broken []extent.Key
		if err == nil {
			broken, err = c.Point(ctx, p)
		}
		if len(broken) == 0 && !extent.IsDamage(err) && !errors.Is(err, point.ErrNoPoint) {
			return err
		}
		if !slices.Contains(r.result.damagedAsides, name) {
			r.result.damagedAsides = append(r.result.damagedAsides, name)
		}
		return nil
	}
	for _, h := range asides[:min(len(asides), maxListed)] {
		p, _, err := point.ReadAside(ctx, r.catalog.Store, extent.AsideName(h))
		if err := judge(extent.AsideName(h), p, err); err != nil {
			return err
		}
	}
	for _, k := range kept[:min(len(kept), maxListed)] {
		var p *point.Point
		names, err := point.ListSeries(ctx, r.catalog.Store, k.Point.Series)
		if err == nil {
			p, err = point.Read(ctx, r.catalog.Store, names, k.Point, k.Topics...)
		}
		if err := judge(k.Point.String(), p, err); err != nil {
			return err
		}
	}
	return nil
}

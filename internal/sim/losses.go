package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/sim/plan"
	"ottla/internal/tier/extent"
)

// A lost object is only hidden from the nodes, so the other checks still see all that was written.

// without is a store that lacks the objects which were lost before a time.
type without struct {
	objstore.Store
	bucket *bucket
	before time.Time // zero: now
}

func (s without) lacks(key string) bool {
	at, lost := s.bucket.lost[key]
	return lost && (s.before.IsZero() || at.Before(s.before))
}

func (s without) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, pos, length)
	if err == nil && s.lacks(key) {
		return nil, errors.Join(objstore.ErrNotFound, body.Close())
	}
	return body, err
}

func (s without) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		for o, err := range s.Store.List(ctx, prefix) {
			if !s.lacks(o.Key) && !yield(o, err) {
				return
			}
		}
	}
}

// loseObjects loses a few objects, or all. In the end the operator puts back those of tiered
// topics, which may have been the only copy.
func (m *machine) loseObjects(f plan.Fault) func() {
	b := m.bucket
	if b == nil || b.root == "" {
		return nil
	}
	objects := b.mem.Objects("")
	if f.Kind == plan.ObjectsLost {
		m.rand.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
		objects = objects[:min(len(objects), 1+int(f.Seed%8))]
	}
	for _, o := range objects {
		if _, lost := b.lost[o.Key]; !lost {
			m.logf("the bucket loses %s", o.Key)
			b.lost[o.Key] = time.Now()
		}
	}
	return func() {
		for _, o := range objects {
			if k, _, ok := extent.ParsePath(strings.TrimPrefix(o.Key, b.root)); ok && b.partition(k.Prefix()).wasTiered {
				delete(b.lost, o.Key)
			}
		}
	}
}

// loseCatalog removes the catalog from all disks, and follows health's advice.
func (w *world) loseCatalog() {
	t := w.metadata.newest.TopicByName(metadata.TierTopic)
	if t == nil || !w.plan.Bucket.LosesCatalog || !w.plan.Durable() {
		return
	}
	time.Sleep(time.Until(w.bucket.lateTo)) // a late upload would look like that of another cluster
	w.insist("the catalog is in sync", func(context.Context) error {
		if p := w.metadata.newest.TopicByID(t.ID).Partition(0); len(p.ISR) < len(p.Replicas) {
			return errors.New("it is not")
		}
		return nil
	})
	release := w.onAll(func(m *machine) func() { m.stop(); return m.keepDown() })
	for began := time.Now(); slices.ContainsFunc(w.machines, func(m *machine) bool { return m.process != nil }) && time.Since(began) < time.Minute; {
		time.Sleep(100 * time.Millisecond)
	}
	w.logf("the catalog is lost")
	w.catalogLost = true
	for _, m := range w.machines {
		m.kill()
		m.disk.mem = m.copyDisk()
		for _, dir := range w.settings().LogDirs {
			_ = errors.Join(m.disk.mem.RemoveAll(path.Join(dir, metadata.TierTopic+"-0")), m.disk.mem.SyncDir(dir)) // a controller has none
		}
	}
	delete(w.logs, partitionID{Topic: t.Name, TopicID: t.ID})
	for _, p := range w.bucket.partitions {
		p.head.Claim, p.head.Version = 0, 0
	}
	release()
	w.insist("the catalog has a leader", func(ctx context.Context) error {
		if !slices.ContainsFunc(w.present(), func(m *machine) bool { return m.points() != nil }) {
			return errors.Join(errors.New("it has none"), w.load.ElectUnclean(ctx, metadata.TierTopic))
		}
		return nil
	})
	w.reach("catalog-lost")
}

// points returns what the node last reported, or nil.
func (m *machine) points() *health.Points {
	if m.process == nil {
		return nil
	}
	return m.process.points
}

// checkWhole checks the point that a node calls whole (O6). It runs in the node's process.
func (m *machine) checkWhole(p *process, report func() *health.Bucket) {
	if time.Now().Before(p.nextReport) {
		return
	}
	c, asked := m.settings(), time.Now()
	p.points, p.nextReport = report().Points, asked.Add(max(time.Second, c.Backup.Interval))
	if p.points != nil && p.points.WholeKnown && len(m.bucket.lost) > 0 {
		err := m.bucket.isWhole(p.points.Whole, asked.Add(-2*c.Bucket.CheckInterval-6*c.Backup.Interval))
		m.check("O6", err == nil, "%s calls the point %s whole: %v", m.name, p.points.Whole, err)
	}
}

// isWhole returns an error if a point needs an object that was lost before a time.
func (b *bucket) isWhole(text string, before time.Time) (fault error) {
	ctx, root := context.Background(), objstore.Prefixed(without{b.mem, b, before}, b.root)
	name, _ := point.ParseName(text)
	if name.Series.Number < b.oldest { // the node has been paused or deposed
		return nil
	}
	names, _ := point.ListSeries(ctx, root, name.Series) // it has no faults
	p, err := point.Read(ctx, root, names, name)
	if err != nil {
		return err
	}
	listing := extent.Sizes{Root: root}
	_, _ = listing.Add(ctx, "")
	checker := point.Checker{Root: root, Probe: listing.Probe, Fault: func(err error) { fault = err }}
	_, err = checker.Point(ctx, p)
	return errors.Join(fault, err)
}

// repaired returns an error until the newest point is whole, and no history is set aside. It
// deletes those, as an operator would.
func (w *world) repaired() error {
	for _, m := range w.present() {
		points := m.points()
		if points == nil {
			continue
		}
		if len(points.SetAside) > 0 {
			w.reach("history-set-aside")
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			return errors.Join(fmt.Errorf("%s is set aside", points.SetAside[0]), w.load.CommandBucket(ctx, health.DeleteSetAside, points.SetAside[0]))
		}
		if !w.plan.Backup() {
			return nil
		}
		if !points.WholeKnown || points.Whole != w.bucket.newest.String() {
			return fmt.Errorf("the newest point is %v, and %q is known to be whole", w.bucket.newest, points.Whole)
		}
		return w.bucket.isWhole(points.Whole, time.Time{})
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(w.bucket.partitions)), func(p *storedPartition) bool { return len(p.objects) > 0 }) {
		return errors.New("no node reports on the bucket")
	}
	return nil
}

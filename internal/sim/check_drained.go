package sim

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/wallclock"
)

// awaitDrained checks that a cluster at rest uploads, evicts and deletes all that it should.
func (w *world) awaitDrained() {
	w.logf("waiting for the bucket to drain")
	time.Sleep(time.Until(w.bucket.lateTo))
	c := w.settings()
	// The objects of a deleted topic may wait for some sweeps, and then for the expiry of points.
	limit := time.Now().Add(convergeTimeout + 8*c.Bucket.SweepInterval + 4*(c.Backup.Retention+6*c.Backup.Interval))
	if w.plan.HasWrongClocks() { // after a run with a clock that was behind, a start may count its stop only an hour later
		limit = limit.Add(wallclock.LongStopWait)
	}
	err := w.drained()
	for ; err != nil && time.Now().Before(limit); err = w.drained() {
		time.Sleep(max(time.Second, c.Remote.TaskInterval))
	}
	w.check("O4", err == nil, "%v", err)
	w.checkConsistent()
}

func (w *world) drained() error {
	w.checkPoints()
	if err := cmp.Or(w.repaired(), w.garbage()); err != nil {
		return err
	}
	if err := w.atRest(); err != nil {
		return err
	}
	for _, m := range w.present() {
		for id, v := range m.process.replicas {
			if err := w.lag(id, v); err != nil {
				return fmt.Errorf("%v: %w", placed{m, v}, err)
			}
		}
	}
	return nil
}

func (w *world) lag(id partitionID, v *replicaView) error {
	b, log := w.bucket, v.partition.Log()
	if end, ok := b.ends[b.newest][keyOf(id)]; w.plan.Backup() && id.Topic != metadata.TierTopic && (!ok || end != v.end) {
		return fmt.Errorf("it ends at %d, and at %d in the newest point, %v", v.end, end, b.newest)
	}
	switch h := b.partition(keyOf(id).Prefix()).head; {
	case !log.Config().Remote.Enable && log.LocalStartOffset() > log.StartOffset():
		return fmt.Errorf("it is not tiered, and lacks the offsets from %d to %d", log.StartOffset(), log.LocalStartOffset())
	case !log.Config().Remote.Enable:
		return nil
	case v.partition.Follower() == nil && (h.End < log.SegmentBase(math.MaxInt64) || h.Start != log.StartOffset()):
		return fmt.Errorf("it has closed segments from %d to %d, and its head %d to %d", log.StartOffset(), log.SegmentBase(math.MaxInt64), h.Start, h.End)
	case log.LocalStartOffset() < max(h.Floor, min(log.Evictable(), h.End)):
		return fmt.Errorf("it has evicted only up to %d; its head ends at %d", log.LocalStartOffset(), h.End)
	default:
		return b.continues(&h, log)
	}
}

// continues returns an error unless a head is the beginning of a log, even after unclean elections.
func (b *bucket) continues(h *extent.Head, log *storage.Log) error {
	if h.End < log.LocalStartOffset() || h.End > log.EndOffset() {
		return fmt.Errorf("it has the offsets from %d to %d, and its head ends at %d", log.LocalStartOffset(), log.EndOffset(), h.End)
	}
	for batch, err := range b.batches(h, h.Refs) {
		if err != nil {
			return err
		}
		if epoch := extent.EpochBefore(log, batch.NextOffset()); batch.NextOffset() > log.StartOffset() && epoch != batch.LeaderEpoch() {
			return fmt.Errorf("offset %d has epoch %d, and %d in the bucket", batch.LastOffset(), epoch, batch.LeaderEpoch())
		}
	}
	return nil
}

// garbage names an object that nothing needs. A failed upload may stay until the next commit.
func (w *world) garbage() error {
	b := w.bucket
	for prefix, p := range b.partitions {
		named := map[extent.Name]bool{}
		deleted := w.metadata.newest.TopicByID(p.head.TopicID) == nil
		if !deleted {
			p.collect(p.head.Refs, named)
		}
		var newest extent.Name
		for name := range named {
			newest = slices.MaxFunc([]extent.Name{newest, name}, extent.Name.Compare)
		}
		for name, o := range p.objects {
			if _, lost := b.lost[b.root+prefix+name.String()]; lost || !deleted && p.head.Tiered && name.Compare(newest) > 0 && b.reachesAbove(&p.head, name) {
				continue
			}
			if !named[name] && (deleted && !o.orphan || !deleted && p.head.Settled(name)) {
				return fmt.Errorf("%s%s of %s is garbage; the last series that names it is %d, the oldest %d", prefix, name, p.head.Topic, o.series, b.oldest)
			}
		}
	}
	for _, folder := range []string{point.Points, point.Packs} {
		for _, o := range b.mem.Objects(b.root + folder) {
			_, lost := b.lost[o.Key]
			if series, _ := point.SeriesOf(strings.TrimPrefix(o.Key, b.root)); series < b.oldest && !lost {
				return fmt.Errorf("%s has expired", o.Key)
			}
		}
	}
	return nil
}

// reachesAbove tells whether an object is an extent that ends above a head.
func (b *bucket) reachesAbove(h *extent.Head, name extent.Name) bool {
	objects := extent.Objects{Store: b.rootStore(), Key: h.Key}
	content, _ := b.mem.Bytes(b.root + objects.Path(name))
	found, _ := objects.Scan(context.Background(), map[extent.Name]int64{name: int64(len(content))}) // it has no faults
	return found.End > h.End
}

func (p *storedPartition) collect(refs []extent.Ref, named map[extent.Name]bool) {
	for i := range refs {
		if named[refs[i].Name] = true; p.objects[refs[i].Name] != nil {
			p.collect(extent.Between(p.objects[refs[i].Name].refs, refs[i].Base, refs[i].End), named)
		}
	}
}

package sim

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/testkit/workload"
	"ottla/internal/tier/extent"
)

// points is what the checks know of restore points.
type points struct {
	// oldest is the lowest series that has not expired.
	oldest int64
	// ends has the ends of the partitions in each checked point. newest is the last of them.
	ends   map[point.Name]map[extent.Key]int64
	newest point.Name
	// stale has the points with an earlier state of some partition. They promise no consistency.
	stale map[point.Name]bool
	// decisions has the record that decides each transaction.
	decisions map[txnID]position
	// needs has the committed offsets of groups, and at the end also the parts of transactions.
	needs map[[2]*committedLog][]need
}

func newPoints() points {
	return points{
		oldest: 1, stale: map[point.Name]bool{}, ends: map[point.Name]map[extent.Key]int64{},
		decisions: map[txnID]position{}, needs: map[[2]*committedLog][]need{},
	}
}

type position struct {
	log    *committedLog
	offset int64
}

// need says that a point with an offset of one log must have an offset of another.
type need struct {
	with, also int64
	what       string
}

func (p *points) require(with, also position, what string) {
	logs := [2]*committedLog{with.log, also.log}
	p.needs[logs] = append(p.needs[logs], need{with.offset, also.offset, what})
}

// pointsChanged notes a put or deletion of an object that is no extent.
func (w *world) pointsChanged(op objstore.Op, key string) {
	switch series, ok := point.SeriesOf(key); {
	case strings.Contains(key, "-kept-"): // the operator deletes it at any time
	case ok && op == objstore.OpDelete:
		w.check("O2", series < w.bucket.oldest, "%s is deleted, and has not expired", key)
	case ok && key == point.OldestKey(series):
		w.reach("points-expired")
		w.bucket.oldest = max(w.bucket.oldest, series)
	}
}

// noteState notes the decisions of transactions, and the offsets that groups have read.
func (w *world) noteState(log *committedLog, r record.Record) {
	switch at := (position{log, r.Offset}); log.id.Topic {
	case "__transaction_state":
		var v kmsg.TxnMetadataValue
		if v.ReadFrom(r.Value) == nil && (v.State == kmsg.TransactionStatePrepareCommit || v.State == kmsg.TransactionStatePrepareAbort) {
			txn := txnID{v.ProducerID, v.ProducerEpoch - 1}
			w.bucket.decisions[txn] = cmp.Or(w.bucket.decisions[txn], at)
		}
	case "__consumer_offsets":
		var k kmsg.OffsetCommitKey
		var v kmsg.OffsetCommitValue
		if k.ReadFrom(r.Key) == nil && k.Version < classicGroupRecord && v.ReadFrom(r.Value) == nil && workload.Consumes(k.Group) {
			read := w.committedLog(partitionID{Topic: k.Topic, TopicID: w.metadata.newest.TopicByName(k.Topic).ID, Partition: k.Partition})
			w.bucket.require(at, position{read, v.Offset - 1}, "a committed offset without its records")
		}
	}
}

// watchPoints checks the new points of a bucket, often enough that few expire unseen.
func (w *world) watchPoints(b *bucket) {
	for interval := w.settings().Backup.Interval; w.bucket == b; time.Sleep(5 * interval) {
		w.checkPoints()
	}
}

func (w *world) checkPoints() {
	b, ctx := w.bucket, context.Background()
	names, _ := point.List(ctx, b.rootStore()) // it has no faults
	for _, series := range point.BySeries(names) {
		last := series[len(series)-1]
		if b.newest = last; b.ends[last] != nil {
			continue
		}
		for p, err := range point.Replay(ctx, b.rootStore(), series) {
			w.check("O2", err == nil, "the points up to %v: %v", last, err)
			if err == nil && b.ends[p.Name] == nil {
				w.checkPoint(p, p.Name == last)
			}
		}
	}
}

// checkPoint checks the extents of a point, and if it is a sample also its packs and keys.
func (w *world) checkPoint(p *point.Point, sample bool) {
	b, ctx := w.bucket, context.Background()
	w.reach("point-made")
	w.logf("checking point %v", p.Name)
	b.ends[p.Name] = map[extent.Key]int64{}
	for k, part := range p.Partitions {
		h, log := p.Heads[k], w.committedLog(partitionID{Topic: p.Image.TopicByID(k.TopicID).Name, TopicID: k.TopicID, Partition: k.Partition})
		if _, stale := p.Change.Stale[k]; stale {
			w.reach("partition-stale")
			b.stale[p.Name] = true
		}
		b.ends[p.Name][k] = part.End
		w.check("O5", part.Start == 0 || !workload.KeepsRecords(log.id.Topic), "%v starts at %d in point %v", log, part.Start, p.Name)
		w.checkRefs(b.partition(k.Prefix()), &h, p.Refs(k), func(o *storedObject) { o.series = max(o.series, p.Name.Series.Number) })
		if !sample {
			continue
		}
		err := log.compare(part.Tail, part.End, p.Batches(ctx, b.rootStore(), k, part.Tail))
		w.check("O2", err == nil, "%v in point %v: %v", log, p.Name, err)
		if isCompacted(log.id.Topic) && !hasGap(&h) {
			w.checkCompacted("O5", log, part.Start, part.End, p.Batches(ctx, b.rootStore(), k, part.Start))
		}
	}
}

// checkConsistent checks that each point looks like the cluster after a crash of its coordinators.
// It runs at the end, when the inspections have seen all records.
func (w *world) checkConsistent() {
	b := w.bucket
	for _, log := range w.logs {
		for offset, m := range log.markers {
			decision, known := b.decisions[m.txn]
			if !known { // the cleaner was faster than the inspection
				continue
			}
			b.require(position{log, offset}, decision, "a marker without its decision")
			if m.commit {
				b.require(decision, position{log, log.txnEnds[m.txn] - 1}, "a commit without its records")
			}
		}
	}
	for name, ends := range b.ends {
		if b.stale[name] {
			continue
		}
		for logs, needs := range b.needs {
			with, also := ends[keyOf(logs[0].id)], ends[keyOf(logs[1].id)]
			i := slices.IndexFunc(needs, func(n need) bool { return n.with < with && n.also >= also })
			n := needs[max(i, 0)]
			w.check("O5", i < 0, "point %v has %s: offset %d of %v, but not %d of %v", name, n.what, n.with, logs[0], n.also, logs[1])
		}
	}
}

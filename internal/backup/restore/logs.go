package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// openStorage opens the log dirs without retention and compaction.
func (r *restorer) openStorage(ctx context.Context) (*storage.Manager, error) {
	defaults, err := r.Config.Topic(nil)
	if err != nil {
		return nil, err
	}
	m, err := storage.OpenManager(ctx, storage.Options{
		FS: r.FS, Dirs: r.Config.LogDirs, MetadataDir: r.Config.MetadataLogDir, NodeID: r.Config.NodeID, ClusterID: r.clusterID(),
		Now: r.Now, Log: r.Log, Codecs: r.codecs, Seed: r.Plan.Point.Series.Random,
		Durability: config.PageCache, FlushMethod: r.Config.Ottla.FlushMethod, OpenFilesMax: int(r.Config.Ottla.OpenFilesMax) / 2,
		Default: defaults, Producers: config.Producers{IDExpiration: r.Config.Producers.IDExpiration},
		Logs: config.Logs{RecoveryThreadsPerDir: workers, RecoveryCheckpointInterval: time.Minute},
	})
	if err != nil {
		return nil, err
	}
	if damaged, _ := m.Damaged(); damaged > 0 || !m.AllOnline() {
		return nil, errors.Join(errors.New("a log dir has failed or is damaged: check the disks, empty the folders and begin again"), m.Close(-1))
	}
	return m, nil
}

// fillLogs gives each worker neighbouring partitions, which are neighbours in the packs too.
func (r *restorer) fillLogs(ctx context.Context, m *storage.Manager) error {
	logs := map[extent.Key]*storage.Log{}
	for _, k := range r.own {
		log, err := r.openLog(m, k)
		if err != nil {
			return err
		}
		logs[k] = log
		r.done.Add(log.Size())
	}
	sink := r.erased.Filter(r.codecs, func(k extent.Key, batches []byte) error { return r.append(logs[k], k, batches) })
	err := xsync.Each(ctx, workers, r.own, func(ctx context.Context, k extent.Key) error {
		if err := r.begin(ctx, logs[k], k); err != nil {
			return err
		}
		return r.point.ReadHead(ctx, r.Source, k, logs[k].EndOffset(), sink)
	})
	if err != nil {
		return err
	}
	err = xsync.Each(ctx, workers, slices.Collect(slices.Chunk(r.own, len(r.own)/workers+1)), func(ctx context.Context, keys []extent.Key) error {
		from := map[extent.Key]int64{}
		for _, k := range keys {
			from[k] = logs[k].EndOffset()
		}
		return r.point.ReadTails(ctx, r.Source, from, sink)
	})
	if err != nil {
		return err
	}
	if err := xsync.Each(ctx, workers, r.own, func(_ context.Context, k extent.Key) error { return r.finish(logs[k], k) }); err != nil {
		return err
	}
	return r.fillCatalog(m)
}

func (r *restorer) openLog(m *storage.Manager, k extent.Key) (*storage.Log, error) {
	topic := r.img.TopicByID(k.TopicID).Name
	c, err := r.Config.Topic(r.img.Configs(metadata.ResourceTopic, topic))
	if err != nil {
		return nil, fmt.Errorf("config of topic %s: %w", topic, err)
	}
	if log := m.Log(topic, k.Partition); log != nil {
		log.UpdateConfig(c)
		return log, log.AssignTopicID(k.TopicID)
	}
	return m.Create(storage.TopicPartition{Topic: topic, TopicID: k.TopicID, Partition: k.Partition}, c, metadata.UUID{})
}

// begin lets a new log begin where its download does.
func (r *restorer) begin(ctx context.Context, log *storage.Log, k extent.Key) error {
	part := r.point.Partitions[k]
	head, stays := r.tiered[k]
	if !stays && log.EndOffset() < part.Start {
		return log.TruncateFullyAndStartAt(part.Start)
	}
	if !stays || log.EndOffset() >= head.End {
		return nil
	}
	objects, last := extent.Objects{Store: r.Source, Key: k}, head.Refs[len(head.Refs)-1]
	footer, err := objects.Footer(ctx, last)
	if err != nil {
		return err
	}
	state, err := objects.State(ctx, last, footer)
	if err != nil {
		return err
	}
	return log.StartEvicted(storage.Evicted{LogStart: part.Start, LocalStart: head.End, Epochs: state.Epochs, Producers: state.Producers})
}

// append takes batches as a follower does, whose first one may begin below the log start.
func (r *restorer) append(log *storage.Log, k extent.Key, batches []byte) error {
	r.done.Add(int64(len(batches)))
	if gaps := r.localGaps(k); len(gaps) > 0 {
		return r.appendPast(log, gaps, batches)
	}
	return log.AppendFetched(batches, math.MaxInt32)
}

// finish commits a downloaded log.
func (r *restorer) finish(log *storage.Log, k extent.Key) error {
	part := r.point.Partitions[k]
	if err := fillGaps(log, r.localGaps(k), part.End); err != nil {
		return err
	}
	if log.EndOffset() < part.End {
		last, err := point.EmptyBatch(part.End, max(log.LatestEpoch(), 0))
		if err = cmp.Or(err, log.AppendAsFollower(last)); err != nil {
			return err
		}
	}
	if err := r.endTransactions(log, k); err != nil {
		return err
	}
	log.SetHighWatermark(log.EndOffset())
	return log.IncrementStartOffset(part.Start)
}

func (r *restorer) fillCatalog(m *storage.Manager) error {
	t := r.img.TopicByName(metadata.TierTopic)
	if t == nil || !slices.Contains(t.Partition(0).Replicas, r.Config.NodeID) {
		return nil
	}
	log, err := r.openLog(m, extent.Key{TopicID: t.ID})
	if err != nil {
		return err
	}
	var records []coordinator.Record
	for _, k := range point.SortedKeys(r.tiered)[log.EndOffset():] {
		records = append(records, tier.HeadRecord(r.tiered[k]))
	}
	err = r.appendRecords(log, records)
	log.SetHighWatermark(log.EndOffset())
	return err
}

// appendRecords writes a batch for each record. So all replicas get the same bytes, wherever
// their restores were interrupted.
func (r *restorer) appendRecords(log *storage.Log, records []coordinator.Record) error {
	tp := log.TP()
	var builder record.Builder
	for _, rec := range records {
		builder.Reset(record.BuilderOptions{BaseOffset: log.EndOffset(), LeaderEpoch: r.img.TopicByID(tp.TopicID).Partition(tp.Partition).LeaderEpoch})
		builder.Append(r.Plan.Point.Time, rec.Key, rec.Value)
		batch, err := builder.Build()
		if err = cmp.Or(err, log.AppendAsFollower(batch)); err != nil {
			return err
		}
	}
	return nil
}

package backup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

const (
	// maxFills is the number of a topic's partitions that a broker fills at once.
	maxFills = 4
	// commitTimeout limits the wait for the followers, and roomCheck is the pause of one for the bucket.
	commitTimeout = 30 * time.Second
	roomCheck     = 50 * time.Millisecond
)

// fillTopic fills partitions that this node leads, and reports each step forward.
func (s *Service) fillTopic(ctx context.Context, id metadata.UUID, led []*replica.Leadership, progress func(t term, done bool)) error {
	img, root := s.o.Image(), s.tier.Store()
	t := img.TopicByID(id)
	if t == nil || root == nil {
		return errNewLeaders
	}
	from, _ := img.Config(metadata.ResourceTopic, t.Name, config.RestoreFrom)
	from, withErased := strings.CutSuffix(from, point.WithErased)
	src, err := s.readSource(ctx, root, from)
	if err != nil {
		return err
	}
	if !withErased {
		src.erased = src.point.ErasedIn(img)
	}
	if len(src.keys) > t.NumPartitions() {
		return fmt.Errorf("%s has more partitions than %s: add them", from, t.Name)
	}
	var fills errgroup.Group
	fills.SetLimit(maxFills)
	for _, l := range led {
		fills.Go(func() error {
			f := filler{Service: s, term: termOf(l), to: l.Partition, source: src, progress: progress}
			if err := f.fill(l.Context, root, src.key(f.Partition)); l.Context.Err() == nil {
				return err
			}
			return nil // the next leader continues
		})
	}
	return fills.Wait()
}

// filler fills one partition. The log is all its state, so any leader can continue.
//
//  1. It appends the batches above the log end, at their offsets. Followers copy them, and the tier
//     service uploads and evicts them, like any others.
//  2. It ends the open transactions as the source decides.
//  3. It waits until all replicas have that, and the log start.
type filler struct {
	*Service
	term
	to       *replica.Partition
	start    int64
	source   *fillSource
	progress func(t term, done bool)
}

func (f *filler) fill(ctx context.Context, root objstore.Store, from extent.Key) error {
	p := f.source.point
	f.start = p.Partitions[from].Start
	sink := f.source.erased.Filter(f.o.Codecs, func(_ extent.Key, batches []byte) error { return f.append(ctx, batches) })
	err := p.ReadAll(ctx, root, map[extent.Key]int64{from: f.to.Log().EndOffset()}, sink)
	if err != nil {
		return err
	}
	last, err := f.lastBatches(from)
	if err == nil {
		err = f.append(ctx, last)
	}
	if err != nil {
		return err
	}
	if err := f.commit(ctx); err != nil {
		return err
	}
	err = f.await(ctx, func() bool {
		low, err := f.to.LowWatermark()
		return err == nil && low >= f.start
	})
	f.progress(f.term, err == nil)
	return err
}

// lastBatches returns what the log lacks after step 1.
func (f *filler) lastBatches(from extent.Key) (batches []byte, err error) {
	log, end := f.to.Log(), f.source.point.Partitions[from].End
	if log.EndOffset() < end {
		if batches, err = point.EmptyBatch(end, f.LeaderEpoch); err != nil {
			return nil, err
		}
	}
	for i, open := range log.OpenTransactions() {
		marker, err := point.Marker(max(end, log.EndOffset())+int64(i), f.LeaderEpoch, open, f.source.commits(from, open.ProducerID))
		if err != nil {
			return nil, err
		}
		batches = append(batches, marker...)
	}
	return batches, nil
}

// append waits for the batches before, which the followers have copied during the download.
func (f *filler) append(ctx context.Context, batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	if err := f.commit(ctx); err != nil {
		return err
	}
	if !f.hasRoom() {
		f.tier.UploadNow(f.to) // it would wait for a full extent
	}
	if err := f.await(ctx, f.hasRoom); err != nil {
		return err
	}
	if err := f.o.Writes.Check(ctx, &service.Writer{Kind: service.Restore}, f.to, batches); err != nil {
		return err
	}
	if err := f.to.AppendRestored(f.LeaderEpoch, batches); err != nil {
		return err
	}
	f.progress(f.term, false)
	return nil
}

// commit waits until the whole log is committed, and raises its start.
func (f *filler) commit(ctx context.Context) error {
	end, pending := f.to.Log().EndOffset(), replica.NewPending()
	pending.Add(f.to, storage.Appended{LastOffset: end - 1, LeaderEpoch: f.LeaderEpoch})
	defer context.AfterFunc(ctx, pending.Cancel)()
	<-pending.Start(commitTimeout)
	if err := pending.Err(0); err != nil {
		return err
	}
	return f.to.RaiseStart(min(f.start, end))
}

// hasRoom keeps a tiered topic from arriving faster than it leaves the disk.
func (f *filler) hasRoom() bool {
	log := f.to.Log()
	local, _ := log.BytesFrom(log.SegmentBase(log.LocalStartOffset()))
	staying, _ := log.BytesFrom(log.SegmentBase(f.to.LastStableOffset()))
	return !log.Config().Remote.Enable || local-staying <= f.extents(1)
}

func (f *filler) await(ctx context.Context, holds func() bool) error {
	for !holds() {
		if !xsync.Sleep(ctx, roomCheck) {
			return ctx.Err()
		}
	}
	return nil
}

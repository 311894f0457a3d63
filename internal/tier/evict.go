package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/controller"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// evictor removes local records that the bucket has. It is one goroutine.
type evictor struct {
	*Service
	// shares has the leaders whose objects this node has found in its own bucket. A folder with
	// the same path on each machine is not one bucket.
	shares map[int32]bool
	// sharedBucket is the marker for which shares holds.
	sharedBucket string
	// nextFloors is when followers of compacted topics ask for Head.Floor again.
	nextFloors time.Duration
}

func (e *evictor) run() {
	e.mu.Lock()
	members := e.members
	e.mu.Unlock()
	marker, err := e.Marker()
	if marker != e.sharedBucket {
		e.sharedBucket = marker
		clear(e.shares)
	}
	otherBucket, img, now := errors.Is(err, ErrOtherBucket), e.image(), e.options.Elapsed()
	floors := now >= e.nextFloors
	if floors {
		e.nextFloors = now + e.interval()
	}
	var followers []*replica.Partition
	for _, p := range members {
		switch log, t := p.Log(), img.TopicByID(keyOf(p).TopicID); {
		case t == nil:
		case !controller.Tiered(img, t.Name): // the objects are being deleted
			if local := log.LocalStartOffset(); local > log.StartOffset() && img == e.image() {
				e.warn(p, p.RaiseStart(local))
			}
		case otherBucket:
		case p.Leader() == e.options.NodeID:
			if l, h := e.headOf(p); h != nil && (!l.isRepairing() || log.DiskNearlyFull()) {
				e.evict(p, h, h.Matches)
			}
		case log.Evictable() > log.LocalStartOffset() || floors && log.Config().Compact:
			followers = append(followers, p)
		}
	}
	e.report("evicting on followers", e.evictFollowers(followers))
}

func (e *evictor) evictFollowers(followers []*replica.Partition) (failed error) {
	refused := map[int32]bool{}
	for chunk := range slices.Chunk(followers, maxItems) {
		req := request{op: opLast}
		for _, p := range chunk {
			req.items = append(req.items, item{Key: keyOf(p)})
		}
		heads, err := e.ask(e.ctx, req)
		if err != nil {
			return err
		}
		e.askForUploads(chunk, heads)
		for i, p := range chunk {
			if leader := p.Leader(); evictTo(p.Log(), heads[i]) > 0 && !refused[leader] {
				if err := e.evictFollower(p, leader, heads[i]); err != nil {
					failed, refused[leader] = err, !extent.IsDamage(err)
				}
			}
		}
	}
	return failed
}

// askForUploads does not wait for a leader with more space to close its segment.
func (e *evictor) askForUploads(followers []*replica.Partition, heads []*extent.Head) {
	items := map[int32][]item{}
	for i, p := range followers {
		if log := p.Log(); heads[i] != nil && log.DiskNearlyFull() && log.Evictable() > heads[i].End && !log.Config().Remote.CopyDisable {
			items[p.Leader()] = append(items[p.Leader()], item{Key: heads[i].Key})
		}
	}
	ctx, cancel := context.WithTimeout(e.ctx, catalogTimeout)
	defer cancel()
	for leader, items := range items {
		_, _ = e.askBroker(ctx, leader, request{op: opUpload, items: items}) // the next run asks again
	}
}

// uploadFor answers askForUploads.
func (s *Service) uploadFor(items []item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, it := range items {
		if l := s.leaders[it.Key]; l != nil {
			l.uploadNow.Store(true)
		}
	}
	xsync.Signal(s.scheduleSoon)
}

// evictFollower reads the last extent if the leader is new, or if the log is too short for the
// head. It may then be a prefix of what the bucket has, and need the space to catch up.
func (e *evictor) evictFollower(p *replica.Partition, leader int32, h *extent.Head) error {
	if e.shares[leader] && h.Matches(p.Log()) {
		e.evict(p, h, h.Matches)
		return nil
	}
	ctx, cancel := context.WithTimeout(e.ctx, catalogTimeout)
	defer cancel()
	last, _ := h.Last()
	_, state, err := e.objects(h).FooterAndState(ctx, last)
	if extent.IsDamage(err) {
		return fmt.Errorf("%w: ottla.bucket.url must name the same store here and on broker %d", err, leader)
	} else if err != nil {
		return err
	}
	// An older claim's object may be this node's own.
	e.shares[leader] = e.shares[leader] || last.Name.Claim == h.Claim && leader >= 0
	e.evict(p, h, func(log extent.Log) bool {
		end, epochs := min(log.EndOffset(), h.End), logfile.EpochCache{Entries: state.Epochs}
		return h.Matches(log) || log.EndOffset() < last.Decided && epochs.At(end-1) == extent.EpochBefore(log, end)
	})
	return nil
}

// evictTo returns the new local start, or 0.
func evictTo(log *storage.Log, h *extent.Head) int64 {
	if h == nil || !h.Tiered || len(h.Refs) == 0 {
		return 0
	}
	stable := log.LastStableOffset(log.HighWatermark())
	to := max(min(log.Evictable(), h.WholeEnd(log.LocalStartOffset()), stable), h.Floor)
	if to <= log.LocalStartOffset() || to > stable || log.Config().Remote.CopyDisable {
		return 0
	}
	return to
}

func (e *evictor) evict(p *replica.Partition, h *extent.Head, matches func(extent.Log) bool) {
	log := p.Log()
	if to := evictTo(log, h); to > 0 {
		e.warn(p, log.Evict(to, func() bool { return matches(log) }))
	}
}

func (e *evictor) warn(p *replica.Partition, err error) {
	if tp := p.TopicPartition(); errors.Is(err, storage.ErrStorage) && !errors.Is(err, logfile.ErrClosed) {
		e.options.Log.Warn("cannot evict", "topic", tp.Topic, "partition", tp.Partition, "error", err)
	}
}

package tier

import (
	"context"
	"errors"
	"slices"

	"ottla/internal/controller"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

var errNotTiered = errors.New("the bucket has no tiered records of this partition yet")

// StartAt returns the state with which a follower begins at the first end of an extent at or
// above from, or at the tiered end. If the head is outdated, its next fetch finds that out.
func (s *Service) StartAt(ctx context.Context, p *replica.Partition, from int64) (start storage.Evicted, err error) {
	topic := p.TopicPartition().Topic
	defer func() { s.counters.of(topic).start.count(0, err) }()
	heads, err := s.ask(ctx, request{op: opHead, items: []item{{Key: keyOf(p)}}})
	if err != nil {
		return start, err
	}
	// With older metadata this node would take the evicted offsets for deleted ones.
	h := heads[0]
	if h == nil || !h.Tiered || len(h.Refs) == 0 || !controller.Tiered(s.image(), topic) {
		return start, errNotTiered
	}
	if err := acquire(ctx, s.lookups); err != nil {
		return start, err
	}
	defer func() { <-s.lookups }()
	objects := s.objects(h)
	for ref, failed := range objects.Extents(ctx, h.Refs, min(max(from, h.Floor), h.End)-1) {
		if failed != nil {
			return start, failed
		}
		footer, state, failed := objects.FooterAndState(ctx, ref)
		if err = failed; err == nil && footer.End > ref.End { // its state is that of a later offset
			err = errNotTiered
			continue
		}
		if err == nil {
			epochs := logfile.EpochCache{Entries: slices.Clone(state.Epochs)}
			epochs.TruncateStart(h.Start)
			return storage.Evicted{LogStart: h.Start, LocalStart: ref.End, Epochs: epochs.Entries, Producers: state.Producers}, nil
		}
		if !s.confirmDamage(ctx, h, err) { // otherwise a later extent will do
			break
		}
	}
	return start, err
}

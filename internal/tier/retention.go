package tier

import (
	"math"
	"slices"

	"ottla/internal/activity"
	"ottla/internal/tier/extent"
)

// expire applies retention.ms and retention.bytes to the extents, and commits the log start.
// Records in both tiers count once. When nothing is evicted any more, the log's own retention
// takes over.
func (l *leader) expire() error {
	h := *l.claimed
	r := l.retention(&h)
	before, newest := r.start, int64(-1)
	for len(h.Refs) > 0 {
		first := h.Refs[0]
		if r.expires(&first) {
			newest = first.Time
			r.drop(&first)
			h.Refs, h.Dropped, h.CleanBytes = h.Refs[1:], h.Dropped+first.Extents, max(0, h.CleanBytes-first.Bytes)
			continue
		}
		if first.Level == 0 {
			break
		}
		inner, err := l.objects(&h).Page(l.ctx, first)
		if err != nil {
			return err
		}
		h.Refs = slices.Concat(inner, h.Refs[1:])
	}
	// RaiseStart also tells idle followers, which the log's own retention does not.
	if r.start > min(h.Start, l.log().StartOffset()) {
		if err := l.partition.Leads(l.epoch); err != nil {
			return err
		}
		if err := l.partition.RaiseStart(r.start); err != nil {
			return err
		}
	}
	if r.start > before {
		e := l.log().RetentionEvent(before, r.start, newest, newest < r.oldest)
		l.options.Activity.Record(activity.Topic(e.Offsets.Topic), e)
	}
	if r.start == h.Start && h.Dropped == l.claimed.Dropped { // a repair can leave a Ref below the start
		return nil
	}
	h.Start, h.End = r.start, max(h.End, r.start)
	return l.commit(h)
}

// retention decides which extents go, the oldest first.
type retention struct {
	// limit is the high watermark, or less for a mirror.
	start, limit int64
	// excess is the number of bytes above retention.bytes. Extents before the time oldest go.
	excess, oldest int64
}

func (l *leader) retention(h *extent.Head) retention {
	now, configsKnown := l.options.Expiry()
	c := l.log().Config()
	limit := min(l.partition.HighWatermark(), l.log().RetentionLimit())
	r := retention{start: max(h.Start, l.log().StartOffset()), limit: limit, excess: -1, oldest: math.MinInt64}
	if !c.Remote.Enable || !c.Delete || !configsKnown {
		return r
	}
	if c.RetentionMs >= 0 && now > 0 {
		r.oldest = now - c.RetentionMs
	}
	if c.RetentionBytes >= 0 {
		remote, _ := h.Size()
		local, _ := l.log().BytesFrom(h.End)
		r.excess = remote + local - c.RetentionBytes
	}
	return r
}

// wholeRefsEnd returns the start that the head has without its expired Refs. It reads no page.
func (r *retention) wholeRefsEnd(h *extent.Head) int64 {
	for i := 0; i < len(h.Refs) && r.expires(&h.Refs[i]); i++ {
		r.drop(&h.Refs[i])
	}
	return r.start
}

func (r *retention) drop(ref *extent.Ref) {
	r.start, r.excess = max(r.start, ref.End), r.excess-ref.Bytes
}

func (r *retention) expires(ref *extent.Ref) bool {
	return ref.End <= r.start || ref.End <= r.limit && (ref.Time < r.oldest || ref.Bytes <= r.excess)
}

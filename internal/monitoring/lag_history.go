package monitoring

import (
	"context"
	"maps"
	"slices"
	"time"

	"ottla/internal/facts"
	"ottla/internal/xsync"
)

const (
	// The pause after a sample grows by one facts.LagInterval for this many offsets, or for this many
	// groups whose lag has changed. The first bounds the work, and the second the points of an hour.
	offsetsPerInterval = 10_000
	changesPerInterval = 250
	// missedSamples is how often a group may be missing before its history is dropped. A busy
	// coordinator leaves groups out.
	missedSamples = 2
)

// LagHistories keeps the last hour of the groups that a node coordinates. The zero value is ready for use.
type LagHistories struct {
	mu      xsync.Mutex
	groups  map[string]*groupHistory
	total   facts.LagSeries
	samples int
}

type groupHistory struct {
	facts.LagHistory
	lastSample int
}

// Run samples the groups until ctx is done. list is like Node.Groups.
func (h *LagHistories) Run(ctx context.Context, now func() time.Time, list func() ([]Group, int)) {
	for pause := facts.LagInterval; xsync.Sleep(ctx, pause); {
		groups, omitted := list()
		pause = h.add(now(), pause, groups, omitted)
	}
}

// add takes one sample, and returns the pause until the next.
func (h *LagHistories) add(now time.Time, elapsed time.Duration, groups []Group, omitted int) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples++
	var offsets, changes int
	var total int64
	for _, g := range groups {
		if g.Omitted > 0 {
			if !g.Share {
				omitted++
			}
			continue
		}
		history := h.touch(g.ID)
		if history.Add(now, elapsed, g.Members > 0, g.offsets()) {
			changes++
		}
		if len(g.Partitions) > 0 && !g.Share {
			total = facts.AddLags(total, history.Lag[len(history.Lag)-1].Lag)
		}
		offsets += max(1, len(g.Partitions))
	}
	if omitted > 0 {
		total = facts.Unknown
	}
	h.total.Add(facts.LagPoint{Unix: now.Unix(), Lag: total})
	maps.DeleteFunc(h.groups, func(_ string, g *groupHistory) bool { return h.samples-g.lastSample > missedSamples })
	return facts.LagInterval * time.Duration(1+max(offsets/offsetsPerInterval, changes/changesPerInterval))
}

// touch returns the history of a group that is in the current sample.
func (h *LagHistories) touch(group string) *groupHistory {
	if h.groups == nil {
		h.groups = map[string]*groupHistory{}
	}
	if h.groups[group] == nil {
		h.groups[group] = &groupHistory{}
	}
	h.groups[group].lastSample = h.samples
	return h.groups[group]
}

func (g *Group) offsets() []facts.GroupOffsets {
	all := make([]facts.GroupOffsets, 0, len(g.Partitions)+len(g.uncommitted))
	for l := range g.watched() {
		all = append(all, l.offsets())
	}
	slices.SortFunc(all, facts.GroupOffsets.Compare)
	return all
}

func (l *GroupLag) offsets() facts.GroupOffsets {
	return facts.GroupOffsets{Topic: l.Topic, Partition: l.Partition, Committed: l.Committed, Start: l.Start, End: l.End, Done: l.Done}
}

// Of returns a copy of a group's history, or nil. If a topic is not visible, the copy lacks the
// partitions of that topic, and also the lag, which counts them.
func (h *LagHistories) Of(group string, visible func(topic string) bool) *facts.LagHistory {
	history := h.clone(group)
	if history == nil {
		return nil
	}
	all := len(history.Partitions)
	history.Partitions = slices.DeleteFunc(history.Partitions, func(p facts.Progress) bool { return !visible(p.Topic) })
	if len(history.Partitions) < all {
		history.Lag = nil
	}
	return history
}

func (h *LagHistories) clone(group string) *facts.LagHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.groups[group]
	if g == nil {
		return nil
	}
	return &facts.LagHistory{Lag: slices.Clone(g.Lag), Active: g.Active, Partitions: slices.Clone(g.Partitions)}
}

// Total returns the lag of all groups together. It leaves out the share groups, because a node may watch only some of them.
func (h *LagHistories) Total() facts.LagSeries {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.total)
}

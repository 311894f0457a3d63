package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

// A group commits after it has written its output, and any topic may be that output. So its offsets
// wait until all partitions here are stable up to the ends that the source had just after they were read.
// Stable, because a failover aborts a transaction whose marker has not arrived.

const (
	// At most maxWaiting snapshots wait, and fewer if they take more than maxWaitingBytes.
	// With minWaiting the groups advance even if the oldest can never be used.
	minWaiting, maxWaiting = 3, 16
	maxWaitingBytes        = 32 << 20
	// longestTransaction is Kafka's default for transaction.max.timeout.ms.
	longestTransaction = 15 * time.Minute
)

// snapshot has groups, and what this cluster must have before it uses their positions.
type snapshot struct {
	groups link.Groups
	read   moment
	needs  map[string]need
	bytes  int
	// oldestMs is the time of the oldest position, or 0 if that is not known.
	oldestMs int64
}

// need is what the source had of a topic.
type need struct {
	// id is empty if the topic was not created here yet, and sourceID if the source has no ids.
	id, sourceID string
	ends         []int64
}

// readNeeds covers the topics that are mirrored or will be. It must follow the reading of the groups.
func readNeeds(ctx context.Context, v view, src *source) (map[string]need, error) {
	_, topics, err := src.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), func(name string) bool {
		isNew := v.phase(name) == "" && v.SelectsTopic(name) && !v.Promoted
		return !isNew && !slices.Contains(readOnly, v.phase(name))
	})
	listed, err := src.ends(ctx, names)
	if err != nil {
		return nil, err
	}
	needs := map[string]need{}
	for _, name := range names {
		n := need{sourceID: sourceID(topics[name])}
		if here := v.topic(name); here != nil {
			n.id = metadata.FormatUUID(here.ID)
		}
		for partition := range int32(len(topics[name].Partitions)) {
			end, has := listed[name][partition]
			if !has || end.Err != nil || end.Offset < 0 {
				return nil, fmt.Errorf("the source does not report the end of %s, partition %d", name, partition)
			}
			n.ends = append(n.ends, end.Offset)
		}
		needs[name] = n
	}
	return needs, nil
}

func newSnapshot(groups link.Groups, read moment, needs map[string]need) *snapshot {
	const entryBytes, spanBytes = 128, 16
	s := &snapshot{groups: groups, read: read, needs: needs, oldestMs: read.ms}
	for name, g := range groups {
		for topic, partitions := range g.Topics {
			s.bytes += 4*entryBytes + len(name) + len(topic)
			for _, p := range partitions {
				s.bytes += entryBytes + len(p.Metadata) + spanBytes*len(p.Done)
			}
		}
	}
	for topic, n := range needs {
		s.bytes += entryBytes + len(topic) + spanBytes*len(n.ends)
	}
	return s
}

// lack is why a snapshot cannot be used. With stuck it needs an operator.
type lack struct {
	text  string
	stuck bool
}

// lacks returns the zero lack if the snapshot is usable. It prefers one that is stuck.
func (s *snapshot) lacks(status *link.Status, waited time.Duration) (first lack) {
	for _, name := range slices.Sorted(maps.Keys(s.needs)) {
		n, t := s.needs[name], status.Topic(name)
		for partition, end := range n.ends {
			l := n.lacks(t, partition, waited)
			if end == 0 || l.text == "" || first.text != "" && !l.stuck {
				continue
			}
			if first = (lack{fmt.Sprintf("topic %s, partition %d: %s", name, partition, l.text), l.stuck}); l.stuck {
				return first
			}
		}
	}
	return first
}

func (n *need) lacks(t *link.Topic, partition int, waited time.Duration) lack {
	switch {
	case t != nil && t.State == link.Promoted:
		return lack{}
	case t == nil || partition >= len(t.Partitions):
		return lack{"it is not created here yet", true}
	case t.State == config.Held:
		return lack{"it is held for a reversal", true}
	case n.sourceID != "" && t.SourceID != "" && n.sourceID != t.SourceID:
		return lack{"it was deleted and created again in the source", true}
	}
	switch p, end := &t.Partitions[partition], n.ends[partition]; {
	case p.Diverged || p.Leader < 0 || t.State == config.Mirroring && !p.Matches:
		return lack{"it is not being copied", p.Blocked}
	case p.Stable >= end:
		return lack{}
	case t.State != config.Mirroring:
		return lack{"it is " + string(t.State), true}
	case p.End < end:
		return lack{fmt.Sprintf("it lacks offsets that the source had then (%d in all)", end-p.End), p.Blocked}
	default:
		hangs := waited > longestTransaction && p.LagSeconds < patience.Seconds()
		return lack{fmt.Sprintf("it has a transaction open at offset %d. If that stays, see 'ottla txn hanging' with the source's address", p.Stable), hangs || p.Blocked}
	}
}

// outdated tells whether a topic was deleted here since.
func (s *snapshot) outdated(status *link.Status) bool {
	for name, n := range s.needs {
		if t := status.Topic(name); n.id != "" && (t == nil || t.ID != n.id) {
			return true
		}
	}
	return false
}

// snapshots are those of a coordinator.
type snapshots struct {
	// usable is the newest that may be committed, or nil. waiting are the later ones, oldest first.
	usable  *snapshot
	waiting []*snapshot
}

func (q *snapshots) add(s *snapshot) {
	for q.waiting = append(q.waiting, s); q.full(); {
		q.waiting = thinned(q.waiting, func(s *snapshot) time.Duration { return s.read.elapsed })
	}
}

// thinned drops the entry whose neighbours are closest in time. The oldest stays, or a mirror that always lags would reach none.
func thinned[T any](all []T, at func(T) time.Duration) []T {
	gap := func(i int) time.Duration { return at(all[i+1]) - at(all[i-1]) }
	closest := 1
	for i := 2; i < len(all)-1; i++ {
		if gap(i) <= gap(closest) {
			closest = i
		}
	}
	return slices.Delete(all, closest, closest+1)
}

func (q *snapshots) full() bool {
	bytes := 0
	for _, s := range q.waiting {
		bytes += s.bytes
	}
	return len(q.waiting) > maxWaiting || len(q.waiting) > minWaiting && bytes > maxWaitingBytes
}

// advance finds the newest usable snapshot. The leaders must have given the status after the last was read.
func (q *snapshots) advance(status *link.Status) {
	if q.usable != nil && q.usable.outdated(status) {
		q.usable = nil
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(s *snapshot) bool { return s.outdated(status) })
	for i, s := range slices.Backward(q.waiting) {
		if s.lacks(status, 0).text == "" {
			q.usable, q.waiting = s, slices.Delete(q.waiting, 0, i+1)
			return
		}
	}
}

// heldBack says for what the oldest snapshot waits, once that has lasted.
func (q *snapshots) heldBack(status *link.Status, now time.Duration) lack {
	if len(q.waiting) == 0 || now-q.waiting[0].read.elapsed < patience {
		return lack{}
	}
	waited := now - q.waiting[0].read.elapsed
	l := q.waiting[0].lacks(status, waited)
	l.text = protocol.Cut(fmt.Sprintf("group offsets have waited %d s, so that no group passes an input whose output is missing here. They wait for %s", waited/time.Second, l.text), maxProblem)
	return l
}

// groups returns the usable positions, or nil.
func (q *snapshots) groups() link.Groups {
	if q.usable == nil {
		return nil
	}
	return q.usable.groups
}

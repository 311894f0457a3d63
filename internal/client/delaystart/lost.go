package delaystart

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/delay/header"
)

// A mirror copies a delay topic and its target independently. After a failover the last checkpoints
// may be those of deliveries that never reached the target here. The target has all deliveries up
// to one, so the others are those of the checkpoints after that.

// lostRecord is a record that was delivered in the source.
type lostRecord struct {
	// checkpoint is the index of its transaction in lostSearch.recent.
	checkpoint int
	due        header.Rank
	key, hash  uint64
	// withdrawn is set if it was cancelled or replaced before that.
	withdrawn bool
}

// storedCheckpoint is a checkpoint with the time of its transaction.
type storedCheckpoint struct {
	*header.Checkpoint
	ms int64
	// targetID is empty if a release before 0.5.0 wrote it.
	targetID string
}

// lostSearch finds the lost deliveries of one partition.
type lostSearch struct {
	*search
	copied copiedTarget
	// older has the checkpoints before copied.since, and recent the others.
	older  delayLog
	recent []storedCheckpoint
	// reached has, for each of recent, the highest ranks so far.
	reached [][header.Orders]header.Rank
	records map[int64]*lostRecord // by offset
	byID    map[[2]string]*lostRecord
}

// findLost is for a promoted topic that has delivered nothing since.
func (s *search) findLost(ctx context.Context) error {
	promotion, promoted := s.self.Former.LastPromotion()
	target := s.target
	if !promoted || s.own.checkpointed < 0 || s.own.checkpointed >= promotion.End(s.partition) {
		return nil
	}
	if target.Unread != nil {
		return fmt.Errorf("the mirror may not have copied all deliveries to %s. To find the missing ones, you need DescribeConfigs on that topic: %w", target.Name, target.Unread)
	}
	if _, promoted := target.Former.LastPromotion(); !promoted {
		return nil
	}
	l := lostSearch{
		search: s, copied: copiedTarget{TopicIdentity: target}, older: delayLog{skips: map[int64]bool{}},
		records: map[int64]*lostRecord{}, byID: map[[2]string]*lostRecord{},
	}
	if err := l.copied.read(ctx, s); err != nil {
		return err
	}
	if _, err := s.each(ctx, s.self.Name, time.Time{}, l.noteCheckpoint); err != nil || len(l.recent) == 0 {
		return err
	}
	if _, err := s.each(ctx, s.self.Name, time.Time{}, l.noteRecord); err != nil {
		return err
	}
	first := l.firstLost()
	l.judge(first)
	l.findGone(first)
	return nil
}

func (l *lostSearch) noteCheckpoint(r *kgo.Record) {
	v, _, err := delayValues(r)
	switch {
	case err != nil || v.Checkpoint == nil:
		return
	case len(l.recent) == 0 && r.Timestamp.Before(l.copied.since):
		l.older.note(r)
		return
	}
	highest := v.Checkpoint.Last
	for order := range highest {
		if n := len(l.reached); n > 0 && highest[order].Less(l.reached[n-1][order]) {
			highest[order] = l.reached[n-1][order]
		}
	}
	l.reached = append(l.reached, highest)
	l.recent = append(l.recent, storedCheckpoint{v.Checkpoint, r.Timestamp.UnixMilli(), string(client.LastHeader(r, header.TargetID))})
}

func (l *lostSearch) noteRecord(r *kgo.Record) {
	v, same, err := delayValues(r)
	if err != nil || r.Attrs.IsControl() {
		return
	}
	id := [2]string{string(r.Key), string(v.ID)}
	if earlier := l.byID[id]; earlier != nil {
		earlier.withdrawn = r.Offset < l.recent[earlier.checkpoint].Seen
		delete(l.byID, id)
	}
	order, rank := v.Rank(same)
	if !v.Delivers() || l.older.covers(order, rank) {
		return
	}
	i := sort.Search(len(l.recent), func(i int) bool { return !l.reached[i][order].Less(rank) })
	for i < len(l.recent) && !l.recent[i].Covers(order, rank) {
		i++
	}
	if i == len(l.recent) {
		return
	}
	l.records[r.Offset] = &lostRecord{checkpoint: i, due: l.due(order, rank), key: maphash.Bytes(l.seed, r.Key), hash: l.hash(r)}
	if v.ID != nil {
		l.byID[id] = l.records[r.Offset]
	}
}

// firstLost returns the index of the checkpoint after the last delivery that the mirror has copied.
func (l *lostSearch) firstLost() int {
	offset, last := l.copied.lastSource, l.copied.last
	if r := l.records[offset]; r != nil && r.hash == last.hash {
		return r.checkpoint + 1
	}
	ahead := offset >= l.own.start && last.ms >= l.own.since.Add(-leaderClocks).UnixMilli()
	if ahead {
		return len(l.recent)
	}
	return sort.Search(len(l.recent), func(i int) bool { return l.recent[i].ms > last.ms }) // its record is gone
}

func (l *lostSearch) judge(first int) {
	var lost []*lostRecord
	for offset, r := range l.records {
		c := l.recent[r.checkpoint]
		switch {
		case r.checkpoint < first, r.withdrawn, l.own.skips[offset], !l.copied.lacks(c, r):
		case l.copied.newest[r.key] >= c.ms, l.isFollowed(r):
			l.counts.superseded++
		default:
			lost = append(lost, r)
		}
	}
	slices.SortFunc(lost, byDelivery)
	for _, r := range lost {
		l.found.Lost[l.partition] = append(l.found.Lost[l.partition], r.due.Offset)
		if l.copied.mayHaveHad(l.recent[r.checkpoint]) {
			l.counts.maybeLost++
		}
	}
}

func byDelivery(a, b *lostRecord) int {
	return cmp.Or(cmp.Compare(a.checkpoint, b.checkpoint), cmp.Compare(a.due.Ms, b.due.Ms), cmp.Compare(a.due.Offset, b.due.Offset))
}

// isFollowed tells whether a compacted target has got a later delivery of a record's key since the failover.
func (l *lostSearch) isFollowed(r *lostRecord) bool {
	offset, written := l.copied.lastAgain[r.key]
	return written && l.copied.Compacted() && (l.records[offset] == nil || byDelivery(r, l.records[offset]) < 0)
}

// findGone finds the lost deliveries whose record the delay topic lacks too. A checkpoint names only its last ones.
// Without the record, neither its content nor its key can be compared.
func (l *lostSearch) findGone(first int) {
	for _, c := range l.recent[first:] {
		for _, last := range c.Last {
			if _, held := l.copied.held[last.Offset]; held || c.ms <= l.copied.compactedMs {
				continue
			}
			if last != (header.Rank{}) && l.records[last.Offset] == nil && l.copied.lacks(c, &lostRecord{due: last}) {
				l.counts.gone = append(l.counts.gone, fmt.Sprintf("%d:%d", l.partition, last.Offset))
			}
		}
	}
}

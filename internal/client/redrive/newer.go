package redrive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/delay/header"
	"ottla/internal/fetch"
)

// A copy is the newest record of its key. In a compacted target it would undo each later change of
// that key. So such a letter is left out.

// keyWatch looks for newer records of some letters' keys in one compacted target.
type keyWatch struct {
	*run
	topic string
	// delayed is set if the copies get there through a delay topic.
	delayed bool
	byKey   map[string][]*letter
	// searched has the end of the last search, by partition.
	searched map[int32]int64
}

type keyWatches []*keyWatch

// markReplaced gives the letters whose key has a newer record the outcome letterReplaced.
func (r *run) markReplaced(ctx context.Context, letters []*letter) (all keyWatches, _ error) {
	byTopic := map[string]*keyWatch{}
	for _, l := range letters {
		topic, key := l.again.Topic, string(l.again.Key)
		if l.again.Key == nil || !r.targets[topic].guarded {
			continue
		}
		if to := r.targets[topic]; byTopic[topic] == nil {
			byTopic[topic] = &keyWatch{run: r, topic: to.final.Name, delayed: to.delays(), byKey: map[string][]*letter{}, searched: map[int32]int64{}}
		}
		byTopic[topic].byKey[key] = append(byTopic[topic].byKey[key], l)
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		w := byTopic[topic]
		if err := w.search(ctx); err != nil {
			return nil, errNewerUnknown(w.topic, err)
		}
		if !w.delayed { // else the copies arrive after any check
			all = append(all, w)
		}
	}
	r.newest.mark(letters)
	return all, nil
}

func errNewerUnknown(topic string, cause error) error {
	return fmt.Errorf("the redrive could not read the compacted topic %s to its end: %w. "+
		"It must do so, and wait for open transactions, so that no copy replaces a newer value", topic, cause)
}

func (w *keyWatch) search(ctx context.Context) error {
	log, scans, err := client.OpenToEnd(ctx, w.client, w.Timeout, w.topic, nil)
	if err != nil {
		return err
	}
	starts, err := w.firstOffsets(ctx, log)
	if err != nil {
		return err
	}
	log.Committed = true
	for _, p := range scans {
		w.searched[p.Partition] = p.End
		var first *kgo.Record
		err := log.Each(ctx, p, starts[p.Partition], func(r *kgo.Record) {
			first = cmp.Or(first, r)
			for _, l := range w.lettersOf(r) {
				if w.isNewer(r, l) {
					l.outcome = letterReplaced
				}
			}
		})
		if err != nil {
			return err
		}
		w.markOlderThanLogStart(p, starts[p.Partition], first)
	}
	return nil
}

// markOlderThanLogStart finds the letters that are older than what retention or a trim has deleted from a partition.
// The search began at from, where it found first, which may be nil. A tombstone revives nothing.
func (w *keyWatch) markOlderThanLogStart(p *fetch.Scan, from int64, first *kgo.Record) {
	for _, letters := range w.byKey {
		for _, l := range letters {
			switch {
			case p.Start == 0 || l.again.Value == nil:
			case l.inTarget && p.Partition == l.from.Number:
				l.mayRevive = l.from.offset+1 < p.Start
			case !l.inTarget && p.Partition == l.again.Partition:
				l.mayRevive = p.Start == p.End || from <= p.Start && first != nil && first.Timestamp.After(l.written)
			}
		}
	}
}

// firstOffsets returns where a newer record can be in each partition, or -1.
func (w *keyWatch) firstOffsets(ctx context.Context, log *fetch.Log) (map[int32]int64, error) {
	letters := slices.Concat(slices.Collect(maps.Values(w.byKey))...)
	oldest := slices.MinFunc(letters, func(a, b *letter) int { return a.written.Compare(b.written) })
	starts, err := log.OffsetsSince(ctx, oldest.written)
	if err != nil {
		return nil, err
	}
	for _, l := range letters {
		if start := starts[l.from.Number]; l.inTarget && (start < 0 || start > l.from.offset) {
			starts[l.from.Number] = l.from.offset
		}
	}
	return starts, nil
}

func (w *keyWatch) lettersOf(r *kgo.Record) []*letter {
	if r.Key == nil || r.Attrs.IsControl() {
		return nil
	}
	return w.byKey[string(r.Key)]
}

// isNewer decides as Newest does: in a partition by the offset, and else by the timestamp.
// A copy is as old as its source.
func (w *keyWatch) isNewer(r *kgo.Record, l *letter) bool {
	if l.inTarget && r.Partition == l.from.Number {
		return r.Offset > l.from.offset
	}
	if w.isCopy(r) {
		source, known := sourceOf(r)
		return known && source.isAfter(l.source())
	}
	if w.delayed && client.LastHeader(r, header.Source) != nil { // it may be the copy of an older letter
		return false
	}
	return r.Timestamp.After(l.written)
}

func (r *run) isCopy(record *kgo.Record) bool {
	return record.Attrs.IsTransactional() && record.ProducerID == r.producer
}

// check fails if a producer has written a key between the search and its copy.
func (all keyWatches) check(ctx context.Context) error {
	for _, w := range all {
		switch overtaken, err := w.findOvertaken(ctx); {
		case err != nil:
			return errNewerUnknown(w.topic, err)
		case overtaken != nil:
			return fmt.Errorf("letter %s: its key was written to %s meanwhile, so the last copies are aborted. Run the command again", overtaken.id, w.topic)
		}
	}
	return nil
}

// findOvertaken reads uncommitted records, because the copies are.
func (w *keyWatch) findOvertaken(ctx context.Context) (overtaken *letter, _ error) {
	log, scans, err := client.OpenToEnd(ctx, w.client, w.Timeout, w.topic, nil)
	if err != nil {
		return nil, err
	}
	for _, p := range scans {
		err := log.Each(ctx, p, w.searched[p.Partition], func(r *kgo.Record) {
			for _, l := range w.lettersOf(r) {
				if l.outcome == letterCopied && !w.isCopy(r) && (r.Partition != l.again.Partition || r.Offset < l.again.Offset) {
					overtaken = l
				}
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return overtaken, nil
}

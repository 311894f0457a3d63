package delay

import (
	"errors"
	"fmt"
	"math"

	"ottla/internal/delay/header"
	"ottla/internal/record"
)

// backlog is the fold of a partition's committed records: those that are pending. A record leaves
// it by a later one with its id, or by a later checkpoint. So every suffix of the log that has the
// pending records gives the same backlog, and nothing but the log is stored.
//
// Rejected: a window of the soonest records, refilled from the log. Its scans make the work quadratic.
type backlog struct {
	// seen is the offset of the next record to apply.
	seen   int64
	files  spill
	queues [header.Orders]queue
	ids    ids
	// added is the offset after the last record that is meant for the target.
	added int64
	// invalid counts the records that did not pass Check, because they were written elsewhere.
	// They are neither delivered nor deleted.
	invalid       int64
	invalidBytes  int64
	invalidOffset int64
	invalidReason string
}

func newBacklog(start int64, codecs *record.Codecs, create func() (File, error)) *backlog {
	b := &backlog{seen: start, files: spill{create: create}, ids: ids{files: spill{create: create}, memory: map[id]use{}}}
	for order := range b.queues {
		b.queues[order] = newQueue(&b.files, codecs)
	}
	return b
}

func (b *backlog) close() {
	for order := range b.queues {
		b.queues[order].close()
	}
	b.ids.close()
}

var errNoAppendTime = errors.New("it was written before the topic had message.timestamp.type=LogAppendTime")

// apply takes the next record. After an error that is no errSpill it may be given again.
func (b *backlog) apply(batch record.Batch, r *record.Record, memory int) error {
	if err := b.shrink(memory); err != nil {
		return fmt.Errorf("the pending records do not fit in memory, and a temporary file cannot be written: %w", err)
	}
	v, err := header.Parse(r)
	if errors.Is(err, header.ErrCheckpoint) && batch.IsTransactional() {
		return fmt.Errorf("offset %d: %w", r.Offset, err) // without it records would be delivered again
	}
	if err == nil && batch.TimestampType() != record.LogAppendTime {
		err = errNoAppendTime
	}
	b.seen = r.Offset + 1
	switch {
	case err != nil:
		b.invalidBytes += int64(shareOf(batch))
		b.invalid++
		if b.invalid == 1 {
			b.invalidOffset, b.invalidReason = r.Offset, err.Error()
		}
	case v.Checkpoint != nil:
		return b.drop(v.Checkpoint)
	case v.Skip != nil:
		b.ids.memory[idOfOffset(v.Skip.Offset)] = use{Rank: header.Rank{Offset: r.Offset}}
	default:
		b.add(batch, r, &v)
	}
	return nil
}

// shareOf returns the bytes of a batch for each of its records.
func shareOf(batch record.Batch) int32 { return int32(len(batch)) / max(batch.Count(), 1) }

func (b *backlog) add(batch record.Batch, r *record.Record, v *header.Values) {
	order, rank := v.Rank(r)
	u := use{rank, order}
	e := entry{Rank: u.Rank, stored: shareOf(batch), codec: batch.Compression()}
	if v.ID != nil {
		e.id = idOf(r.Key, v.ID)
		if last, known := b.ids.memory[e.id]; known {
			b.queues[last.order].remove(last.Rank)
		}
		b.ids.memory[e.id] = u
	}
	if !v.Cancels {
		e.data, b.added = encode(r), r.Offset+1
		b.queues[u.order].push(e)
	}
}

// drop removes the records that a checkpoint calls done.
func (b *backlog) drop(c *header.Checkpoint) error {
	for order := range b.queues {
		q := &b.queues[order]
		var unseen []entry // they arrived during the delivery
		for first, _, found := q.peek(); found && !c.Last[order].Less(first.Rank); first, _, found = q.peek() {
			e, err := q.pop()
			if err != nil {
				return err
			}
			if e.Offset >= c.Seen {
				unseen = append(unseen, e)
			}
		}
		for _, e := range unseen {
			q.push(e)
		}
	}
	return nil
}

func (b *backlog) memory() int {
	return b.queues[header.ByDue].bytes + b.queues[header.ByAppend].bytes + len(b.ids.memory)*useBytes
}

// shrink spills the memory if it is above the limit.
func (b *backlog) shrink(limit int) error {
	if b.memory() <= limit {
		return nil
	}
	oldest := b.oldest()
	b.ids.forget(oldest)
	if b.memory() <= limit/2 {
		return nil
	}
	for order := range b.queues {
		if err := b.queues[order].spill(); err != nil {
			return err
		}
	}
	return b.ids.spill(oldest)
}

// oldest returns an offset below which the log is no longer needed.
func (b *backlog) oldest() int64 {
	offset := min(b.seen, b.queues[header.ByDue].oldest(), b.queues[header.ByAppend].oldest())
	if b.invalid > 0 {
		return min(offset, b.invalidOffset)
	}
	return offset
}

// pending counts a skipped record, and a spilled one that is replaced or cancelled, until it would be next.
func (b *backlog) pending() int64 {
	return b.queues[header.ByDue].count + b.queues[header.ByAppend].count
}

// pendingBytes is the size in the log of the records that pending counts, and of the invalid ones.
func (b *backlog) pendingBytes() int64 {
	return b.queues[header.ByDue].stored + b.queues[header.ByAppend].stored + b.invalidBytes
}

// never is the due time of no record.
const never = math.MaxInt64

// head is the record that is due next.
type head struct {
	order int
	due   header.Rank
	size  int
}

// next finds the record that is due next, and drops replaced ones on the way.
func (b *backlog) next(defaultDelayMs int64) (head, error) {
	first := head{due: header.Rank{Ms: never}}
	for order := range b.queues {
		e, size, found, err := b.peekPending(&b.queues[order])
		if err != nil {
			return first, err
		}
		if order == header.ByAppend {
			e.Ms += defaultDelayMs
		}
		if found && e.Less(first.due) {
			first = head{order, e.Rank, size}
		}
	}
	return first, nil
}

func (b *backlog) peekPending(q *queue) (e entry, size int, found bool, err error) {
	for replaced := true; replaced && err == nil; {
		if e, size, found = q.peek(); !found {
			break
		}
		if replaced, err = b.ids.replaced(e); replaced {
			_, err = q.pop()
		}
	}
	return e, size, found, err
}

// taken is what one transaction delivers.
type taken struct {
	entries    []entry
	orders     []int
	checkpoint header.Checkpoint
	// next is the first record that is left.
	next head
}

// take removes the records that are due at a time, as far as their data and overhead fit in
// maxBytes. The first always fits.
func (b *backlog) take(nowMs, defaultDelayMs int64, maxBytes, overhead int) (t taken, err error) {
	t.checkpoint.Seen = b.seen
	for {
		if t.next, err = b.next(defaultDelayMs); err != nil || t.next.due.Ms > nowMs {
			return t, err
		}
		if maxBytes -= t.next.size + overhead; maxBytes < 0 && len(t.entries) > 0 {
			return t, nil
		}
		e, err := b.queues[t.next.order].pop()
		if err != nil {
			return t, err
		}
		t.entries, t.orders = append(t.entries, e), append(t.orders, t.next.order)
		t.checkpoint.Last[t.next.order] = e.Rank
	}
}

// putBack undoes take. If the records were delivered after all, their checkpoint removes them again.
func (b *backlog) putBack(t *taken) {
	for i, e := range t.entries {
		b.queues[t.orders[i]].push(e)
	}
}

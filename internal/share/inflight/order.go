package inflight

import (
	"cmp"
	"iter"
	"sort"
	"time"

	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"
)

// order keeps the records of each key in order (ottla.share.order=key):
//
//  1. The caller reads the log ahead of the deliveries, and passes each record's key to AddKey.
//  2. The records of a key form a queue. Only the first of a queue can be acquired.
//  3. A record leaves its queue when Stored says that the share coordinator knows it to be done.
//
// So the queues follow from the stored state and the log alone, and the next leader builds the same ones.
//
// Rejected: to free the next record when its predecessor is acknowledged. If that write is lost,
// the next leader delivers the predecessor again, after a member has begun the next record.
type order struct {
	// queues are found by the hash of their key. Two keys with one hash share a queue, which only delays records.
	queues map[uint64]*queue
	// firsts has every queue under its first offset.
	firsts  btree.Map[int64, *queue]
	records int64 // in all queues
	// unread is the first unfinished offset whose key is not known. It is -1 before the first call of Stored.
	unread int64
	// acquired counts the deliveries, and polls the fetches that got some.
	acquired, polls uint64
	// retries has the first records of queues that were delivered again, by offset.
	retries map[int64]retries

	// start and stored are the state at the share coordinator, or a part of it.
	start  int64
	stored []Batch
}

// retries says who has got a record after its first delivery: member at first, and others too if several is set.
type retries struct {
	member  string
	several bool
}

func (o *order) noteRetry(offset int64, member string) {
	if o.retries == nil {
		o.retries = map[int64]retries{}
	}
	first := cmp.Or(o.retries[offset].member, member)
	o.retries[offset] = retries{first, o.retries[offset].several || member != first}
}

// queue has the unfinished records of one key. A record without a key has a queue of its own.
type queue struct {
	hash    uint64
	offsets []int64
	// delivered is when the first record was first acquired, 0 before that.
	delivered time.Duration
	// served is order.acquired at the queue's last delivery, or when the queue was made.
	served uint64
}

// The memory of a queue with its entries in both indexes, of an offset in it, and of a stored Batch.
const queueBytes, offsetBytes, batchBytes = 128, 16, 24

func (o *order) bytes() int64 {
	if o == nil {
		return 0
	}
	return int64(o.firsts.Len())*queueBytes + o.records*offsetBytes + int64(cap(o.stored))*batchBytes
}

// OrderByKey switches the order of keys on or off. Locks stay. After it is switched on, no
// record can be acquired until Stored has told what is done.
func (w *Window) OrderByKey(on bool) {
	switch {
	case !on:
		w.order = nil
	case w.order == nil:
		w.order = &order{queues: map[uint64]*queue{}, unread: -1}
		w.Unsaved()
	}
}

// Stored takes a result of Changes that the share coordinator has stored, or the state that
// it has returned. The successors of the records that are done can then be acquired.
func (w *Window) Stored(start int64, batches []Batch) {
	o := w.order
	if o == nil {
		return
	}
	o.start, o.stored = start, overlay(o.stored, batches, start)
	var finished []*queue
	o.firsts.Scan(func(offset int64, q *queue) bool {
		if o.nextUnfinished(offset) > offset {
			finished = append(finished, q)
		}
		return offset < w.end
	})
	for _, q := range finished {
		o.advance(q)
	}
	o.unread = o.nextUnfinished(o.unread)
}

// nextUnfinished returns the first offset from an offset on that is not done in the stored state.
func (o *order) nextUnfinished(offset int64) int64 {
	offset = max(offset, o.start)
	i := sort.Search(len(o.stored), func(i int) bool { return o.stored[i].Last >= offset })
	for ; i < len(o.stored) && o.stored[i].First <= offset && o.stored[i].State.done(); i++ {
		offset = o.stored[i].Last + 1
	}
	return offset
}

// advance removes the finished records from the front of a queue.
func (o *order) advance(q *queue) {
	o.firsts.Delete(q.offsets[0])
	for len(q.offsets) > 0 && o.nextUnfinished(q.offsets[0]) > q.offsets[0] {
		delete(o.retries, q.offsets[0])
		q.offsets, q.delivered = q.offsets[1:], 0
		o.records--
	}
	if len(q.offsets) > 0 {
		o.firsts.Set(q.offsets[0], q)
	} else if o.queues[q.hash] == q {
		delete(o.queues, q.hash)
	}
}

// fewKeys is the limit on the unfinished records of a window with Rules.FewKeys.
const fewKeys = 200

// keyLimit returns how many records the queues may have.
func (w *Window) keyLimit() int64 {
	if w.Rules.FewKeys {
		return min(fewKeys, w.unfinishedLimit())
	}
	return w.unfinishedLimit()
}

// NextUnread returns the offset whose key the window needs next, and whether it wants keys now.
// While it has records to deliver, it waits for room for many keys. Otherwise each fetch would
// decode the same record batch again, for a few of its keys.
func (w *Window) NextUnread() (int64, bool) {
	o := w.order
	if o == nil || o.unread < 0 {
		return -1, false
	}
	room := w.keyLimit() - o.records
	if room > 0 && room < w.keyLimit()/10 {
		_, hasFree := w.firstFree()
		return o.unread, !hasFree
	}
	return o.unread, room > 0
}

// AddKey takes the key of the log's next record, nil if it has none. The caller passes the offsets
// without a record to Skip. AddKey reports false if the window has no room for the key.
func (w *Window) AddKey(offset int64, key []byte) bool {
	o := w.order
	switch {
	case offset < o.unread:
		return true
	case o.records >= w.keyLimit():
		return false
	}
	var hash uint64
	var q *queue
	if key != nil {
		hash = xxh3.Hash(key)
		q = o.queues[hash]
	}
	if q == nil {
		q = &queue{hash: hash, served: o.acquired}
		o.firsts.Load(offset, q)
		if key != nil {
			o.queues[hash] = q
		}
	}
	q.offsets = append(q.offsets, offset)
	o.records++
	o.unread = o.nextUnfinished(offset + 1)
	return true
}

// skip notes that the offsets from first to last have no keys.
func (o *order) skip(first, last int64) {
	if o != nil && first <= o.unread && o.unread <= last {
		o.unread = o.nextUnfinished(last + 1)
	}
}

// free iterates over the queues whose first record can be acquired, from an offset on, with that record's deliveries.
func (w *Window) free(from int64) iter.Seq2[*queue, int16] {
	return func(yield func(*queue, int16) bool) {
		runs := w.runs[w.find(from):]
		w.order.firsts.Ascend(from, func(offset int64, q *queue) bool {
			for len(runs) > 0 && runs[0].Last < offset {
				runs = runs[1:]
			}
			if len(runs) == 0 {
				return yield(q, 0)
			}
			return !runs[0].acquirable() || yield(q, runs[0].Deliveries)
		})
	}
}

func (w *Window) firstFree() (offset int64, found bool) {
	for q := range w.free(w.start) {
		return q.offsets[0], true
	}
	return w.start, false
}

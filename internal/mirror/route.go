package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/record"
	"ottla/internal/service"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

const (
	// firstLookBack is the number of offsets that are compared at least.
	firstLookBack = 64
	// maxSilence is the time after which a log is compared again. Before Kafka 3.1 a fetch does
	// not notice that its topic was replaced.
	maxSilence = fetchTimeout + 5*time.Second
	// commitWait is how long a partition waits for its followers without a problem.
	commitWait = 5 * time.Second
	// maxStep is the largest jump of offsets in one append, and maxGap that between two batches.
	maxStep = 1 << 30
	maxGap  = 1 << 44
)

// route copies one partition from one leader of the source, in one of its leader epochs. Only its
// fetcher uses it. After any error the partition gets a new one.
//
//  1. The source's log must reach from at most the end of this one to at least that end. It may
//     begin later if it deletes only what is done with, see starts.go.
//  2. The last records that both have must be equal. Compaction may have removed those at the
//     end on either side, so the comparison goes further back until it has met one.
//  3. The batches from the log end on are appended.
//
// Rejected: asking the source for the end of its last leader epoch. That epoch would have to be
// stored beside each batch, and says nothing of a topic that was created again.
type route struct {
	p             *partition
	mirror        *mirror
	leader, epoch int32
	topicID       [16]byte

	begun, matches bool
	// from is the offset of the next fetch.
	from int64
	// The comparison of step 2 began at first, and has found so many equal records. Below floor one side has none.
	first, floor, equal int64
	// The source has no offsets below sourceStart. skipTo is that offset if it was beyond the log end.
	// raiseTo is the log start, once that is committed.
	sourceStart, skipTo, raiseTo int64
	// The next fetch waits until the log is committed up to unconfirmed, which it was not at appendedAt.
	unconfirmed int64
	appendedAt  time.Duration
}

func (r *route) current() bool {
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	return r.p.route == r && !r.p.ended()
}

func (r *route) fail(err error) {
	r.p.fail(r, err)
	xsync.Signal(r.mirror.reroute)
}

// excuse keeps a pause of the fetcher from counting as the source's silence.
func (r *route) excuse(until time.Duration) {
	r.p.update(func() {
		if r.p.route == r {
			r.p.heardAt = max(r.p.heardAt, until)
		}
	})
}

func (r *route) write(change func() error) error {
	return r.p.write(func() bool { return r.p.route == r && r.p.Partition.MirrorPhase() == config.Mirroring }, change)
}

// ready tells whether the partition is part of the next fetch.
func (r *route) ready() bool {
	now, committed := r.mirror.host.Elapsed(), r.p.Partition.HighWatermark()
	if r.raiseTo > 0 && committed >= r.raiseTo && r.p.Partition.RaiseStart(r.raiseTo) == nil {
		r.raiseTo = 0
	}
	var silence time.Duration
	r.p.update(func() { silence = now - r.p.heardAt })
	switch {
	case !r.begun || !r.current():
	case silence > maxSilence:
		r.fail(errors.New("the mirror has not fetched this partition from the source for a while"))
	case committed >= r.unconfirmed:
		return true
	case now-r.appendedAt > commitWait:
		r.fail(errUnconfirmed)
	}
	return false
}

var errUnconfirmed = errors.New("the replicas here have not confirmed the last records: see 'ottla cluster health'")

// begin is step 1.
func (r *route) begin(ctx context.Context, n *note, asked moment, sourceStart, sourceEnd int64) error {
	start, end := r.p.Partition.Bounds()
	r.p.update(func() { r.p.sourceStart, r.p.sourceEnd = sourceStart, sourceEnd })
	switch needed := n.firstNeeded(r.p.tp.Partition, end); {
	case sourceStart < 0 || sourceEnd < sourceStart:
		return fmt.Errorf("the source does not know the partition's offsets yet: it reports the start %d and the end %d", sourceStart, sourceEnd)
	case sourceEnd < end:
		return stopf(link.Differs, "the source ends at offset %d, below the end here, %d: it has lost records, or was emptied", sourceEnd, end)
	case n.onlyMarkers(r.p.tp.Partition, end, sourceStart):
	case sourceStart > needed && needed >= 0 && !n.deletesDone(r.p.tp.Topic) && !r.accepts(n):
		return stopf(link.MissedRecords, "the source has deleted the offsets %d to %d before they were copied", needed, sourceStart-1)
	}
	r.begun, r.floor, r.unconfirmed, r.appendedAt = true, max(start, sourceStart), end, asked.elapsed
	if r.sourceStart = sourceStart; end == 0 {
		r.raiseTo = sourceStart
	}
	if sourceStart > end {
		return r.skip(ctx, sourceStart, sourceStart == sourceEnd)
	}
	r.lookBack(end, firstLookBack)
	return nil
}

// accepts tells whether an operator has accepted a loss since the partition was last current.
func (r *route) accepts(n *note) (accepts bool) {
	r.p.update(func() { accepts = n.AcceptMs > r.p.currentMs })
	return accepts
}

func (r *route) lookBack(end, offsets int64) {
	r.first = max(r.floor, end-offsets)
	r.from, r.matches = r.first, r.first == end
}

// skip continues at the start of the source.
func (r *route) skip(ctx context.Context, to int64, nothingFollows bool) error {
	if nothingFollows {
		if err := r.abortBefore(to, r.p.Partition.OpenTransactions()); err != nil {
			return err
		}
	}
	for _, end := r.p.Partition.Bounds(); nothingFollows && end < to && ctx.Err() == nil; _, end = r.p.Partition.Bounds() {
		if err := r.append(emptyBatch(to)); err != nil {
			return err
		}
	}
	r.skipTo, r.from, r.matches = to, to, true
	return ctx.Err()
}

// closeGap aborts the transactions whose markers may be among the offsets that the source has deleted before some batches.
func (r *route) closeGap(n *note, batches []byte, end int64) error {
	base := record.Batch(batches).BaseOffset()
	if end >= min(base, r.skipTo) {
		return nil
	}
	open := r.p.Partition.OpenTransactions()
	if end+int64(len(open)) > base && n.deletesDone(r.p.tp.Topic) { // the outcome of records that are done with does not matter
		open = slices.DeleteFunc(open, func(s storage.ProducerState) bool { return hasTransaction(batches, s.ProducerID) })
	}
	return r.abortBefore(base, open)
}

// hasTransaction tells whether a marker of a producer is among the batches, or must follow them.
func hasTransaction(batches []byte, producer int64) bool {
	for batch, rest, err := record.Next(batches); err == nil; batch, rest, err = record.Next(rest) {
		if batch.IsTransactional() && batch.ProducerID() == producer {
			return true
		}
	}
	return false
}

func (r *route) abortBefore(offset int64, open []storage.ProducerState) error {
	if _, end := r.p.Partition.Bounds(); end+int64(len(open)) > offset {
		return stopf(link.Differs, "the source has deleted records, and the gap has too few offsets for the markers that abort the open transactions")
	}
	return r.p.abort(open, false)
}

// emptyBatch makes a log end at an offset.
func emptyBatch(end int64) record.Batch {
	batch, _ := record.NewBuilder(record.BuilderOptions{BaseOffset: end - 1, MaxTimestamp: record.NoTimestamp}).Build() // it has nothing that could fail
	return batch
}

// take is steps 2 and 3 for the records of a response.
func (r *route) take(ctx context.Context, n *note, response []byte) error {
	batches, converted, err := wholeBatches(response, r.mirror.host.Codecs)
	if err != nil {
		return fmt.Errorf("the source's records from offset %d on cannot be read: %w", r.from, err)
	}
	r.mirror.converted.Add(int64(converted))
	_, end := r.p.Partition.Bounds()
	if batches, err = r.compare(ctx, n, batches, end); err != nil {
		return err
	}
	switch reached := r.from >= end || len(batches) > 0; {
	case r.matches:
	case !reached:
		return nil
	case r.equal == 0 && r.first > r.floor:
		r.lookBack(end, 16*(end-r.first))
		return nil
	}
	if r.matches, r.from = true, max(r.from, end); len(batches) == 0 {
		return nil
	}
	if err := r.checkRemovals(n, batches, end); err != nil {
		return err
	}
	if err := r.closeGap(n, batches, end); err != nil {
		return err
	}
	return r.append(batches)
}

// compare returns the batches from an offset on, if those before it are equal to the log's.
func (r *route) compare(ctx context.Context, n *note, batches []byte, end int64) ([]byte, error) {
	if len(batches) == 0 || record.Batch(batches).BaseOffset() >= end {
		return batches, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c := comparison{partition: r.p.Partition, codecs: r.mirror.host.Codecs, ownMarkers: n.deletesDone(r.p.tp.Topic)}
	for len(batches) > 0 && record.Batch(batches).BaseOffset() < end {
		batch, rest, _ := record.Next(batches) // they are whole
		if err := c.add(ctx, batch); err != nil {
			return nil, err
		}
		if batch.NextOffset() > end {
			return nil, divergence{end}
		}
		r.from, batches = max(r.from, batch.NextOffset()), rest
	}
	r.equal += c.equal
	return batches, nil
}

// checkRemovals refuses batches from which compaction may have removed a tombstone or a marker that
// this log needs. Both stay for delete.retention.ms, and none was there when the log was last current.
func (r *route) checkRemovals(n *note, batches []byte, end int64) error {
	nowMs, safeMs := r.mirror.host.Now().UnixMilli(), max(cmp.Or(n.CompleteMs, n.SinceMs), n.CurrentMs)
	r.p.update(func() {
		if end == 0 {
			r.p.emptyMs = nowMs
		}
		safeMs = max(safeMs, r.p.currentMs, r.p.emptyMs)
	})
	if !n.compacts() || nowMs-safeMs <= n.deleteRetentionMs() || r.accepts(n) {
		return nil
	}
	for next := max(end, r.skipTo); len(batches) > 0; {
		batch, rest, _ := record.Next(batches)
		if batch.BaseOffset() > next || batch.Count() <= batch.LastOffsetDelta() {
			return stopf(link.MissedTombstones, "the source has compacted offset %d and later ones, and the mirror is behind by more than delete.retention.ms. "+
				"Keys that were deleted there might stay here", next)
		}
		next, batches = batch.NextOffset(), rest
	}
	return nil
}

// append writes the first batches, as far as one segment could hold their offsets. It crosses a
// larger gap with empty batches: a gap between segments would look like a loss.
func (r *route) append(batches []byte) error {
	_, end := r.p.Partition.Bounds()
	base := record.Batch(batches).BaseOffset()
	switch {
	case base >= 1<<62 || end > 0 && base-end > maxGap:
		return fmt.Errorf("the source's offsets jump from %d to %d", end, base)
	case end > 0 && base-end > maxStep:
		batches = emptyBatch(end + maxStep)
	}
	var size int
	var records int64
	for size < len(batches) {
		batch, _, _ := record.Next(batches[size:])
		if size > 0 && batch.LastOffset()-base > maxStep/2 {
			break
		}
		size, records = size+len(batch), records+int64(batch.Count())
	}
	if err := r.mirror.host.Writes.Check(r.p.Context, &service.Writer{Kind: service.Mirror}, r.p.Partition, batches[:size]); err != nil {
		return err
	}
	r.p.update(func() { r.p.gaps = r.p.gaps.with(batches[:size], end, r.mirror.host.Elapsed()) })
	if err := r.p.Partition.AppendMirrored(r.p.Epoch, batches[:size], records); err != nil {
		return fmt.Errorf("the records from offset %d on are not written here: %w", base, err)
	}
	r.mirror.copied.Add(int64(size))
	_, next := r.p.Partition.Bounds()
	r.from, r.unconfirmed, r.appendedAt = max(next, r.skipTo), end, r.mirror.host.Elapsed()
	r.p.update(func() { r.p.quietAt = r.appendedAt + quiet })
	return nil
}

package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// AbortedTxn is an aborted transaction, which a reader of its partition must skip.
type AbortedTxn struct {
	ProducerID int64
	// FirstOffset is the offset from which the reader must skip the producer's
	// records, until the marker.
	FirstOffset int64
}

// ReadCommitted is like Read and also returns the aborted transactions that overlap the
// region. upTo is the last stable offset. The list may include transactions without a
// batch in the region, but none from beyond the batch of the next offset index entry.
// So a reader far behind does not get all later aborted transactions.
func (l *Log) ReadCommitted(from, upTo int64, maxBytes int, minOne bool) (Slice, []AbortedTxn, error) {
	slice, p, err := l.readChecked(iosched.Read, from, upTo, maxBytes, minOne, checkForeign)
	if err != nil || slice.Len() == 0 {
		return slice, nil, err
	}
	var aborted []AbortedTxn
	bound, err := l.regionBound(&p, &slice)
	if err == nil {
		aborted, err = l.AbortedTxns(from, bound)
	}
	if err == nil {
		// Retention or eviction may have removed the transaction index meanwhile.
		_, err = l.planRead(from, from)
	}
	if err != nil {
		slice.Release()
		return Slice{}, nil, err
	}
	return slice, aborted, nil
}

// regionBound returns an upper limit of the offsets of a region:
//
//  1. If only the plan limits the region, the limit is the end of the plan.
//  2. Otherwise the limit is the offset of the first index entry at or after the region's end, which
//     belongs to a later batch.
//  3. The entry is verified with the header of that batch. An entry that is too low
//     would hide an aborted transaction. If the index is wrong, or the log was
//     truncated or compacted meanwhile, the limit of step 1 is used.
//
// Rejected: scanning the headers of the region for the exact offset. It reads as much
// from the disk as the following sendfile.
func (l *Log) regionBound(p *readPlan, region *Slice) (int64, error) {
	planned := min(p.next, p.upTo)
	end := region.pos + int64(region.length)
	if p.bounded && p.to.exact && end == p.to.pos || !p.bounded && end == p.limit {
		return planned, nil
	}
	l.mu.Lock()
	current, size := l.generation == p.generation, p.segment.size
	e, inFile, ok := p.segment.offsets.CeilingInTail(end)
	l.mu.Unlock()
	var err error
	if inFile > 0 {
		e, ok, err = p.segment.offsets.CeilingInFile(end, inFile, e, ok)
	}
	switch {
	case isClosed(err):
		return planned, nil // the segment was replaced
	case err != nil:
		return 0, l.readFailed(err)
	case !ok || !current || e.Pos < end || e.Offset >= planned:
		return planned, nil
	}
	buf := searchBuffers.Get().(*[]byte)
	defer searchBuffers.Put(buf)
	scan := logfile.NewScanner(region.handle, e.Pos, size, *buf)
	if scan.Next() && scan.Header.LastOffset() == e.Offset {
		return e.Offset, nil
	}
	return planned, nil
}

// AbortedTxns lists the aborted transactions that overlap [from, upTo), by the
// offset of their markers (T11).
func (l *Log) AbortedTxns(from, upTo int64) ([]AbortedTxn, error) {
	list, err := l.AbortedBetween(from, upTo)
	var found []AbortedTxn
	for _, t := range list {
		found = append(found, AbortedTxn{t.ProducerID, t.First})
	}
	return found, err
}

// AbortedBetween is AbortedTxns with all fields of the index. It finds only
// transactions whose marker is on disk.
func (l *Log) AbortedBetween(from, upTo int64) (found []logfile.AbortedTxn, err error) {
	for range 4 { // retry if a segment was removed meanwhile
		if found, err = l.abortedTxns(from, upTo); !isClosed(err) {
			break
		}
	}
	return found, err
}

func (l *Log) abortedTxns(from, upTo int64) (found []logfile.AbortedTxn, _ error) {
	for next, done := from, false; !done; {
		l.mu.Lock()
		if err := l.usable(); err != nil || l.unmade {
			l.mu.Unlock()
			return nil, err
		}
		i := l.nextWithAborts(next)
		plan, last := l.planTxns(i), i == len(l.segments)-1
		l.mu.Unlock()
		err := l.eachAborted(&plan, func(t logfile.AbortedTxn) {
			if !done && t.Last >= next && t.First < upTo {
				found = append(found, t)
			}
			done = done || t.LastStable >= upTo
		})
		if err != nil {
			if errors.Is(err, ErrStorage) {
				l.noteUnreadable(max(from, plan.s.base), plan.generation, err)
			}
			return found, err
		}
		next, done = plan.below, done || last
	}
	return found, l.undecidedIn(from, upTo)
}

// nextWithAborts returns the number of the first segment from an offset on that may have aborted
// transactions. The active segment always may. The caller holds mu.
func (l *Log) nextWithAborts(offset int64) int {
	if l.withAborts == nil {
		for i, s := range l.segments {
			if f := &s.foreignTxns; s.txns.Count > 0 || f.expected || len(f.instead) > 0 || i == len(l.segments)-1 {
				l.withAborts = append(l.withAborts, i)
			}
		}
	}
	at, _ := slices.BinarySearch(l.withAborts, floor(l.segments, offset))
	return l.withAborts[at]
}

// foreignTxns records the verification of transaction index entries that another process
// wrote. The file has no checksum. A wrong entry would expose records of an aborted
// transaction, or hide others. So the entries of a segment are verified once, on first
// use:
//
//  1. The producers' state at the segment's base (see producersAt) is advanced over
//     the segment's batches. This rebuilds the entries, like recovery.
//  2. If they are equal to the entries in the file, the file is valid.
//  3. Otherwise the scan is repeated with CRC checks. If a batch is bad, the reader
//     gets a CorruptError. If all batches are valid, the rebuilt entries replace the ones
//     of the file, and this is logged.
//  4. In a compacted segment the rebuilt entries may differ, because first batches are
//     removed. The remaining records are still skipped correctly. Then step 3 logs
//     nothing. Nor does it for the entries of Kafka's follower (AbortedTxn.StoredAs).
//
// A segment without such entries costs nothing, unless the inventory says that it had some. The cost is one scan over the headers of
// a segment before its first read_committed read.
//
// Rejected: looking up the marker and the first batch of each entry. This does not show
// whether the transaction has an earlier batch, or whether an open transaction
// determined the last stable offset.
type foreignTxns struct {
	// count is the number of entries that another process wrote.
	count int
	// end is an offset above the markers of those entries.
	end int64
	// expected is true if the inventory says that the segment has entries, whatever count is.
	expected bool
	// known is true once the entries are verified.
	known bool
	// wrong is true if those entries differ from what the batches say.
	wrong bool
	// damaged is true if compaction does not explain the difference.
	damaged bool
	// instead has the rebuilt entries, which replace them in that case.
	instead []logfile.AbortedTxn
}

// cut applies a truncation of the log, to n entries with markers below end.
func (f *foreignTxns) cut(n int, end int64) {
	*f = foreignTxns{count: min(n, f.count), end: min(f.end, end), expected: f.expected}
}

// txnPlan is a copy of what a search in a segment's transaction index needs from memory. It is made
// under Log.mu, so that the search can read the disk without a lock.
type txnPlan struct {
	s                  *segment
	inFile             int
	tail               []byte
	size               int64
	foreign            foreignTxns
	earlier            []*segment
	evicted, compacted bool
	short              bool  // the segment has lost its last batches
	below              int64 // upper limit of offsets, excluded
	generation         uint64
}

// planTxns returns the plan for the segment with a number. The caller holds mu.
func (l *Log) planTxns(i int) txnPlan {
	s := l.segments[i]
	return txnPlan{
		s: s, inFile: s.txns.TailStart(), tail: slices.Clone(s.txns.Tail), size: s.size, foreign: s.foreignTxns, earlier: l.segments[:i],
		evicted: l.evictedTo > 0, compacted: s.base < l.cleaned, below: l.upper(i), generation: l.generation,
	}
}

// entries visits the entries of file and tail.
func (p *txnPlan) entries(visit func(i int, t logfile.AbortedTxn)) error {
	if p.inFile > 0 {
		err := p.s.txns.FileEntries(p.inFile, func(i int, b []byte) error {
			visit(i, logfile.DecodeAbortedTxn(b))
			return nil
		})
		if err != nil {
			return fmt.Errorf("transaction index of segment %d: %w", p.s.base, err)
		}
	}
	for at := 0; at < len(p.tail); at += logfile.TxnEntryLen {
		visit(p.inFile+at/logfile.TxnEntryLen, logfile.DecodeAbortedTxn(p.tail[at:]))
	}
	return nil
}

// eachAborted visits the verified aborted transactions of a segment.
func (l *Log) eachAborted(p *txnPlan, visit func(logfile.AbortedTxn)) error {
	if (p.foreign.count > 0 || p.foreign.expected) && !p.foreign.known {
		if err := l.verifyForeignTxns(p); err != nil {
			return l.readFailed(err)
		}
		l.mu.Lock()
		if l.generation == p.generation {
			p.s.foreignTxns = p.foreign
		}
		l.mu.Unlock()
	}
	for _, t := range p.foreign.instead {
		visit(t)
	}
	err := p.entries(func(i int, t logfile.AbortedTxn) {
		if i >= p.foreign.count || !p.foreign.wrong {
			visit(t)
		}
	})
	return l.readFailed(err)
}

// verifyForeignTxns verifies the entries that another process wrote to a transaction index, by rebuilding them from
// the batches. It notes the result in p.foreign; see foreignTxns.
func (l *Log) verifyForeignTxns(p *txnPlan) error {
	var inFile []logfile.AbortedTxn
	if err := p.entries(func(i int, t logfile.AbortedTxn) {
		if i < p.foreign.count {
			inFile = append(inFile, t)
		}
	}); err != nil {
		return err
	}
	start, exact, err := l.producersAt(p)
	p.foreign.known = true
	if p.foreign.count > 0 && (isCorrupt(err) || !exact && p.evicted) {
		return nil // there is nothing better to compare with
	} else if err != nil {
		return err
	}
	made, err := l.foldAborted(p, start, false)
	if err == nil && slices.Equal(made, inFile) {
		return nil
	}
	if made, err = l.foldAborted(p, start, true); err != nil {
		_ = l.noteCorrupt(p.s, err, p.generation) // the reader gets the first error
		return err
	}
	p.foreign.wrong, p.foreign.instead = true, made
	undamaged := func(t, stored logfile.AbortedTxn) bool { return t.StoredAs(stored, p.below) }
	if p.foreign.damaged = !p.compacted && !p.short && (exact || len(made) > len(inFile)) && !slices.EqualFunc(made, inFile, undamaged); p.foreign.damaged {
		l.env.repaired(p.s.txns.File.Path(), "it did not have the aborted transactions of its segment, so the node uses the batches, and writes it again at its next stop")
	}
	return nil
}

// producersAt returns the state of the producers at the base of a segment. Not each segment has a
// snapshot, so it takes the newest one at an earlier base, and applies the batches in between. exact is
// false if there is none and the log has lost its first segments. A transaction then seems to begin
// with its first batch that is left, which hides the same records.
func (l *Log) producersAt(p *txnPlan) (_ []logfile.Producer, exact bool, _ error) {
	segments := append(slices.Clip(p.earlier), p.s)
	var state logfile.Producers
	from := len(segments)
	for !exact && from > 0 {
		from--
		data, err := vfs.ReadFile(l.env.fs, l.snapshotPath(segments[from].base))
		list, why := logfile.DecodeSnapshot(data)
		if exact = err == nil && why == ""; exact {
			state = logfile.ProducersOf(list)
		}
	}
	for _, d := range l.Damaged() {
		if d.From < min(d.To, p.s.base) && d.To > segments[from].base { // a marker may be missing
			return nil, false, d.error()
		}
	}
	for _, s := range p.earlier[from:] {
		p.compacted = p.compacted || l.config.Load().Compact
		if err := l.replayProducers(&state, s, s.base); err != nil {
			return nil, false, err
		}
	}
	state.Replicated(math.MaxInt64)
	return state.Sorted(), exact || segments[0].base == 0, nil
}

// foldAborted builds the entries of a segment's transaction index from its batches. If
// check is true it also verifies their CRCs. It sets
// p.compacted if offsets are missing between them.
func (l *Log) foldAborted(p *txnPlan, start []logfile.Producer, check bool) (made []logfile.AbortedTxn, err error) {
	h, err := p.s.file.Acquire()
	if err != nil {
		return nil, err
	}
	defer p.s.file.Release()
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	state, next := logfile.ProducersOf(start), p.s.base
	scan, o := logfile.NewScanner(h, 0, p.size, *buf), l.orderOf(p.s, h)
	for o.Next(&scan) {
		if check {
			if scan.Err = checkCRC(&scan); scan.Err != nil {
				break
			}
		}
		end, timestamp, err := scan.Marker(l.env.codecs)
		if err != nil {
			return nil, err
		}
		b := scan.Header
		p.compacted = p.compacted || b.BaseOffset() > next || b.Count() <= b.LastOffsetDelta() || b.HasDeleteHorizon()
		next = b.NextOffset()
		if !b.HasProducer() || b.IsControl() && end == nil {
			continue
		}
		done, lastStable, ended := state.Apply(b, end, timestamp)
		state.Replicated(math.MaxInt64)
		if ended && done.Aborted && b.BaseOffset() < p.foreign.end {
			made = append(made, logfile.AbortedTxn{ProducerID: done.ProducerID, First: done.First, Last: done.Last, LastStable: lastStable})
		}
	}
	if scan.Err != nil {
		return nil, l.scanFailedAt(p.s, next, &scan)
	}
	return made, l.checkShort(p, next, &state)
}

// checkShort looks for missing records after the last batch of a segment, which ends at end. They may
// include the marker of a transaction that state has as open.
func (l *Log) checkShort(p *txnPlan, end int64, state *logfile.Producers) error {
	if end >= p.below {
		return nil
	}
	if _, err := l.learnGap(p.s, end, p.generation); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, _ := l.damageAt(end); at != nil && l.generation == p.generation {
		p.short = true
		at.noteOpen(state)
	}
	return nil
}

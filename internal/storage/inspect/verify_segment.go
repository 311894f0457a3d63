package inspect

import (
	"errors"
	"fmt"
	"io"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// segmentCheck is the verification of one segment.
type segmentCheck struct {
	*partitionCheck
	base, size  int64
	file        *logfile.File
	offsetIndex logfile.OffsetIndex
	timeIndex   logfile.TimeIndex
	txnIndex    logfile.TxnIndex
	last        bool // the partition's last segment
	// clean is set if the indexes must be complete: after a clean stop, or below the recovery point.
	clean bool

	offsets []logfile.OffsetEntry
	times   []logfile.TimeEntry
	// The number of entries of each index that the scan has reached.
	nextOffset, nextTime int
	// ahead is set if the last offset entry reached has the offset of a later batch than
	// the one it points to.
	ahead bool
	max   logfile.TimeEntry
	from  int64 // end of the log when the segment began
}

func (p *partitionCheck) newSegmentCheck(base int64, last bool) *segmentCheck {
	file := func(suffix string) *logfile.File {
		return p.files.File(p.file(logfile.SegmentName(base, suffix)))
	}
	return &segmentCheck{
		partitionCheck: p, base: base, last: last, from: p.end, clean: p.clean || p.belowRecoveryPoint(base),
		file:        file(logfile.LogSuffix),
		offsetIndex: logfile.NewOffsetIndex(file(logfile.OffsetIndexSuffix), base),
		timeIndex:   logfile.NewTimeIndex(file(logfile.TimeIndexSuffix), base),
		txnIndex:    logfile.NewTxnIndex(file(logfile.TxnIndexSuffix)),
	}
}

// segment verifies the batches of a segment, its indexes and the snapshot at
// its base.
func (p *partitionCheck) segment(base int64, last bool) {
	if base > p.end {
		p.gaps = append(p.gaps, logfile.Span{From: p.end, To: base})
		p.producers.Reset() // the missing batches may have ended their transactions
		p.known = false
	}
	p.snapshot(base)
	if base == p.folder.Bases[0] {
		p.known = p.known || base == 0
	}
	c := p.newSegmentCheck(base, last)
	defer p.files.CloseIdle()
	if base < p.end {
		c.problem("P2", base, -1, "the segment before it reaches to offset %d", p.end)
	}
	p.end, p.aborted, p.abortMarkers = max(p.end, base), nil, make(map[int64]endedTxn)
	c.size = p.folder.Sizes[logfile.SegmentName(base, logfile.LogSuffix)]
	c.max = c.timeIndex.None()
	c.readIndexes()
	c.batches()
	c.indexEnds()
	c.transactions()
}

func (c *segmentCheck) problem(invariant string, offset, pos int64, format string, args ...any) {
	c.report(Problem{File: c.file.Path(), Invariant: invariant, Segment: c.base, Offset: offset, Pos: pos, Message: fmt.Sprintf(format, args...)})
}

// readIndexes reads the entries into memory. The maximum of 2 GiB of log needs 5 MiB.
func (c *segmentCheck) readIndexes() {
	for _, x := range []struct {
		suffix string
		index  *logfile.Index
		add    func([]byte)
	}{
		{logfile.OffsetIndexSuffix, &c.offsetIndex.Index, func(b []byte) { c.offsets = append(c.offsets, c.offsetIndex.Decode(b)) }},
		{logfile.TimeIndexSuffix, &c.timeIndex.Index, func(b []byte) { c.times = append(c.times, c.timeIndex.Decode(b)) }},
		{logfile.TxnIndexSuffix, &c.txnIndex.Index, func([]byte) {}},
	} {
		size, exists := c.folder.Sizes[logfile.SegmentName(c.base, x.suffix)]
		name := x.index.File.Path()
		switch {
		case !exists && (x.suffix == logfile.TxnIndexSuffix || c.last && !c.clean):
			continue // the last segment's indexes are written at shutdown
		case !exists:
			c.report(Problem{File: name, Invariant: "P9", Segment: c.base, Offset: -1, Pos: -1, Message: "it is missing"})
			continue
		case size%int64(x.index.Width) != 0 && c.clean:
			c.report(Problem{File: name, Invariant: "P9", Segment: c.base, Offset: -1, Pos: size, Message: "it ends inside an entry"})
		}
		x.index.Count = int(size) / x.index.Width
		x.index.Written = x.index.Count
		err := x.index.Entries(func(_ int, b []byte) error {
			x.add(b)
			return nil
		})
		if !errors.Is(err, io.EOF) {
			c.failed(err)
		}
	}
	c.dropPadding()
}

// dropPadding drops the zeros that Kafka leaves at the end of the indexes of a
// segment that it was writing to.
func (c *segmentCheck) dropPadding() {
	if c.clean || !c.last {
		return
	}
	for len(c.offsets) > 0 && c.offsets[len(c.offsets)-1].Pos == 0 {
		c.offsets = c.offsets[:len(c.offsets)-1]
	}
	for len(c.times) > 0 && c.times[len(c.times)-1] == (logfile.TimeEntry{Timestamp: 0, Offset: c.base}) {
		c.times = c.times[:len(c.times)-1]
	}
}

// batches walks the segment.
func (c *segmentCheck) batches() {
	h, err := c.file.Acquire()
	if c.failed(err) {
		return
	}
	defer c.file.Release()
	scan := logfile.NewScanner(h, 0, c.size, c.buf)
	for !c.done() && scan.Next() {
		c.batch(&scan)
	}
	if !errors.Is(scan.Err, logfile.ErrTorn) && !errors.Is(scan.Err, logfile.ErrBadHeader) {
		c.failed(scan.Err)
	} else if !c.last || c.clean { // otherwise recovery truncates it
		c.problem("P5", c.end, scan.Pos, "%v", scan.Err)
	}
}

// batch verifies one batch and adds it to the replayed state.
func (c *segmentCheck) batch(scan *logfile.Scanner) {
	b := scan.Header
	base, last := b.BaseOffset(), b.LastOffset()
	c.compacted = c.compacted || base > c.end || b.Count() <= b.LastOffsetDelta() || b.HasDeleteHorizon()
	switch {
	case base < c.end:
		c.problem("P2", base, scan.Pos, "the batch before it reaches to offset %d", c.end)
	case last < c.base || last-c.base > logfile.MaxRelativeOffset:
		c.problem("P9", base, scan.Pos, "its last offset %d is too far from the segment's base", last)
	}
	if b.LeaderEpoch() < c.epoch {
		c.problem("P4", base, scan.Pos, "its leader epoch %d follows %d", b.LeaderEpoch(), c.epoch)
	}
	if at := c.epochs.At(base); c.clean && at != logfile.NoEpoch && b.LeaderEpoch() != logfile.NoEpoch && at != b.LeaderEpoch() {
		c.problem("P4", base, scan.Pos, "its leader epoch is %d, that of the checkpoint %d", b.LeaderEpoch(), at)
	}
	c.content(scan)
	b = scan.Header
	c.end, c.epoch = last+1, b.LeaderEpoch()
	if b.MaxTimestamp() > c.max.Timestamp {
		c.max = logfile.TimeEntry{Timestamp: b.MaxTimestamp(), Offset: last}
	}
	c.indexed(scan.Pos, last)
}

// content verifies the CRC and the records, and updates the producer state.
func (c *segmentCheck) content(scan *logfile.Scanner) {
	if err := scan.CheckCRC(); logfile.IsBadCRC(err) {
		c.problem("P5", scan.Header.BaseOffset(), scan.Pos, "%v", err)
		return
	} else if c.failed(err) {
		return
	}
	if c.last && scan.Pos == 0 {
		c.lastID = logfile.SegmentID{Base: c.base, CRC: int64(scan.Header.CRC())}
	}
	end, timestamp, err := scan.Marker(c.Codecs)
	if c.failed(err) {
		return
	}
	b := scan.Header
	c.noteTxn(b, end)
	if b.HasProducer() && (end != nil || !b.IsControl()) {
		done, lastStable, ended := c.producers.Apply(b, end, timestamp)
		if ended && done.Aborted {
			c.aborted = append(c.aborted, logfile.AbortedTxn{ProducerID: done.ProducerID, First: done.First, Last: done.Last, LastStable: lastStable})
		}
	}
	if c.Headers {
		return
	}
	b, err = scan.ReadBatch()
	if c.failed(err) {
		return
	}
	c.records(b, scan.Pos)
}

// records verifies the records of a batch: offset deltas that ascend within
// the batch (P6), and the largest timestamp (P8).
func (c *segmentCheck) records(b record.Batch, pos int64) {
	delta, largest := int32(-1), record.NoTimestamp
	for r, err := range b.Records(c.Codecs) {
		if err != nil {
			c.problem("P6", b.BaseOffset(), pos, "%v", err)
			return
		}
		if r.OffsetDelta <= delta || r.OffsetDelta > b.LastOffsetDelta() {
			c.problem("P6", r.Offset, pos, "offset delta %d follows %d in a batch up to %d", r.OffsetDelta, delta, b.LastOffsetDelta())
			return
		}
		delta, largest = r.OffsetDelta, max(largest, r.Timestamp)
	}
	if b.TimestampType() == record.CreateTime && b.Count() == b.LastOffsetDelta()+1 && largest != b.MaxTimestamp() {
		c.problem("P8", b.BaseOffset(), pos, "its largest timestamp is %d, its header says %d", largest, b.MaxTimestamp())
	}
}

// indexed verifies the index entries up to a batch.
func (c *segmentCheck) indexed(pos, last int64) {
	c.offsetEntries(pos, last)
	for c.nextTime < len(c.times) && c.times[c.nextTime].Offset <= last {
		e := c.times[c.nextTime]
		c.nextTime++
		if e != c.max {
			c.indexProblem(&c.timeIndex.Index, c.nextTime-1, e.Offset, "entry %d says timestamp %d, the batches up to there %d at offset %d", c.nextTime-1, e.Timestamp, c.max.Timestamp, c.max.Offset)
		}
	}
}

// offsetEntries verifies offset index entries. Ottla and Kafka since 4.1 write an
// entry that points to the batch with that last offset. Older Kafka versions point to
// the first of several batches appended together, and store the last offset of the
// last one. Either way, a reader that starts there finds every later batch.
func (c *segmentCheck) offsetEntries(pos, last int64) {
	wrong := func(n int) {
		e := c.offsets[n]
		c.indexProblem(&c.offsetIndex.Index, n, e.Offset, "entry %d leads to byte %d, where no batch with that last offset lies", n, e.Pos)
	}
	for c.nextOffset < len(c.offsets) && c.offsets[c.nextOffset].Pos <= pos {
		e := c.offsets[c.nextOffset]
		if c.ahead {
			wrong(c.nextOffset - 1)
		}
		c.nextOffset++
		c.ahead = e.Pos == pos && e.Offset > last
		if e.Pos != pos || e.Offset < last {
			wrong(c.nextOffset - 1)
		}
	}
	if !c.ahead {
		return
	}
	e := c.offsets[c.nextOffset-1]
	c.ahead = e.Offset > last
	if e.Offset < last {
		wrong(c.nextOffset - 1)
	}
}

func (c *segmentCheck) indexProblem(x *logfile.Index, entry int, offset int64, format string, args ...any) {
	name := x.File.Path()
	c.report(Problem{File: name, Invariant: "P9", Segment: c.base, Offset: offset, Pos: int64(entry * x.Width), Message: fmt.Sprintf(format, args...)})
}

// indexEnds reports entries after the last batch. It also reports a time index that
// lacks the largest timestamp of a finished segment.
func (c *segmentCheck) indexEnds() {
	if !c.clean && c.last {
		return
	}
	if c.ahead {
		c.nextOffset--
	}
	if c.nextOffset < len(c.offsets) {
		c.indexProblem(&c.offsetIndex.Index, c.nextOffset, c.offsets[c.nextOffset].Offset, "entry %d leads behind the last batch", c.nextOffset)
	}
	if c.nextTime < len(c.times) {
		c.indexProblem(&c.timeIndex.Index, c.nextTime, c.times[c.nextTime].Offset, "entry %d is about an offset behind the last batch", c.nextTime)
	}
	largest := c.timeIndex.None()
	if n := len(c.times); n > 0 {
		largest = c.times[n-1]
	}
	if c.clean && largest.Timestamp != c.max.Timestamp {
		c.indexProblem(&c.timeIndex.Index, len(c.times), c.max.Offset, "its last timestamp is %d, the segment's largest %d", largest.Timestamp, c.max.Timestamp)
	}
}

// noteTxn collects the state needed to verify a compacted segment's transaction index.
func (c *segmentCheck) noteTxn(b record.Batch, end *record.EndTxnMarker) {
	switch {
	case end == nil && b.IsTransactional() && !b.IsControl() && b.Count() > 0:
		c.left[b.ProducerID()] = true
	case end != nil && !end.Commit:
		c.abortMarkers[b.BaseOffset()] = endedTxn{b.ProducerID(), c.left[b.ProducerID()]}
	}
	if end != nil {
		delete(c.left, b.ProducerID())
	}
}

// compactedTransactions verifies the transaction index of a segment that may be
// compacted. Every entry must match an existing ABORT marker. Every aborted
// transaction with remaining records must have an entry.
func (c *segmentCheck) compactedTransactions(found []logfile.AbortedTxn) {
	told := make(map[int64]bool)
	for i, t := range found {
		if ended, ok := c.abortMarkers[t.Last]; !ok || ended.producerID != t.ProducerID || t.First >= t.Last {
			c.indexProblem(&c.txnIndex.Index, i, t.Last, "entry %d is about no aborted transaction", i)
			return
		}
		told[t.Last] = true
	}
	for last, ended := range c.abortMarkers {
		if ended.records && !told[last] {
			c.indexProblem(&c.txnIndex.Index, len(found), last, "records of a transaction of producer %d were aborted but it is not there", ended.producerID)
			return
		}
	}
}

// transactions compares the transaction index with the ABORT markers (T11).
func (c *segmentCheck) transactions() {
	if !c.known || !c.clean {
		return
	}
	var found []logfile.AbortedTxn
	err := c.txnIndex.Entries(func(_ int, b []byte) error {
		found = append(found, logfile.DecodeAbortedTxn(b))
		return nil
	})
	if c.failed(err) {
		return
	}
	if c.compacted && !c.afterCompaction() {
		c.compactedTransactions(found)
		return
	}
	for i := range max(len(found), len(c.aborted)) {
		switch {
		case i >= len(found):
			c.indexProblem(&c.txnIndex.Index, i, c.aborted[i].Last, "the transaction of producer %d that begins at %d was aborted but is not there", c.aborted[i].ProducerID, c.aborted[i].First)
			return
		case i >= len(c.aborted):
			c.indexProblem(&c.txnIndex.Index, i, found[i].Last, "entry %d is about no aborted transaction", i)
			return
		case !c.aborted[i].StoredAs(found[i], c.end):
			c.indexProblem(&c.txnIndex.Index, i, found[i].Last, "entry %d is %s, the batches say %s", i, formatTxn(found[i]), formatTxn(c.aborted[i]))
			return
		}
	}
}

func formatTxn(t logfile.AbortedTxn) string {
	return fmt.Sprintf("{producerID:%d first:%d last:%d lastStable:%d}", t.ProducerID, t.First, t.Last, t.LastStable)
}

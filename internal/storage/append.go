package storage

import (
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// AppendOptions are the options of AppendAsLeader.
type AppendOptions struct {
	// LeaderEpoch is written into the batches.
	LeaderEpoch int32
	// Origin determines the validation rules: Client or Coordinator.
	Origin record.Origin
	// Txn applies to transactional batches and markers.
	Txn TxnCheck
	// AwaitsFlush promises that in a durable log the writer is answered only after a majority of the replicas has
	// flushed, as with acks=all. Only then may the batches wait in the buffer, where a kill would lose them.
	AwaitsFlush bool
}

// Appended is the result of an append.
type Appended struct {
	BaseOffset, LastOffset int64
	// LeaderEpoch is the leader epoch of the append.
	LeaderEpoch int32
	// LogAppendTime is the timestamp assigned to all records, in ms;
	// record.NoTimestamp if they keep their own.
	LogAppendTime int64
	// LogStart is the log's start offset.
	LogStart int64
	// Duplicate means that nothing was appended, because the batch was appended
	// before. The offsets are from the first append (T3).
	Duplicate bool
	// Surplus is what the append has taken on disk beyond the caller's bytes, by decompressing them
	// or by a new segment that counts in Overhead.
	Surplus int64
}

// batchList is a list of batches to append.
type batchList struct {
	batches []record.Batch
	markers []marker // one for each marker among the batches
	bufs    [][]byte
	bytes   int64
	rules   record.Rules
	// mayWait lets the batches of a durable log wait in the buffer, or in an unnamed segment.
	mayWait bool
	// fetched is true on a follower.
	fetched bool
	// producers has the states of producers with several batches in the list.
	producers []logfile.Producer
}

// marker is a batch of a batchList that ends a transaction. number is its index in the list.
type marker struct {
	number    int
	end       *record.EndTxnMarker
	timestamp int64
	v2        bool // known to be of transaction.version 2
}

func (p *batchList) reset() {
	clear(p.batches)
	clear(p.bufs)
	clear(p.markers)
	*p = batchList{batches: p.batches[:0], markers: p.markers[:0], bufs: p.bufs[:0], producers: p.producers[:0]}
}

func (p *batchList) add(b record.Batch, codecs *record.Codecs) error {
	if b.IsControl() && b.HasProducer() {
		end, timestamp, err := logfile.EndTxnMarker(b, codecs)
		if err != nil {
			return err
		}
		if end != nil {
			p.markers = append(p.markers, marker{number: len(p.batches), end: end, timestamp: timestamp})
		}
	}
	p.batches = append(p.batches, b)
	p.bytes += int64(len(b))
	return nil
}

func (p *batchList) marker(number int) marker {
	for _, m := range p.markers {
		if m.number == number {
			return m
		}
	}
	return marker{}
}

// maxFlushWaits limits how often an append that cannot open its file waits for a flush to close others.
// One wait may not be enough, because other appends may take the free places first.
const maxFlushWaits = 100

// AppendAsLeader appends the batches of a producer or a coordinator.
//
//  1. Each batch is validated by the topic's rules, and decompressed if necessary,
//     before any lock is taken. Its bytes may be corrected in place.
//  2. Under the write lock the producer's epoch and sequence are checked. A
//     repeated batch is answered with the offsets of its first append.
//  3. The next offsets and the leader epoch are written into the batches. The CRC
//     does not cover them.
//  4. The segment is rolled if the batches do not fit. One write appends all of
//     them.
//  5. The end offset, indexes, epochs and producers are updated under the readers'
//     lock, and the flusher is notified.
//
// The error is a *record.InvalidError for an invalid batch, or one of
// ErrOutOfOrderSequence, ErrInvalidProducerEpoch, ErrInvalidTxnState,
// ErrCoordinatorFenced, ErrBatchTooLarge, ErrFencedEpoch, ErrStorage and
// ErrClosed. On error nothing was appended.
func (l *Log) AppendAsLeader(batches []byte, o AppendOptions) (Appended, error) {
	list := batchLists.Get().(*batchList)
	defer batchLists.Put(list)
	list.reset()
	list.mayWait = o.AwaitsFlush
	c := l.config.Load()
	logAppendTime, err := l.validate(list, batches, c, o.Origin)
	if err != nil {
		return Appended{}, err
	}
	for i := range list.markers {
		list.markers[i].v2 = o.Txn.V2
	}
	appended, err := l.appendLeader(list, c, o, logAppendTime)
	for i := 0; i < maxFlushWaits && errors.Is(err, logfile.ErrTooManyFiles); i++ {
		l.dir.flushDirty()
		appended, err = l.appendLeader(list, c, o, logAppendTime)
	}
	if err == nil && !appended.Duplicate {
		appended.Surplus += max(0, list.bytes-int64(len(batches)))
		err = l.appendedSome(c, list.bytes)
	}
	return appended, err
}

// validate splits the bytes into batches and validates them.
func (l *Log) validate(list *batchList, batches []byte, c *config.Topic, origin record.Origin) (logAppendTime int64, err error) {
	list.rules = rules(c, origin, l.env.nowMs())
	logAppendTime = record.NoTimestamp
	if origin == record.Client {
		if _, err := record.Single(batches); err != nil {
			return 0, err
		}
	}
	for rest := batches; len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Next(rest); err != nil {
			return 0, wholeBatches(err)
		}
		if origin == record.Coordinator && b.IsControl() && b.IsTransactional() {
			list.rules.MaxBytes = 0 // a refused marker would leave its transaction open for ever
		}
		v, err := l.env.codecs.Validate(b, &list.rules)
		if err != nil {
			return 0, err
		}
		logAppendTime = v.LogAppendTime
		if err := list.add(v.Batch, l.env.codecs); err != nil {
			return 0, err
		}
	}
	if len(list.batches) == 0 {
		return 0, wholeBatches(io.ErrUnexpectedEOF)
	}
	return logAppendTime, nil
}

// wholeBatches converts a framing error to a *record.InvalidError.
func wholeBatches(err error) error {
	var invalid *record.InvalidError
	if errors.As(err, &invalid) {
		return err
	}
	return &record.InvalidError{Kind: record.InvalidRecord, Message: "a list of whole record batches is expected: " + err.Error()}
}

// rules returns the validation rules of the topic's config.
func rules(c *config.Topic, origin record.Origin, nowMs int64) record.Rules {
	return record.Rules{
		NowMs: nowMs, Origin: origin,
		TimestampType: record.TimestampType(c.TimestampType),
		BeforeMaxMs:   c.TimestampBeforeMaxMs, AfterMaxMs: c.TimestampAfterMaxMs,
		Compacted:   c.Compact,
		Compression: record.Compression(c.Compression.Codec), Level: c.Compression.Level,
		MaxBytes: int(c.MaxMessageBytes), MaxRecordBytes: c.MaxRecordBytes,
	}
}

// appendLeader takes the write lock, checks the producers, gives the validated batches their offsets,
// and writes them.
func (l *Log) appendLeader(list *batchList, c *config.Topic, o AppendOptions, logAppendTime int64) (Appended, error) {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return Appended{}, err
	}
	if err := l.dir.takesRecordsOf(l.tp.Topic); err != nil && (!o.Txn.Ending || !vfs.IsNoSpace(err)) {
		return Appended{}, err
	}
	if err := l.mayOpen(); err != nil {
		return Appended{}, err
	}
	if latest := l.latestEpoch(); o.LeaderEpoch < latest {
		return Appended{}, fmt.Errorf("%w: %d is below %d", ErrFencedEpoch, o.LeaderEpoch, latest)
	}
	if m, ok := l.duplicate(list, o.Origin); ok {
		return Appended{BaseOffset: m.FirstOffset(), LastOffset: m.LastOffset, LeaderEpoch: o.LeaderEpoch, LogAppendTime: m.Timestamp, LogStart: l.start, Duplicate: true}, nil
	}
	if err := l.checkProducers(list, o); err != nil {
		return Appended{}, err
	}
	if list.bytes > int64(c.SegmentBytes) {
		return Appended{}, fmt.Errorf("%w: %d bytes in %d batches, segment.bytes is %d", ErrBatchTooLarge, list.bytes, len(list.batches), c.SegmentBytes)
	}
	if logAppendTime != record.NoTimestamp {
		logAppendTime = max(logAppendTime, l.appendTime)
		l.appendTime = logAppendTime
	}
	list.stamp(l.end, o.LeaderEpoch, logAppendTime)
	appended := Appended{BaseOffset: l.end, LeaderEpoch: o.LeaderEpoch, LogAppendTime: logAppendTime, LogStart: l.start}
	segments := l.countedSegments
	if err := l.appendBatches(list, 0, len(list.batches), c); err != nil {
		return Appended{}, err
	}
	appended.LastOffset, appended.Surplus = l.end-1, (l.countedSegments-segments)*segmentBlocks
	return appended, nil
}

// stamp writes offsets and leader epoch into the batches. A concurrent append may
// have read the clock later but taken the lock first. Then this append gets the
// same time, so that LogAppendTime ascends with the offsets.
func (p *batchList) stamp(offset int64, leaderEpoch int32, logAppendTime int64) {
	for _, b := range p.batches {
		if logAppendTime != record.NoTimestamp && b.MaxTimestamp() != logAppendTime {
			b.SetLogAppendTime(logAppendTime)
		}
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(leaderEpoch)
		offset = b.NextOffset()
	}
}

// duplicate finds the earlier append of a repeated batch.
func (l *Log) duplicate(list *batchList, origin record.Origin) (logfile.BatchMeta, bool) {
	b := list.batches[0]
	if origin != record.Client || !b.HasProducer() {
		return logfile.BatchMeta{}, false
	}
	p := l.producers.ByID[b.ProducerID()]
	if p == nil {
		return logfile.BatchMeta{}, false
	}
	return p.Duplicate(b)
}

// checkProducers checks each batch of a producer against the state after the
// earlier batches of the list.
func (l *Log) checkProducers(list *batchList, o AppendOptions) error {
	for i, b := range list.batches {
		if !b.HasProducer() {
			continue
		}
		p := list.state(b.ProducerID())
		if p == nil {
			p = l.producers.ByID[b.ProducerID()]
		}
		m := list.marker(i)
		if b.IsTransactional() {
			if err := l.checkTxn(p, b, o.Txn); err != nil {
				return err
			}
		}
		if err := checkProducer(p, b, o.Origin, m.end, l.end); err != nil {
			return err
		}
		if len(list.batches) > 1 {
			list.advance(p, b, m)
		}
	}
	return nil
}

// state returns the state of a producer after the batches checked so far.
func (p *batchList) state(id int64) *logfile.Producer {
	for i := range p.producers {
		if p.producers[i].ID == id {
			return &p.producers[i]
		}
	}
	return nil
}

// advance applies a checked batch to a copy of its producer's state.
func (p *batchList) advance(state *logfile.Producer, b record.Batch, m marker) {
	if own := p.state(b.ProducerID()); own != nil {
		state = own
	} else {
		fresh := logfile.NewProducer(b.ProducerID())
		if state != nil {
			fresh = *state
		}
		p.producers = append(p.producers, fresh)
		state = &p.producers[len(p.producers)-1]
	}
	switch {
	case m.end != nil:
		state.SetEpoch(b.ProducerEpoch())
		state.CoordinatorEpoch, state.TxnFirst = m.end.CoordinatorEpoch, logfile.NoOffset
	case b.IsControl():
	default:
		state.AddBatch(b)
		if b.IsTransactional() && state.TxnFirst == logfile.NoOffset {
			state.TxnFirst = b.BaseOffset()
		}
	}
}

// AppendAsFollower appends batches of a leader with their offsets and leader
// epochs. An incomplete batch at the end, as in a fetch response, is ignored. The
// error is ErrUnexpectedOffset if the batches do not continue the log, and a
// *record.InvalidError if a batch is invalid (P5) or its leader epoch decreases
// (P4). With ErrStorage, a first part of the list may have been appended.
func (l *Log) AppendAsFollower(batches []byte) error {
	bytes, err := l.appendCopies(batches, math.MaxInt32)
	if bytes == 0 || err != nil {
		return err
	}
	return l.appendedSome(l.config.Load(), bytes)
}

// AppendFetched is AppendAsFollower for a fetcher, which appends to many logs and
// must then call FlushAhead or FlushFetched. A batch of an epoch above leaderEpoch is
// ErrFencedEpoch: its sender no longer leads, and truncated its log while it sent.
func (l *Log) AppendFetched(batches []byte, leaderEpoch int32) error {
	if len(batches) == 0 {
		return nil
	}
	bytes, err := l.appendCopies(batches, leaderEpoch)
	if first := record.Batch(batches); errors.Is(err, ErrUnexpectedOffset) && l.StartOffset() == l.EndOffset() && first.LastOffset() >= l.EndOffset() {
		// The log is empty and starts inside the batch, as after DeleteRecords.
		if err = l.TruncateFullyAndStartAt(first.BaseOffset()); err == nil {
			bytes, err = l.appendCopies(batches, leaderEpoch)
		}
	}
	switch {
	case bytes == 0 || err != nil:
		return err
	case l.needsFlush():
		l.keepLimits()
		return nil
	}
	return l.appendedSome(l.config.Load(), bytes)
}

// appendCopies checks and writes the batches of a leader, and returns their size.
func (l *Log) appendCopies(batches []byte, leaderEpoch int32) (int64, error) {
	list := batchLists.Get().(*batchList)
	defer batchLists.Put(list)
	list.reset()
	list.mayWait, list.fetched = true, true // a follower that crashes leaves the ISR, so its receipts no longer count
	if err := list.split(batches, l.env.codecs); err != nil || len(list.batches) == 0 {
		return 0, err
	}
	if last := list.batches[len(list.batches)-1].LeaderEpoch(); last > leaderEpoch {
		return 0, fmt.Errorf("%w: the leader of epoch %d sent a batch of epoch %d", ErrFencedEpoch, leaderEpoch, last)
	}
	return list.bytes, l.appendFollower(list, l.config.Load())
}

// split checks the batches of a leader: framing, CRC, order.
func (p *batchList) split(batches []byte, codecs *record.Codecs) error {
	offset, epoch := int64(-1), logfile.NoEpoch
	for rest := batches; ; {
		var b record.Batch
		var err error
		if b, rest, err = record.Next(rest); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, record.ErrTruncated) {
				return nil
			}
			return err
		}
		if err := b.CheckCRC(); err != nil {
			return err
		}
		if b.BaseOffset() <= offset || b.LastOffsetDelta() < 0 || b.LeaderEpoch() < epoch {
			return &record.InvalidError{Kind: record.Corrupt, Message: fmt.Sprintf("the record batch at offset %d of leader epoch %d follows offset %d of epoch %d", b.BaseOffset(), b.LeaderEpoch(), offset, epoch)}
		}
		offset, epoch = b.LastOffset(), b.LeaderEpoch()
		if err := p.add(b, codecs); err != nil {
			return err
		}
	}
}

// appendFollower appends the list in pieces that fit into segments.
func (l *Log) appendFollower(list *batchList, c *config.Topic) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.dir.takesRecordsOf(l.tp.Topic); err != nil {
		return err
	}
	first := list.batches[0]
	if first.BaseOffset() < l.end {
		return fmt.Errorf("%w: the batches begin at %d, the log ends at %d", ErrUnexpectedOffset, first.BaseOffset(), l.end)
	}
	if latest := l.latestEpoch(); first.LeaderEpoch() < latest {
		return fmt.Errorf("%w: %d is below %d", ErrFencedEpoch, first.LeaderEpoch(), latest)
	}
	for from := 0; from < len(list.batches); {
		to := list.piece(from, l.end, int64(c.SegmentBytes))
		if err := l.appendBatches(list, from, to, c); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// piece returns the end of the longest run of batches, beginning at number from,
// that fits into a segment; at least one batch. If possible, that segment begins at
// the log end: a gap between segments would look like a loss.
func (p *batchList) piece(from int, end, limit int64) int {
	size, base := int64(0), end
	if first := p.batches[from]; first.LastOffset()-end > logfile.MaxRelativeOffset {
		base = first.BaseOffset()
	}
	for i := from; i < len(p.batches); i++ {
		b := p.batches[i]
		if size += int64(len(b)); i > from && (size > limit || b.LastOffset()-base > logfile.MaxRelativeOffset) {
			return i
		}
	}
	return len(p.batches)
}

// appendBatches writes the batches [from, to) of the list with one write, and then
// publishes them.
func (l *Log) appendBatches(list *batchList, from, to int, c *config.Topic) error {
	part := list.batches[from:to]
	if err := l.putOnDisk(); err != nil {
		return err
	}
	s, err := l.segmentFor(part, c, list)
	if err != nil {
		return err
	}
	h, err := l.pinFor(s)
	if err != nil {
		return l.dir.writeFailed(err)
	}
	if err := l.writeAt(h, s.size, part, list); err != nil {
		l.writeFailed(s)
		return err
	}
	l.mu.Lock()
	s.writing = false
	before := s.size
	l.publish(s, list, from, to, c)
	l.mu.Unlock()
	if c.Compact && !l.durable() && before/flushAhead != s.size/flushAhead {
		l.dir.flushSoon(l)
	}
	if f := l.dir.flusher; f != nil && !l.durable() {
		f.cachedBytes.Add(s.size - before)
		l.dir.writeBackSoon(l, before, s.size)
	}
	l.dir.flushes.appended.Add(s.size - before)
	if max(s.offsets.Unwritten(), s.times.Unwritten()) >= logfile.SpillEntries {
		l.spill(s)
	}
	return nil
}

// writeAt writes the batches, or leaves them in the buffer. If the disk is full, the written part is truncated
// again. If this also fails, or on any other error, the dir goes offline.
func (l *Log) writeAt(h vfs.File, pos int64, part []record.Batch, list *batchList) error {
	if list.mayWait && l.dir.buffer.hold(l, h, pos, part) {
		return nil
	}
	var err error
	if len(part) == 1 {
		_, err = h.WriteAt(part[0], pos)
	} else {
		list.bufs = list.bufs[:0]
		for _, b := range part {
			list.bufs = append(list.bufs, b)
		}
		_, err = h.Writev(list.bufs, pos)
	}
	if err == nil {
		l.dir.buffer.keep(h, pos, part)
		return nil
	}
	if !vfs.IsNoSpace(err) {
		return l.dir.fail(err)
	}
	if cut := h.Truncate(pos); cut != nil {
		return l.dir.fail(errors.Join(err, cut))
	}
	l.dir.releaseReserve()
	return &StorageError{Dir: l.dir.path, Err: err}
}

// publish updates the state after a write. The caller holds write and mu.
func (l *Log) publish(s *segment, list *batchList, from, to int, c *config.Topic) {
	if s.size == 0 {
		s.begunMs = l.env.nowMs()
	}
	for i := from; i < to; i++ {
		b := list.batches[i]
		s.note(b, s.size, c.IndexIntervalBytes, c.SegmentIndexBytes)
		l.recent.add(b.LastOffset(), s.size, int64(len(b)))
		l.epochs.Assign(b.LeaderEpoch(), b.BaseOffset())
		l.applyProducer(s, b, list.marker(i))
		s.size += int64(len(b))
		l.snapshots.appended += int64(len(b))
		l.unsaved += int64(len(b))
		l.end = b.NextOffset()
	}
	l.countProducers()
	l.touched = true
}

// applyProducer applies a batch to the state of its producer, and adds a
// transaction that it aborts to the index of its segment.
func (l *Log) applyProducer(s *segment, b record.Batch, m marker) {
	if !b.HasProducer() || b.IsControl() && m.end == nil {
		return
	}
	done, lastStable, ended := l.producers.Apply(b, m.end, m.timestamp)
	if m.end != nil {
		l.markerEnd = b.NextOffset()
	}
	if m.end != nil && !m.v2 {
		l.producers.ByID[b.ProducerID()].Ended = b.NextOffset()
	}
	if ended && done.Aborted {
		s.txns.Add(logfile.AbortedTxn{ProducerID: done.ProducerID, First: done.First, Last: done.Last, LastStable: lastStable})
	}
}

// appendedSome requests the flush that the durability mode requires. In durable
// mode it waits while the disk is too slow. In every mode it waits for a flush if
// too many files must stay open until they are flushed.
func (l *Log) appendedSome(c *config.Topic, bytes int64) error {
	l.keepLimits()
	if l.durable() {
		if l.dir.flusher != nil {
			l.dir.flusher.appended(l, bytes)
		}
		return nil
	}
	l.mu.Lock()
	unflushed, marker := l.end-l.flushState.flushed, l.markerUnflushed()
	l.mu.Unlock()
	if unflushed >= c.FlushMessages {
		return l.Flush()
	}
	if marker {
		l.dir.flushSoon(l)
	}
	l.flushWithin(c.FlushMs)
	return nil
}

// flushWithin requests a flush for flush.ms. Kafka leaves that to log.flush.scheduler.interval.ms,
// which by default never comes.
func (l *Log) flushWithin(ms int64) {
	if f := l.dir.flusher; ms > math.MaxInt32 || f == nil || f.serial || l.flushTimed.Swap(true) {
		return
	}
	time.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
		l.flushTimed.Store(false)
		l.dir.flushSoon(l)
	})
}

// keepLimits enforces the limits on open files and on producers after an append.
func (l *Log) keepLimits() {
	if l.env.files.OverMax() {
		l.dir.flushDirty()
	}
	if l.env.limit.exceeded() && l.dir.manager != nil {
		l.dir.manager.trimProducers()
	}
}

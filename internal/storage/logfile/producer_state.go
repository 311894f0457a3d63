package logfile

import (
	"cmp"
	"math"
	"slices"

	"ottla/internal/record"
)

// batchesKept is the number of a producer's last batches in the state. It is also the
// maximum number in flight (max.in.flight.requests.per.connection).
const batchesKept = 5

// BatchMeta is one batch of an idempotent producer.
type BatchMeta struct {
	LastOffset  int64
	Timestamp   int64 // largest timestamp of the batch
	LastSeq     int32
	OffsetDelta int32
}

// FirstOffset returns the base offset of the batch.
func (m BatchMeta) FirstOffset() int64 { return m.LastOffset - int64(m.OffsetDelta) }

// FirstSeq returns the first sequence number, considering the wrap from 2³¹−1 to 0.
func (m BatchMeta) FirstSeq() int32 {
	if m.LastSeq >= m.OffsetDelta {
		return m.LastSeq - m.OffsetDelta
	}
	return math.MaxInt32 - (m.OffsetDelta - m.LastSeq) + 1
}

// Producer is the state of one producer id in the log.
type Producer struct {
	ID               int64
	LastTimestamp    int64
	TxnFirst         int64 // first offset of the open transaction, NoOffset if none
	CoordinatorEpoch int32
	Seen             int64 // offset of the last batch or marker
	Ended            int64 // offset after the last marker that invalidates a storage.TxnCheck
	Epoch            int16
	NumBatches       int8
	Batches          [batchesKept]BatchMeta // the oldest first
}

// NoOffset means that there is no such offset.
const NoOffset int64 = -1

// NewProducer returns the state of a producer that has written nothing.
func NewProducer(id int64) Producer {
	return Producer{ID: id, Epoch: record.NoProducerEpoch, CoordinatorEpoch: -1, LastTimestamp: record.NoTimestamp, TxnFirst: NoOffset}
}

// Last returns the newest batch of the current epoch.
func (p *Producer) Last() (BatchMeta, bool) {
	if p.NumBatches == 0 {
		return BatchMeta{}, false
	}
	return p.Batches[p.NumBatches-1], true
}

// LastSeq returns the last sequence of the current epoch, or record.NoSequence.
func (p *Producer) LastSeq() int32 {
	if m, ok := p.Last(); ok {
		return m.LastSeq
	}
	return record.NoSequence
}

// Finished tells whether the producer's last transaction has ended. It has no batch left to retry.
func (p *Producer) Finished() bool { return p.TxnFirst == NoOffset && p.CoordinatorEpoch >= 0 }

// SetEpoch removes the batches of the previous epoch, because sequences restart (T4).
func (p *Producer) SetEpoch(epoch int16) {
	if p.Epoch != epoch {
		p.Epoch, p.NumBatches = epoch, 0
	}
}

// AddBatch records a data batch, and forgets the oldest one above batchesKept.
func (p *Producer) AddBatch(b record.Batch) {
	p.SetEpoch(b.ProducerEpoch())
	if p.NumBatches == batchesKept {
		copy(p.Batches[:], p.Batches[1:])
		p.NumBatches--
	}
	p.Batches[p.NumBatches] = BatchMeta{LastOffset: b.LastOffset(), Timestamp: b.MaxTimestamp(), LastSeq: b.LastSequence(), OffsetDelta: b.LastOffsetDelta()}
	p.NumBatches++
	p.LastTimestamp, p.Seen = b.MaxTimestamp(), b.LastOffset()
}

// Duplicate returns the stored batch with the same epoch and sequences: b is a retry.
func (p *Producer) Duplicate(b record.Batch) (BatchMeta, bool) {
	if p.Epoch != b.ProducerEpoch() {
		return BatchMeta{}, false
	}
	for _, m := range p.Batches[:p.NumBatches] {
		if m.LastSeq == b.LastSequence() && m.FirstSeq() == b.BaseSequence() {
			return m, true
		}
	}
	return BatchMeta{}, false
}

// OpenTxn is a transaction without a marker yet.
type OpenTxn struct {
	First, ProducerID int64
	// The following fields are set only on the leader.
	Client, User string // see Log.NoteClient
	Doubted      bool   // see Log.Doubt
}

// CompletedTxn is a transaction whose marker is in the log.
type CompletedTxn struct {
	ProducerID, First, Last int64
	Aborted                 bool
}

// Producers is the state of all producers of a partition, which results from its batches.
// Apply updates it for each batch: on leaders, on followers and in recovery.
//
// As in Kafka, a producer is removed producer.id.expiration.ms after the timestamp of its
// last batch. An unknown producer may begin with any sequence, because its records may have
// been deleted.
type Producers struct {
	ByID map[int64]*Producer
	// Open has the open transactions, sorted by first offset.
	Open []OpenTxn
	// done has the ended transactions whose marker is at or above the high watermark, sorted by marker.
	done []CompletedTxn
	// firsts has the first batches of unknown producers that were not appended yet.
	firsts []FirstBatch
	// finished counts the producers that are Finished.
	finished int32
	// peak is the most producers that ByID has had.
	peak int32
}

// Reset removes all producers.
func (s *Producers) Reset() { *s = Producers{} }

// put makes the map with the first producer, because many logs never have one.
func (s *Producers) put(p *Producer) {
	if s.ByID == nil {
		s.ByID = make(map[int64]*Producer)
	}
	s.ByID[p.ID] = p
	s.peak = max(s.peak, int32(len(s.ByID)))
	s.count(p, +1)
}

// Forget removes a producer without an open transaction.
func (s *Producers) Forget(p *Producer) {
	delete(s.ByID, p.ID)
	s.count(p, -1)
}

// Finished returns the number of producers that are Finished.
func (s *Producers) Finished() int { return int(s.finished) }

func (s *Producers) count(p *Producer, sign int32) {
	if p.Finished() {
		s.finished += sign
	}
}

// Apply updates the state for a batch of an idempotent producer. If a marker ends a
// transaction, Apply returns it; lastStable is then the offset below which all transactions
// were decided when the marker was appended.
func (s *Producers) Apply(b record.Batch, marker *record.EndTxnMarker, markerTimestamp int64) (done CompletedTxn, lastStable int64, ok bool) {
	p := s.ByID[b.ProducerID()]
	if p == nil {
		fresh := NewProducer(b.ProducerID())
		p = &fresh
		s.put(p)
		s.firsts = slices.DeleteFunc(s.firsts, func(b FirstBatch) bool { return b.ProducerID == p.ID })
	}
	s.count(p, -1)
	defer s.count(p, +1)
	if marker != nil {
		return s.applyMarker(p, b, marker, markerTimestamp)
	}
	p.AddBatch(b)
	if b.IsTransactional() && p.TxnFirst == NoOffset {
		p.TxnFirst = b.BaseOffset()
		s.opened(OpenTxn{First: p.TxnFirst, ProducerID: p.ID})
	}
	return CompletedTxn{}, 0, false
}

func (s *Producers) applyMarker(p *Producer, b record.Batch, marker *record.EndTxnMarker, timestamp int64) (CompletedTxn, int64, bool) {
	p.SetEpoch(b.ProducerEpoch())
	p.CoordinatorEpoch = marker.CoordinatorEpoch
	p.LastTimestamp, p.Seen = timestamp, b.LastOffset()
	if p.TxnFirst == NoOffset {
		return CompletedTxn{}, 0, false
	}
	done := CompletedTxn{ProducerID: p.ID, First: p.TxnFirst, Last: b.BaseOffset(), Aborted: !marker.Commit}
	p.TxnFirst = NoOffset
	s.Open = slices.DeleteFunc(s.Open, func(t OpenTxn) bool { return t.First == done.First })
	s.done = append(s.done, done)
	lastStable := done.Last + 1
	if len(s.Open) > 0 {
		lastStable = s.Open[0].First
	}
	return done, lastStable, true
}

func (s *Producers) opened(t OpenTxn) {
	i, _ := slices.BinarySearchFunc(s.Open, t.First, byFirstOffset)
	s.Open = slices.Insert(s.Open, i, t)
}

func byFirstOffset(t OpenTxn, first int64) int { return cmp.Compare(t.First, first) }

// OpenOf returns the open transaction of a producer, or nil. p may be nil.
func (s *Producers) OpenOf(p *Producer) *OpenTxn {
	if p == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(s.Open, p.TxnFirst, byFirstOffset)
	if !found {
		return nil
	}
	return &s.Open[i]
}

// Replicated removes the ended transactions whose marker is below the high watermark: they
// no longer limit the last stable offset.
func (s *Producers) Replicated(highWatermark int64) {
	if len(s.done) > 0 {
		s.done = slices.DeleteFunc(s.done, func(t CompletedTxn) bool { return t.Last < highWatermark })
	}
}

// FirstUnstable returns the first offset that is not decided, or decided by a marker that is
// not replicated yet; math.MaxInt64 if there is none (T10).
func (s *Producers) FirstUnstable() int64 {
	first := int64(math.MaxInt64)
	if len(s.Open) > 0 {
		first = s.Open[0].First
	}
	for _, t := range s.done {
		first = min(first, t.First)
	}
	return first
}

// Expire removes producers that wrote nothing for expiryMs, except those with an open
// transaction.
func (s *Producers) Expire(nowMs, expiryMs int64) {
	for _, p := range s.ByID {
		if p.expired(nowMs, expiryMs) {
			s.Forget(p)
		}
	}
	s.shrink()
}

// shrink replaces a map that is mostly empty. A map keeps the memory of its peak, and the peaks of all logs would add up.
func (s *Producers) shrink() {
	if 4*len(s.ByID) >= int(s.peak) {
		return
	}
	old := s.ByID
	s.ByID, s.peak, s.finished = nil, 0, 0
	for _, p := range old {
		s.put(p)
	}
}

func (p *Producer) expired(nowMs, expiryMs int64) bool {
	return expiryMs > 0 && p.TxnFirst == NoOffset && nowMs-p.LastTimestamp >= expiryMs
}

// Load adds a producer of a snapshot to the state.
func (s *Producers) Load(p Producer) {
	s.put(&p)
	if p.TxnFirst != NoOffset {
		s.opened(OpenTxn{First: p.TxnFirst, ProducerID: p.ID})
	}
}

// ProducersOf returns the state that a snapshot has.
func ProducersOf(list []Producer) (s Producers) {
	for _, p := range list {
		s.Load(p)
	}
	return s
}

// Sorted lists the producers by id.
func (s *Producers) Sorted() []Producer {
	list := make([]Producer, 0, len(s.ByID))
	for _, p := range s.ByID {
		list = append(list, *p)
	}
	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// EndTxnMarker parses the marker in a control batch of a producer. It returns nil without an
// error if compaction has emptied the batch.
func EndTxnMarker(b record.Batch, codecs *record.Codecs) (*record.EndTxnMarker, int64, error) {
	for r, err := range b.Records(codecs) {
		if err != nil {
			return nil, 0, err
		}
		marker, err := record.ParseEndTxnMarker(&r)
		return &marker, r.Timestamp, err
	}
	return nil, 0, nil
}

// FirstBatch is the lowest sequence that a producer without a state has sent in an epoch.
type FirstBatch struct {
	ProducerID int64
	Sequence   int32
	Epoch      int16
}

// maxFirstBatches limits Producers.firsts. An entry is needed only until a retry.
const maxFirstBatches = 128

// NoteFirst remembers the lowest sequence. If the verification of that batch fails, the next
// batch must not overtake its retry.
func (s *Producers) NoteFirst(b FirstBatch) {
	if known := s.First(b.ProducerID, b.Epoch); known != nil {
		known.Sequence = min(known.Sequence, b.Sequence)
		return
	}
	if len(s.firsts) == maxFirstBatches {
		s.firsts = slices.Delete(s.firsts, 0, 1)
	}
	s.firsts = append(s.firsts, b)
}

// First returns what NoteFirst remembered of a producer's epoch, or nil.
func (s *Producers) First(id int64, epoch int16) *FirstBatch {
	for i := range s.firsts {
		if b := &s.firsts[i]; b.ProducerID == id && b.Epoch == epoch {
			return b
		}
	}
	return nil
}

package record

import (
	"errors"
	"fmt"
)

// Origin is the source of a batch. It determines which rules apply.
type Origin int8

const (
	// Client is a producer. All rules apply.
	Client Origin = iota
	// Coordinator is this broker itself (coordinators, transaction markers,
	// the metadata log): control batches are allowed.
	Coordinator
	// Replication is another replica's log: offsets and content were accepted
	// there, so only structure and CRC are checked.
	Replication
)

// Rules control how a batch is validated and stored. The caller fills them from the
// topic's config. Validate does not modify them.
type Rules struct {
	// NowMs is the leader's clock, in ms since 1970 UTC.
	NowMs  int64
	Origin Origin
	// TimestampType is message.timestamp.type.
	TimestampType TimestampType
	// BeforeMaxMs and AfterMaxMs are message.timestamp.before.max.ms and …after.max.ms.
	// They limit how far a CreateTime may differ from NowMs.
	BeforeMaxMs, AfterMaxMs int64
	// Compacted requires every record to have a key.
	Compacted bool
	// Compression is compression.type: the codec to store, or Producer.
	Compression Compression
	// Level is compression.<codec>.level, DefaultLevel for the codec's own.
	Level int
	// MaxBytes is max.message.bytes, the limit of a whole batch; 0: none.
	MaxBytes int
	// MaxRecordBytes is max.decompressed.message.bytes, the limit of each record in a client's
	// compressed batch; 0: none.
	MaxRecordBytes int32
}

// Validated is a batch that may be appended.
type Validated struct {
	// Batch is the input batch, with its header corrected in place as the rules require.
	// It is a new batch if the records were recompressed.
	Batch Batch
	// MaxTimestamp is the largest timestamp, in ms.
	MaxTimestamp int64
	// MaxTimestampDelta is the offset delta of the first record that has it;
	// 0 when all have the same.
	MaxTimestampDelta int32
	// LogAppendTime is NowMs for a topic of that timestamp type, else
	// NoTimestamp.
	LogAppendTime int64
}

// Validate checks a batch against the rules (P5, P6, P7) and prepares it for the log,
// except for offset and leader epoch. The error is an *InvalidError.
//
//  1. The length must match the bytes and be within max.message.bytes.
//  2. A client's base offset must be 0. The CRC must be valid.
//  3. The header's offsets must match the count. Clients may not send control batches.
//     An idempotent producer needs an epoch and a sequence. A transaction needs a
//     producer.
//  4. Each record's framing, offset delta (0…n−1), key and timestamp are checked. A
//     compressed batch is decompressed once, in pieces. Unless it is small, it is
//     never fully in memory, even for recompression.
//  5. The header's timestamp type and max timestamp are corrected (P8). The records
//     are recompressed if the topic requires another codec.
//
// Kafka accepts an uncompressed batch with wrong offset deltas, and renumbers a
// compressed one. Validate rejects both: no magic 2 client produces them, and they
// mislead consumers.
//
// Validate does not allocate per record. It needs exclusive access to b.
func (c *Codecs) Validate(b Batch, r *Rules) (Validated, error) {
	if err := b.checkFrame(r); err != nil {
		return Validated{}, err
	}
	if err := b.CheckCRC(); err != nil {
		return Validated{}, err
	}
	if r.Origin == Replication {
		return Validated{Batch: b, MaxTimestamp: b.MaxTimestamp(), LogAppendTime: NoTimestamp}, nil
	}
	if err := b.checkHeader(r); err != nil {
		return Validated{}, err
	}
	b, found, err := c.convert(b, r, b.targetCompression(r))
	if err != nil {
		return Validated{}, err
	}
	return b.stamp(r, found), nil
}

// checkFrame is step 1 and the cheap half of step 2.
func (b Batch) checkFrame(r *Rules) error {
	if len(b) < HeaderLen || int64(b.Length()) != int64(len(b))-OverheadLen {
		return corrupt("the record batch is corrupt: its length does not match its %d bytes", len(b))
	}
	if err := checkMagic(b.Magic()); err != nil {
		return err
	}
	if r.Origin == Client && b.BaseOffset() != 0 {
		return invalid(InvalidRecord, "the base offset of a producer's record batch is 0, but this one's is %d", b.BaseOffset())
	}
	if r.Origin != Replication && r.MaxBytes > 0 && len(b) > r.MaxBytes {
		return tooLarge(len(b), r)
	}
	return nil
}

func tooLarge(size int, r *Rules) error {
	return invalid(TooLarge, "the record batch has %d bytes, more than the %d that the topic's max.message.bytes allows", size, r.MaxBytes)
}

// checkHeader is step 3.
func (b Batch) checkHeader(r *Rules) error {
	count, delta := b.Count(), b.LastOffsetDelta()
	switch {
	case count <= 0 || int64(delta)+1 != int64(count):
		return invalid(InvalidRecord, "the record batch counts %d records but its last offset delta is %d", count, delta)
	case !b.Compression().Valid():
		return invalid(UnsupportedCompression, "no compression type has the id %d", b.Compression())
	case b.IsTransactional() && !b.HasProducer():
		return invalid(InvalidRecord, "the record batch is transactional but has no producer id")
	}
	if r.Origin != Client {
		return nil
	}
	switch {
	case b.IsControl():
		return invalid(InvalidRecord, "clients may not write control records")
	case b.HasProducer() && b.ProducerEpoch() < 0:
		return invalid(InvalidRecord, "the record batch of producer id %d has the epoch %d", b.ProducerID(), b.ProducerEpoch())
	case b.HasProducer() && b.BaseSequence() < 0:
		return invalid(InvalidRecord, "the record batch of producer id %d has the base sequence %d", b.ProducerID(), b.BaseSequence())
	case b.HasDeleteHorizon():
		return invalid(InvalidRecord, "clients may not set a delete horizon")
	}
	return nil
}

// targetCompression is the codec that the batch is stored with. Control
// records stay as they are.
func (b Batch) targetCompression(r *Rules) Compression {
	if r.Compression == Producer || b.IsControl() {
		return b.Compression()
	}
	return r.Compression
}

// extent is the result of a walk over the records.
type extent struct {
	maxTimestamp int64
	atDelta      int32
}

// convert runs step 4 and, if the codec changes, the recompression of step 5. It holds
// one worker for both. If it released the worker in between, any number of callers
// could be waiting for another with all their records in memory.
func (c *Codecs) convert(b Batch, r *Rules, target Compression) (Batch, extent, error) {
	if b.Compression() == None && target == None {
		found, err := b.check(nil, r, nil)
		return b, found, err
	}
	w := c.acquire()
	defer c.release(w)
	if target == b.Compression() {
		found, err := b.check(w, r, nil)
		return b, found, err
	}
	to := newRecompression(w, target, r)
	defer to.out.drop() // the codec keeps a reference to it
	found, err := b.check(w, r, to)
	if to.err == nil && err != nil {
		return b, found, err
	}
	if b.Compression() == None {
		to.whole(b.RecordBytes())
	}
	b, err = to.batch(b)
	return b, found, err
}

// check is step 4. w may be nil for an uncompressed batch. to, if not nil, receives
// the decompressed records.
func (b Batch) check(w *worker, r *Rules, to *recompression) (extent, error) {
	in := walk{batch: b, rules: r}
	if b.Compression() == None {
		in.in.reset(b.RecordBytes())
		return in.run()
	}
	if err := w.open(b.Compression(), b.RecordBytes()); err != nil {
		return extent{}, unreadable(b, err)
	}
	in.in.stream(w, MaxDecompressedBytes, to)
	if r.Origin == Client {
		in.in.maxLength = r.MaxRecordBytes
	}
	return in.run()
}

// unreadable returns the error for records that cannot be decompressed. The checksum
// was valid, so the producer sent them this way and a retry would not help.
func unreadable(b Batch, err error) error {
	e := invalid(InvalidRecord, "the records cannot be decompressed as %s: %v", b.Compression(), err)
	switch {
	case errors.Is(err, ErrTooLarge):
		e.Remedy = fmt.Sprintf("send batches of at most %d MiB before compression", MaxDecompressedBytes>>20)
	case b.Compression() == Zstd: // the decoder cannot tell a distant match from damage
		e.Remedy = fmt.Sprintf("if the producer's zstd window is above %d MiB, as at levels 20 to 22, lower the level or send smaller batches", decoderWindow>>20)
	}
	return e
}

// stamp is the part of step 5 that is written in place.
func (b Batch) stamp(r *Rules, found extent) Validated {
	if r.TimestampType == LogAppendTime {
		b.setMaxTimestamp(LogAppendTime, r.NowMs)
		return Validated{Batch: b, MaxTimestamp: r.NowMs, LogAppendTime: r.NowMs}
	}
	b.setMaxTimestamp(CreateTime, found.maxTimestamp)
	return Validated{Batch: b, MaxTimestamp: found.maxTimestamp, MaxTimestampDelta: found.atDelta, LogAppendTime: NoTimestamp}
}

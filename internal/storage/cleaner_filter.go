package storage

import (
	"math"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// cleanFilter decides what a pass keeps of each batch.
//
//  1. The records of aborted transactions are removed. A marker is emptied if no
//     batch of its transaction is left and its delete horizon has passed.
//  2. A record is removed if the map has a later one with its key, or if it has no
//     key (a compacted topic now refuses such records). Above the last offset of the
//     map all records are kept.
//  3. If a tombstone is the last record of its key, the first pass that keeps it sets its delete
//     horizon to now plus delete.retention.ms. The first pass after the horizon removes it. A slow
//     reader has this time to read the deletion (P13). The same applies to a marker without a
//     transaction. Attribute bit 6 means that the base timestamp is the horizon. Tombstones and markers
//     also stay until each follower that is catching up has fetched them.
//  4. A batch that keeps all records and needs no horizon is copied unchanged. Otherwise it is rebuilt
//     with its codec, offsets, sequence, epochs and attributes. Its largest timestamp is computed from
//     the remaining records.
//  5. A batch without records is removed. Exceptions: the last batch of a producer
//     with a state in the log, because it carries epoch and sequence, and the last
//     batch of a segment. So a segment still ends where the next one begins, and a
//     gap between two segments always means a loss, never compaction.
//  6. The first batch of each leader epoch above 0 stays, if necessary without records and producer. A
//     replica that copies the log learns the epochs from its batches. With a wrong epoch, it would
//     later cut committed records off a follower, or miss that the follower diverges.
//
// Kafka also sets a horizon for tombstones after the map's last offset; these may be
// removed in the same pass as the records that they delete. And Kafka keeps only the
// last batch of a whole pass.
type cleanFilter struct {
	keys      *keyMap
	txns      *cleanedTxns
	codecs    *record.Codecs
	nowMs     int64 // for new horizons
	expiryMs  int64 // horizons up to this time have passed
	retainMs  int64 // delete.retention.ms
	producers map[int64]lastOfProducer
	builder   *record.Builder
	epoch     int32 // the highest leader epoch so far
	// awaitedFrom is the offset from which tombstones and markers must stay, because a follower has yet
	// to fetch them.
	awaitedFrom int64
	// removedBelow is the offset after the last tombstone or marker that was removed.
	removedBelow int64
}

// lastOfProducer is the state of a producer's last batch: its last offset, -1 if there is
// none in its epoch.
type lastOfProducer struct {
	offset int64
	epoch  int16
}

// batch returns the remaining part of b, which may be used until the next call, or nil.
// kept is the transaction index entry of a marker that must be kept. ends is true if b is
// the last batch of a segment.
func (f *cleanFilter) batch(b record.Batch, ends bool) (out record.Batch, kept *logfile.AbortedTxn, err error) {
	begins := b.LeaderEpoch() > f.epoch
	f.epoch = max(f.epoch, b.LeaderEpoch())
	var useless, drop bool
	if b.IsControl() {
		useless, kept = f.txns.control(b)
		horizon, ok := b.DeleteHorizon()
		drop = useless && ok && horizon <= f.expiryMs && (b.Count() == 0 || f.remove(b.LastOffset()))
	} else {
		drop = f.txns.data(b)
	}
	if drop {
		out, err = f.empty(b, begins, ends)
		return out, nil, err
	}
	out, left, tombstones, err := f.rewrite(b, f.horizonOf(b))
	if err == nil && left > 0 && (tombstones || useless) && !b.HasDeleteHorizon() && b.LastOffset() <= f.keys.latest {
		horizon := f.nowMs + min(f.retainMs, math.MaxInt64-f.nowMs)
		out, left, _, err = f.rewrite(b, &horizon)
	}
	if err == nil && left == 0 {
		out, err = f.empty(b, begins, ends)
	}
	return out, kept, err
}

// horizonOf returns the existing horizon of a batch.
func (f *cleanFilter) horizonOf(b record.Batch) *int64 {
	if horizon, ok := b.DeleteHorizon(); ok {
		return &horizon
	}
	return nil
}

// rewrite builds b with the remaining records. It returns b unchanged if all records are
// kept and horizon is its own.
func (f *cleanFilter) rewrite(b record.Batch, horizon *int64) (out record.Batch, left int32, tombstones bool, err error) {
	o := record.OptionsOf(b)
	o.DeleteHorizon, o.Compression, o.Level, o.Codecs = horizon, b.Compression(), record.DefaultLevel, f.codecs
	if b.TimestampType() == record.LogAppendTime {
		o.MaxTimestamp = b.MaxTimestamp()
	}
	f.builder.Reset(o)
	for r, err := range b.Records(f.codecs) {
		if err != nil {
			return nil, 0, false, err
		}
		if !f.keep(b, &r) {
			continue
		}
		left++
		tombstones = tombstones || r.Value == nil
		f.builder.AppendAt(r.OffsetDelta, r.Timestamp, r.Key, r.Value, r.Headers...)
	}
	if left == 0 || left == b.Count() && (horizon != nil) == b.HasDeleteHorizon() {
		return b, left, tombstones, nil
	}
	out, err = f.builder.Build()
	return out, left, tombstones, err
}

// keep tells whether a record stays. It does not if it has no key, if a later record has its key, or if
// it is a tombstone whose horizon has passed.
func (f *cleanFilter) keep(b record.Batch, r *record.Record) bool {
	switch {
	case b.IsControl() || r.Offset > f.keys.latest:
		return true
	case r.Key == nil || f.keys.get(r.Key) > r.Offset:
		return false
	}
	horizon, ok := b.DeleteHorizon()
	return r.Value != nil || !ok || f.expiryMs < horizon || !f.remove(r.Offset)
}

// remove tells whether an expired tombstone or marker may go, and notes it if so.
func (f *cleanFilter) remove(offset int64) bool {
	if offset >= f.awaitedFrom {
		return false
	}
	f.removedBelow = max(f.removedBelow, offset+1)
	return true
}

// empty returns what replaces a batch that has lost all records: a batch without records, or nil if the
// log does not need one. begins is true for the first batch of a leader epoch, and ends for the last
// batch of a segment.
func (f *cleanFilter) empty(b record.Batch, begins, ends bool) (record.Batch, error) {
	o := record.OptionsOf(b)
	switch {
	case ends || f.lastOfItsProducer(b):
		o.MaxTimestamp = b.MaxTimestamp()
	case begins: // it stays for ever, so it has no timestamp that could hold retention back
		o.Producer, o.Transactional, o.Control = nil, false, false
	default:
		return nil, nil
	}
	f.builder.Reset(o)
	return f.builder.Build()
}

func (f *cleanFilter) lastOfItsProducer(b record.Batch) bool {
	last, ok := f.producers[b.ProducerID()]
	switch {
	case !ok || !b.HasProducer():
		return false
	case last.offset >= 0:
		return b.LastOffset() == last.offset
	}
	return b.IsControl() && b.ProducerEpoch() == last.epoch
}

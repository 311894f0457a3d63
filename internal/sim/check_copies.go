package sim

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"ottla/internal/record"
	"ottla/internal/testkit/workload"
)

// batches are a copy of a log in the bucket.
type batches = iter.Seq2[record.Batch, error]

func isCompacted(topic string) bool {
	return strings.HasPrefix(topic, "__") || topic == workload.CompactedTopic || topic == workload.ErasedTopic
}

// compare returns how a copy of a range differs from the committed batches that inspections saw.
func (l *committedLog) compare(from, upTo int64, copied batches) error {
	for b, err := range copied {
		if err != nil {
			return err
		}
		is := batchID{epoch: b.LeaderEpoch()}
		if !isCompacted(l.id.Topic) {
			if is.crc = b.CRC(); b.BaseOffset() > from {
				return fmt.Errorf("it lacks the offsets from %d to %d", from, b.BaseOffset())
			}
		}
		if was, ok := l.batches[b.BaseOffset()]; ok && was != is && l.id.Topic != workload.UncleanTopic {
			return fmt.Errorf("it has %+v at the committed offset %d, which had %+v", is, b.BaseOffset(), was)
		}
		if b.NextOffset() <= from {
			return fmt.Errorf("it has offset %d after %d", b.BaseOffset(), from-1)
		}
		from = b.NextOffset()
	}
	if from > upTo || from < upTo && !isCompacted(l.id.Topic) {
		return fmt.Errorf("it ends at %d, not at %d", from, upTo)
	}
	return nil
}

// txnID identifies a transaction by the producer epoch of its records. That of its markers and
// its decision is one higher (T6), unless a new client has fallen back to version 1.
type txnID struct {
	producer int64
	epoch    int16
}

type marker struct {
	txn    txnID
	commit bool
}

// write is a record of a compacted topic.
type write struct {
	key                      string
	tombstone, transactional bool
	txn                      txnID
}

// noteRecords keeps what checkCompacted and checkConsistent need of a committed batch.
func (w *world) noteRecords(log *committedLog, b record.Batch) {
	txn := txnID{b.ProducerID(), b.ProducerEpoch()}
	if b.IsTransactional() && !b.IsControl() {
		log.txnEnds[txn] = max(log.txnEnds[txn], b.NextOffset())
	}
	if _, known := log.writes[b.BaseOffset()]; known || !b.IsControl() && !isCompacted(log.id.Topic) {
		return
	}
	for r, err := range b.Records(w.codecs) {
		switch {
		case err != nil:
			w.fail("P5", "offset %d of %v: %v", b.BaseOffset(), log, err)
		case b.IsControl():
			end, _ := record.ParseEndTxnMarker(&r) // the checksum was right
			log.markers[r.Offset] = marker{txnID{txn.producer, txn.epoch - 1}, end.Commit}
		default:
			log.writes[r.Offset] = write{string(r.Key), r.Value == nil, b.IsTransactional(), txn}
			w.noteState(log, r)
		}
	}
}

// checkCompacted checks that a copy of a range gives each key the value that it had at upTo, and
// has all records of the transactions that were open then.
func (w *world) checkCompacted(invariant string, log *committedLog, from, upTo int64, copied batches) {
	has := map[int64]bool{}
	for b, err := range copied {
		w.check("O2", err == nil, "%v: %v", log, err)
		if err != nil {
			return
		}
		w.noteRecords(log, b)
		for r, err := range b.Records(w.codecs) {
			has[r.Offset] = err == nil
		}
	}
	want, got := map[string]int64{}, map[string]int64{} // the offset after a key's value; -1 if it is deleted
	next := map[int64]marker{}                          // by producer
	for offset := upTo - 1; offset >= from; offset-- {
		if m, ok := log.markers[offset]; ok {
			next[m.txn.producer] = m
		}
		x, known := log.writes[offset]
		end, ended := next[x.txn.producer]
		value := offset + 1
		if x.tombstone {
			value = -1
		}
		switch {
		case !known:
		case x.transactional && !ended:
			w.check(invariant, has[offset], "a copy of %v up to %d lacks offset %d of an open transaction", log, upTo, offset)
		case !x.transactional || end.commit:
			if want[x.key] = cmp.Or(want[x.key], value); has[offset] {
				got[x.key] = cmp.Or(got[x.key], value)
			}
		}
	}
	for key, value := range want {
		w.check(invariant, cmp.Or(got[key], -1) == value, "in a copy of %v up to %d, key %q has the value of offset %d, not %d", log, upTo, key, got[key]-1, value-1)
	}
}

package storage

import (
	"math"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// Compaction applies the rules of the Cleaner to batches of a log that are stored elsewhere. The
// caller shows it the uncompacted batches with Note, and then all from the log start with Filter.
type Compaction struct {
	dirty  int64
	noted  *cleanedTxns
	filter cleanFilter
}

// NewCompaction begins a pass over a log that is compacted below the offset dirty.
func (l *Log) NewCompaction(o *config.Logs, dirty int64) *Compaction {
	settings := newCleanerSettings(o)
	c := &Compaction{dirty: dirty, filter: cleanFilter{
		keys: newKeyMap(settings.keyBytes, settings.load), txns: newCleanedTxns(l.env.codecs), codecs: l.env.codecs,
		nowMs: l.env.nowMs(), expiryMs: l.env.expiryMs(),
		retainMs: l.config.Load().DeleteRetentionMs, producers: l.lastOfProducers(),
		builder:     record.NewBuilder(record.BuilderOptions{}),
		awaitedFrom: math.MaxInt64, // followers copy the uncompacted log, or begin behind the bucket
	}}
	c.Noted(dirty)
	return c
}

// BeginNotes must precede calls of Note. aborted lists the aborted transactions that overlap their
// batches.
func (c *Compaction) BeginNotes(aborted []logfile.AbortedTxn) {
	c.noted = newCleanedTxns(c.filter.codecs)
	c.noted.add(aborted)
}

// Note adds the keys of a batch to the map. If the map is full, the pass ends there.
func (c *Compaction) Note(b record.Batch) (full bool, err error) {
	return noteKeys(c.filter.keys, c.noted, b, c.dirty)
}

// Noted says that Note has seen all batches below an offset.
func (c *Compaction) Noted(end int64) { c.filter.keys.latest = end - 1 }

// End returns the offset up to which the pass compacts.
func (c *Compaction) End() int64 { return c.filter.keys.latest + 1 }

// BeginFilter must precede calls of Filter. aborted lists the aborted transactions that overlap their
// batches.
func (c *Compaction) BeginFilter(aborted []logfile.AbortedTxn) { c.filter.txns.add(aborted) }

// Filter returns what remains of a batch, valid until the next call, or nil. If last is true, at least
// an empty batch remains. aborted is the aborted transaction that out belongs to, if readers must still
// skip it.
func (c *Compaction) Filter(b record.Batch, last bool) (out record.Batch, aborted *logfile.AbortedTxn, err error) {
	out, aborted, err = c.filter.batch(b, last)
	if x := c.filter.txns.aborted[b.ProducerID()]; x != nil && out != nil && out.IsTransactional() && !out.IsControl() {
		aborted = &x.txn
	}
	return out, aborted, err
}

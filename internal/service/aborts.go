package service

import (
	"cmp"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage"
)

// Aborts tells which batches of a read belong to aborted transactions, as the reader passes them in
// order.
type Aborts struct {
	ahead []storage.AbortedTxn // ascending by first offset
	open  map[int64]bool       // by producer id
}

// NewAborts returns the Aborts for the list in replica.Read.Aborted. It sorts the list.
func NewAborts(txns []storage.AbortedTxn) Aborts {
	if len(txns) == 0 {
		return Aborts{}
	}
	slices.SortFunc(txns, func(x, y storage.AbortedTxn) int { return cmp.Compare(x.FirstOffset, y.FirstOffset) })
	return Aborts{txns, map[int64]bool{}}
}

// Covers reports whether b has records of an aborted transaction. The caller must pass every batch of
// the read in order, including the markers.
func (a *Aborts) Covers(b record.Batch) bool {
	for ; len(a.ahead) > 0 && a.ahead[0].FirstOffset <= b.LastOffset(); a.ahead = a.ahead[1:] {
		a.open[a.ahead[0].ProducerID] = true
	}
	if b.IsControl() {
		delete(a.open, b.ProducerID())
	}
	return b.IsTransactional() && a.open[b.ProducerID()]
}

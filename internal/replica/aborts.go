package replica

import (
	"cmp"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage"
)

// Aborts follows the aborted transactions along a read.
type Aborts struct {
	ahead []storage.AbortedTxn // ascending by first offset
	open  map[int64]bool       // by producer id
}

// NewAborts takes Read.Aborted, and sorts it.
func NewAborts(txns []storage.AbortedTxn) Aborts {
	if len(txns) == 0 {
		return Aborts{}
	}
	slices.SortFunc(txns, func(x, y storage.AbortedTxn) int { return cmp.Compare(x.FirstOffset, y.FirstOffset) })
	return Aborts{txns, map[int64]bool{}}
}

// Covers reports whether the next batch has records of an aborted transaction. It must
// see the markers too.
func (a *Aborts) Covers(b record.Batch) bool {
	for ; len(a.ahead) > 0 && a.ahead[0].FirstOffset <= b.LastOffset(); a.ahead = a.ahead[1:] {
		a.open[a.ahead[0].ProducerID] = true
	}
	if b.IsControl() {
		delete(a.open, b.ProducerID())
	}
	return b.IsTransactional() && a.open[b.ProducerID()]
}

package inflight

// Dropped counts records that have reached the delivery limit without a dead letter. Last is the offset of one of them.
type Dropped struct{ Records, Last int64 }

// TakeDropped returns the records that were dropped since its last call.
func (w *Window) TakeDropped() (d Dropped) {
	d, w.dropped = w.dropped, Dropped{}
	return d
}

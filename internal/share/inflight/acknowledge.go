package inflight

import (
	"time"

	"ottla/internal/protocol"
)

// The types of acknowledgements.
const (
	Gap     int8 = 0 // the offset has no record for the application
	Accept  int8 = 1
	Release int8 = 2
	Reject  int8 = 3
	Renew   int8 = 4 // the member needs more time (KIP-1222)
)

// Ack acknowledges the offsets from First to Last. Types has one element for
// all of them, or one for each.
type Ack struct {
	First, Last int64
	Types       []int8
}

// Valid reports whether acks ascend without overlaps, and have the right number
// of known types.
func Valid(acks []Ack) bool {
	before := int64(-1)
	for _, a := range acks {
		n := int64(len(a.Types))
		if a.First <= before || a.First > a.Last || n == 0 || n > 1 && n-1 != a.Last-a.First {
			return false
		}
		for _, t := range a.Types {
			if t < Gap || t > Renew {
				return false
			}
		}
		before = a.Last
	}
	return true
}

// Acknowledge applies acks that are Valid, all or none. Renewed locks get the
// deadline. Offsets below the start offset are ignored.
//
// Errors: INVALID_RECORD_STATE if the member does not hold an offset,
// INVALID_REQUEST for an offset after the window.
func (w *Window) Acknowledge(member string, acks []Ack, deadline time.Duration) error {
	for _, a := range acks {
		if err := w.checkHeld(member, a); err != nil {
			return err
		}
	}
	for _, a := range acks {
		first := a.First
		for i, t := range a.Types {
			switch {
			case i == len(a.Types)-1:
				w.acknowledge(w.cut(first, a.Last), t, deadline)
			case t != a.Types[i+1]:
				w.acknowledge(w.cut(first, a.First+int64(i)), t, deadline)
				first = a.First + int64(i) + 1
			}
		}
	}
	w.settle()
	return nil
}

func (w *Window) checkHeld(member string, a Ack) error {
	switch {
	case a.Last < w.start:
		return nil
	case len(w.runs) == 0:
		return protocol.Errorf(protocol.InvalidRecordState, "No record of the partition is acquired.")
	case a.Last >= w.end:
		return protocol.Errorf(protocol.InvalidRequest, "Offset %d is after the acquired records.", a.Last)
	}
	for i := w.find(a.First); i < len(w.runs) && w.runs[i].First <= a.Last; i++ {
		if r := &w.runs[i]; !r.heldBy(member) {
			return protocol.Errorf(protocol.InvalidRecordState, "The member does not hold offset %d. Its lock may have expired.", max(r.First, a.First))
		}
	}
	return nil
}

func (w *Window) acknowledge(runs []run, kind int8, deadline time.Duration) {
	for i := range runs {
		switch r := &runs[i]; kind {
		case Gap:
			w.move(r, Archived)
		case Accept:
			w.move(r, Acknowledged)
		case Release:
			w.release(r)
		case Reject:
			w.fail(r, Rejected)
		case Renew:
			r.deadline = deadline
		}
	}
}

// ReleaseAll releases the records that a member holds.
func (w *Window) ReleaseAll(member string) {
	for i := range w.runs {
		if r := &w.runs[i]; r.heldBy(member) {
			w.release(r)
		}
	}
	w.settle()
}

// Expire releases the records whose lock has expired, and returns their number.
// next is the earliest deadline of the remaining locks, 0 if there is none.
func (w *Window) Expire(now time.Duration) (expired int64, next time.Duration) {
	for i := range w.runs {
		switch r := &w.runs[i]; {
		case r.State != Acquired:
		case r.deadline <= now:
			expired += r.Len()
			w.release(r)
		case next == 0 || r.deadline < next:
			next = r.deadline
		}
	}
	w.settle()
	return expired, next
}

func (w *Window) release(r *run) {
	if r.Deliveries >= w.Rules.DeliveryLimit {
		w.fail(r, Exhausted)
		return
	}
	w.move(r, Available)
}

func (w *Window) fail(r *run, cause Cause) {
	if w.Rules.DeadLetters {
		w.move(r, Archiving)
		r.cause = cause
		return
	}
	w.move(r, Archived)
}

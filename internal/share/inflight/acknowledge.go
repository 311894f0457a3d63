package inflight

import (
	"time"

	"ottla/internal/protocol"
)

// The types of acknowledgements.
const (
	Gap      int8 = 0 // the offset has no record for the application
	Accept   int8 = 1
	Release  int8 = 2
	Reject   int8 = 3
	Renew    int8 = 4 // the member needs more time (KIP-1222)
	GiveBack      = protocol.GiveBack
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
			if t < Gap || t > GiveBack {
				return false
			}
		}
		before = a.Last
	}
	return true
}

// Acknowledge applies acks that are Valid, all or none. Renewed locks get the
// deadline, and backoffs begin now. Offsets below the start offset are ignored.
//
// Errors: INVALID_RECORD_STATE if the member does not hold an offset,
// INVALID_REQUEST for an offset after the window.
func (w *Window) Acknowledge(member string, acks []Ack, now, deadline time.Duration) error {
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
				w.acknowledge(w.cut(first, a.Last), t, now, deadline)
			case t != a.Types[i+1]:
				w.acknowledge(w.cut(first, a.First+int64(i)), t, now, deadline)
				first = a.First + int64(i) + 1
			}
		}
	}
	w.settle(w.start)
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

func (w *Window) acknowledge(runs []run, kind int8, now, deadline time.Duration) {
	for i := range runs {
		switch r := &runs[i]; kind {
		case Gap:
			w.move(r, Archived)
		case Accept:
			w.move(r, Acknowledged)
		case Release:
			w.retry(r, now)
		case Reject:
			w.fail(r, Rejected)
		case Renew:
			r.deadline = deadline
		case GiveBack: // to the state that is stored
			r.State, r.Deliveries, r.member, r.deadline = Available, r.Deliveries-1, "", 0
		}
	}
}

// ReleaseAll releases the records that a member holds, without a backoff: most of
// them were only fetched ahead.
func (w *Window) ReleaseAll(member string) {
	for i := range w.runs {
		if r := &w.runs[i]; r.heldBy(member) {
			w.release(r)
		}
	}
	w.settle(w.start)
}

// Expire ends the locks and backoffs that are due. It returns the number of records
// whose lock has expired.
func (w *Window) Expire(now time.Duration) (expired int64) {
	for i := range w.runs {
		switch r := &w.runs[i]; {
		case r.deadline > now:
		case r.State == Acquired:
			expired += r.Len()
			w.retry(r, now)
		default:
			r.deadline = 0
		}
	}
	w.settle(w.start)
	return expired
}

// NextDeadline returns the earliest end of a lock or backoff, 0 if there is none.
func (w *Window) NextDeadline() (next time.Duration) {
	for i := range w.runs {
		if d := w.runs[i].deadline; d != 0 && (next == 0 || d < next) {
			next = d
		}
	}
	return next
}

// retry is release with a backoff.
func (w *Window) retry(r *run, now time.Duration) {
	w.release(r)
	if r.State == Available && w.Rules.Backoff > 0 {
		r.deadline = now + w.backoff(r.Deliveries)
	}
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
	if cause == Exhausted {
		w.dropped = Dropped{w.dropped.Records + r.Len(), r.Last}
	}
	w.move(r, Archived)
}

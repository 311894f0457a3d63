package inflight

import (
	"slices"
	"testing"
	"time"
)

// settleAll acquires from one huge record batch until nothing is left, and acknowledges by offset.
// It returns the number of deliveries and the stored batches.
func settleAll(t *testing.T, w *Window, end int64, kind func(offset int64) int8) (deliveries int64, stored []Batch) {
	for {
		a := Acquisition{Member: "m", Deadline: time.Hour, MaxRecords: 500, Exact: true}
		if !w.Acquire(&a, 0, end-1) {
			return deliveries, stored
		}
		var acks []Ack
		for _, r := range a.Ranges {
			acks = append(acks, Ack{First: r.First, Last: r.Last})
			for o := r.First; o <= r.Last; o++ {
				acks[len(acks)-1].Types = append(acks[len(acks)-1].Types, kind(o))
			}
		}
		if err := w.Acknowledge("m", acks, 0, time.Hour); err != nil {
			t.Fatal(err)
		}
		start, _, update := w.Changes()
		deliveries, stored = deliveries+a.Records, Merge(stored, update, start)
	}
}

func backoffRules() Rules {
	return Rules{DeliveryLimit: 5, MaxLocks: 2000, Backoff: time.Second, MaxBackoff: time.Minute}
}

// However the records behind a waiting one end, they are one run and one stored batch.
func TestRecordsPassOneThatWaits(t *testing.T) {
	const end = 100_000
	w := New(backoffRules(), 0, nil)
	deliveries, stored := settleAll(t, w, end, func(o int64) int8 {
		if o == 0 {
			return Release
		}
		return []int8{Accept, Reject, Gap}[o%3]
	})
	if want := []Batch{{0, 0, Available, 1}, {1, end - 1, Archived, 1}}; deliveries != end || len(w.runs) != 2 || !slices.Equal(stored, want) {
		t.Errorf("%d deliveries, %d runs, %d stored batches", deliveries, len(w.runs), len(stored))
	}
}

// If half of all records fail, the window fills. When they are due together, MaxLocks still holds.
func TestWaitingRecordsAreBounded(t *testing.T) {
	w := New(backoffRules(), 0, nil)
	_, stored := settleAll(t, w, 1<<40, func(o int64) int8 { return []int8{Release, Accept}[o%2] })
	if w.Waiting() != maxUnfinished || len(w.runs) > 2*maxUnfinished || len(stored) > 2*maxUnfinished {
		t.Errorf("%d records wait in %d runs and %d stored batches", w.Waiting(), len(w.runs), len(stored))
	}
	w.Rules.MaxLocks = 100
	w.Expire(time.Second)
	a := Acquisition{Member: "m", Deadline: time.Hour, MaxRecords: 1 << 30}
	w.Acquire(&a, 0, 1<<40)
	if a.Records != 100 {
		t.Errorf("%d records are locked", a.Records)
	}
}

func TestBackoffDoubles(t *testing.T) {
	const longest = 15 * time.Minute
	for first, want := range map[time.Duration][]time.Duration{
		time.Millisecond: {time.Millisecond, 2 * time.Millisecond, 4 * time.Millisecond, longest},
		longest:          {longest, longest, longest, longest},
	} {
		w := New(Rules{Backoff: first, MaxBackoff: longest}, 0, nil)
		if got := []time.Duration{w.backoff(1), w.backoff(2), w.backoff(3), w.backoff(25)}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// Neither a fetch nor the writer of dead letters reads all that has passed a record.
func TestFarRecordsAreReadApart(t *testing.T) {
	w := New(backoffRules(), 0, []Batch{{0, 0, Archiving, 1}, {1, 1, Available, 1}, {2, 99_999, Archived, 1}, {100_000, 100_000, Archiving, 1}})
	a := Acquisition{Member: "m", Deadline: time.Hour, MaxRecords: 500}
	w.Acquire(&a, 0, 9)
	if a.Records != 1 || !a.Done || len(w.NextDeadLetters(10)) != 1 {
		t.Errorf("%+v, letters %v", a, w.NextDeadLetters(10))
	}
}

// Outdated records whose dead letters cannot be written do not fill the memory.
func TestOutdatedRecordsAreBounded(t *testing.T) {
	for _, backoff := range []time.Duration{0, time.Second} {
		w := New(Rules{DeliveryLimit: 5, MaxLocks: 2000, DeadLetters: true, Backoff: backoff, MaxBackoff: backoff}, 0, nil)
		a := Acquisition{MaxRecords: 1, Exact: true}
		w.Outdate(&a, 0, 1<<30)
		if _, more := w.Next(); more || a.Outdated != 2000 || w.Count(Archiving) != 2000 {
			t.Errorf("backoff %v: %+v, more: %t", backoff, a, more)
		}
	}
}

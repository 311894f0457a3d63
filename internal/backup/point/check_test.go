package point

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// history stores the pages of a binary tree with one extent for each offset.
func history(t *testing.T, store objstore.Store, base, end int64) extent.Ref {
	t.Helper()
	name := extent.Name{Claim: base, Sequence: end}
	if end-base == 1 {
		return extent.Ref{Name: name, Base: base, End: end, Extents: 1}
	}
	middle := (base + end) / 2
	page, data := extent.NewPage([]extent.Ref{history(t, store, base, middle), history(t, store, middle, end)})
	page.Name = name
	if err := store.Put(t.Context(), extent.Objects{}.Path(name), bytes.NewReader(data), int64(len(data))); err != nil {
		t.Fatal(err)
	}
	return page
}

func pointOf(refs ...extent.Ref) *Point {
	return OfHeads(Name{}, nil, []extent.Head{{End: refs[len(refs)-1].End, Refs: refs}})
}

// roundTrips answers all waiting calls at once, until work returns. most is their largest number.
func roundTrips(work func(call func())) (trips, most int) {
	var waiting atomic.Int64
	answers := make(chan struct{})
	go work(func() {
		waiting.Add(1)
		<-answers
	})
	for synctest.Wait(); waiting.Load() > 0; synctest.Wait() {
		n := int(waiting.Swap(0))
		trips, most = trips+1, max(most, n)
		for range n {
			answers <- struct{}{}
		}
	}
	return trips, most
}

func TestCheckReadsThePagesOfOnePartitionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages = 776
		mem := objstore.NewMem()
		p := pointOf(history(t, mem, 0, pages+1))
		check := func(onGet, onProbe func()) {
			c := Checker{
				Root:  objstore.NewFaulty(mem, func(context.Context, objstore.Call) objstore.Fault { onGet(); return objstore.Fault{} }),
				Probe: func(context.Context, string, int64, func(context.Context) error) error { onProbe(); return nil },
				Fault: func(err error) { t.Error(err) },
			}
			if broken, err := c.Point(t.Context(), p); len(broken) > 0 || err != nil {
				t.Errorf("broken %v, error %v", broken, err)
			}
		}
		if trips, most := roundTrips(func(call func()) { check(call, func() {}) }); trips > pages/8 || most > checkers+pageReaders {
			t.Errorf("%d pages take %d round trips, with up to %d requests at once", pages, trips, most)
		}
		if _, most := roundTrips(func(call func()) { check(func() {}, call) }); most > checkers {
			t.Errorf("%d probes run at once", most)
		}
	})
}

func TestCheckFindsEachFaultBelowPages(t *testing.T) {
	const extents = 16
	mem := objstore.NewMem()
	refs := []extent.Ref{history(t, mem, 0, extents)}
	for name, p := range map[string]*Point{
		"whole page":  pointOf(refs...),
		"page in two": pointOf(extent.Between(refs, 0, 5)[0], extent.Between(refs, 5, extents)[0]),
	} {
		for offset := range int64(extents) {
			bad := extent.Objects{}.Path(history(t, mem, offset, offset+1).Name)
			for _, fault := range []error{&extent.DamageError{Object: bad, Err: objstore.ErrNotFound}, errors.New("denied")} {
				c := Checker{Root: mem, Fault: func(error) {}}
				c.Probe = func(ctx context.Context, object string, _ int64, _ func(context.Context) error) error {
					if object == bad {
						return fault
					}
					return ctx.Err()
				}
				for range 2 { // the second uses the remembered verdicts
					broken, err := c.Point(t.Context(), p)
					if lost := extent.IsDamage(fault); lost && (err != nil || len(broken) != 1) || !lost && !errors.Is(err, fault) {
						t.Fatalf("%s, %v at %d: broken %v, error %v", name, fault, offset, broken, err)
					}
				}
			}
		}
	}
}

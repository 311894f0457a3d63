package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/objstore"
	"ottla/internal/sim/plan"
)

// bucket is the object store, which is outside all nodes, and what the checks know of it.
type bucket struct {
	mem    *objstore.Mem
	faults []*bucketFault
	// hangsTo is when the last hanging call has met its deadline, lateTo when the last effect arrives.
	hangsTo, lateTo time.Time
	// lost has the time at which each object was lost.
	lost map[string]time.Time
	catalog
	points
}

func newBucket(mem *objstore.Mem) *bucket {
	return &bucket{mem: mem, lost: map[string]time.Time{}, catalog: newCatalog(), points: newPoints()}
}

// bucketFault is a fault that has begun.
type bucketFault struct {
	plan.Fault
	machine *machine      // nil for all
	before  *objstore.Mem // the bucket at its beginning
}

func (m *machine) disturbBucket(f plan.Fault) func() {
	b := m.bucket
	if b == nil {
		return nil
	}
	active := &bucketFault{f, m, b.mem.Clone()}
	if f.Seed%3 == 0 {
		active.machine = nil
		m.logf("the next fault concerns all nodes")
	}
	b.faults = append(b.faults, active)
	return func() { b.faults = slices.DeleteFunc(b.faults, func(f *bucketFault) bool { return f == active }) }
}

// store returns the bucket as a process of the machine sees it.
func (m *machine) store() objstore.Store {
	if m.bucket == nil {
		return nil
	}
	return without{Store: objstore.NewFaulty(m.bucket.mem, m.call), bucket: m.bucket}
}

// call decides what happens to a call. A change happens outside the node, so also after its death.
func (m *machine) call(_ context.Context, c objstore.Call) objstore.Fault {
	m.trace(c.Key)
	m.result.Coverage["bucket:"+string(c.Op)]++
	m.noteRead(c)
	b, o := m.bucket, outcome{Fault: objstore.Fault{Delay: m.around(m.plan.Bucket.Latency)}}
	for _, f := range b.faults {
		if o.Err == nil && (f.machine == nil || f.machine == m) {
			m.disturbCall(f, c, &o)
		}
	}
	if o.Err == nil {
		o.effectAfter = o.Delay / 2
	}
	if m.Verbose {
		m.logf("%s calls %v: error %v after %v, effect after %v", m.name, c, o.Err, o.Delay, o.effectAfter)
	}
	if o.effectAfter > 0 {
		o.Effect = func(apply func()) {
			go func() {
				m.Enter(0)
				time.Sleep(o.effectAfter)
				if b == m.bucket {
					apply()
					m.changed(c)
				}
			}()
		}
	}
	return o.Fault
}

// outcome is a fault of a call, and the time until its effect; 0 for none.
type outcome struct {
	objstore.Fault
	effectAfter time.Duration
}

// maxLateness is the time after which a failed call takes no effect any more.
const maxLateness = 20 * time.Second

func (m *machine) disturbCall(f *bucketFault, c objstore.Call, o *outcome) {
	ops := []objstore.Op{objstore.OpPut, objstore.OpGet, objstore.OpList, objstore.OpDelete}
	failed, changes, half := errors.New(string(f.Kind)), c.Op == objstore.OpPut || c.Op == objstore.OpDelete, m.rand.IntN(2) == 0
	switch kind := f.Kind; {
	case kind == plan.BucketDown, kind == plan.BucketBusy && half, kind == plan.BucketDenied && c.Op == ops[f.Seed%4]:
		o.Err = failed
	case kind == plan.BucketSlow:
		o.Delay += m.upTo(2 * time.Second)
	case kind == plan.BucketHang && m.rand.IntN(10) == 0:
		o.Err, o.Delay, m.bucket.hangsTo = failed, 24*time.Hour, time.Now().Add(objstore.StallTimeout)
	case kind == plan.BucketLostAck && changes && half:
		o.Err, o.effectAfter = failed, o.Delay/2
	case kind == plan.BucketLate && changes && half:
		o.Err, o.effectAfter, m.bucket.lateTo = failed, m.upTo(maxLateness), time.Now().Add(maxLateness)
	case kind == plan.BucketGarbled && half:
		o.Body = m.garble
	case kind == plan.BucketStale:
		o.Listed = f.before
	}
}

func (w *world) garble(body []byte) ([]byte, error) {
	at := w.rand.IntN(len(body) + 1)
	switch kind := w.rand.IntN(3); {
	case kind == 0 || at == len(body):
		return body[:at], errors.New("the body broke off")
	case kind == 1:
		return body[:at], nil
	}
	body[at] ^= 1 << w.rand.IntN(8)
	return body, nil
}

package broker

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/config"
	"ottla/internal/objstore"
)

var backupEachSecond = []string{"ottla.backup.enable=true", "ottla.backup.interval.ms=1000"}

// untiered overrides what tierRig.create sets.
var untiered = []string{"remote.storage.enable", "false"}

func withBackup(t *testing.T, brokers int32, test func(t *testing.T, r *tierRig), set ...string) {
	t.Helper()
	withTiering(t, brokers, test, slices.Concat(backupEachSecond, set)...)
}

// root returns the objects of the only cluster in the bucket, without faults.
func (r *tierRig) root() objstore.Store {
	r.Helper()
	roots, err := point.Roots(r.Context(), r.mem)
	if err != nil || len(roots) != 1 {
		r.Fatalf("roots %v, %v", roots, err)
	}
	return objstore.Prefixed(r.mem, roots[0])
}

func (r *tierRig) points() []point.Name {
	r.Helper()
	names, err := point.List(r.Context(), r.root())
	r.world(1).must(err)
	return names
}

// awaitPoint returns a point that has all that was committed before the call.
func (r *tierRig) awaitPoint() point.Name {
	r.Helper()
	since := time.Now()
	r.await("a restore point", func() bool {
		status := r.nodes[r.running()[0]].backup.Status()
		return status.Known && status.Age < time.Since(since)
	})
	names := r.points()
	return names[len(names)-1]
}

// wantIntact checks all points (O2).
func (r *tierRig) wantIntact() {
	r.Helper()
	if v := r.verify(); len(v.Problems) > 0 || v.Restorable != v.Points || v.Points == 0 {
		r.Fatalf("verified: %+v", v)
	}
}

func (r *tierRig) verify() *restore.Verified {
	r.Helper()
	v, err := restore.Verify(r.Context(), r.root(), new(atomic.Int64))
	r.world(1).must(err)
	return v
}

// restoration is a new cluster with a bucket of its own, before its start.
type restoration struct {
	*tierRig
	source objstore.Store
	plan   restore.Plan
}

// plan prepares one node, or brokers with the controller 9.
func (r *tierRig) plan(name point.Name, brokers int32, set ...string) *restoration {
	r.Helper()
	n := &restoration{tierRig: newTierRig(r.T, objstore.NewMem(), brokers, set...), source: r.root()}
	n.sent = slices.Clone(r.sent)
	ids := slices.Sorted(maps.Keys(n.worlds))
	var seed [16]byte
	binary.BigEndian.PutUint64(seed[:], nextSeed(r))
	var err error
	n.plan, err = restore.NewPlan(n.configOf(slices.Max(ids)), name, ids[:brokers], seed)
	r.world(1).must(err)
	return n
}

func (n *restoration) configOf(id int32) *config.Broker {
	return load(n, slices.Concat(n.set, []string{fmt.Sprint("node.id=", id)}, n.own[id])...)
}

func (n *restoration) restore(id int32) error {
	w := n.world(id)
	_, err := restore.Node(n.Context(), restore.Options{
		Plan: n.plan, Source: n.source, Target: n.bucket, Config: n.configOf(id), FS: w.faults, Now: time.Now, Log: slog.New(w.log),
	})
	return err
}

// run restores and starts all nodes.
func (n *restoration) run() *tierRig {
	n.Helper()
	ids := slices.Sorted(maps.Keys(n.worlds))
	for _, id := range ids {
		n.world(id).must(n.restore(id))
	}
	n.start(ids...)
	return n.tierRig
}

// rebuild destroys the cluster after its next point, and returns the restored one.
func (r *tierRig) rebuild(brokers int32, set ...string) *tierRig {
	r.Helper()
	name := r.awaitPoint()
	r.powerOff(r.running()...)
	return r.plan(name, brokers, set...).run()
}

// leaderOf connects to the leader of partition 0.
func (r *tierRig) leaderOf(topic string) *client {
	r.Helper()
	id := r.running()[0]
	r.await("a leader of "+topic, func() bool {
		if t := r.image().TopicByName(topic); t != nil {
			id = t.Partition(0).Leader
		}
		return r.nodes[id] != nil
	})
	return r.to(id)
}

// faultOn gives a fault to the uploads whose key has a part, and counts them.
func (r *tierRig) faultOn(part string, fault objstore.Fault) *atomic.Int64 {
	count := new(atomic.Int64)
	r.bucket.SetHook(func(_ context.Context, call objstore.Call) objstore.Fault {
		if call.Op != objstore.OpPut || !strings.Contains(call.Key, part) {
			return objstore.Fault{}
		}
		count.Add(1)
		return fault
	})
	return count
}

func (r *tierRig) requests() int {
	return r.bucket.Count(objstore.OpPut) + r.bucket.Count(objstore.OpGet) + r.bucket.Count(objstore.OpList) + r.bucket.Count(objstore.OpDelete)
}

func wantErrorWith(t testing.TB, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Fatalf("got %v, want an error with %q", err, part)
	}
}

// elapse advances the clock of the bubble, and lets the nodes do all that was due.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

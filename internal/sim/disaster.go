package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/objstore"
	"ottla/internal/testkit/history"
	"ottla/internal/testkit/workload"
	"ottla/internal/vfs"
)

// copyBucket sends the bucket as it is at the time of the plan's disaster. It returns nil without one.
func (w *world) copyBucket() <-chan *objstore.Mem {
	if w.bucket == nil || w.plan.Bucket.Disaster == nil {
		return nil
	}
	copied := make(chan *objstore.Mem, 1)
	time.AfterFunc(w.plan.Bucket.Disaster.At, func() { copied <- w.bucket.mem.Clone() })
	return copied
}

// survive replaces the cluster by one that is restored from a copy of the bucket (O5). The clients
// go on, and all checks apply to the old records up to the point together with the new ones.
func (w *world) survive(copied *objstore.Mem) {
	ctx, source := context.Background(), objstore.Prefixed(copied, w.bucket.root)
	names, _ := point.List(ctx, source) // it has no faults
	if len(names) == 0 {
		return
	}
	name := names[min(w.rand.IntN(2*len(names)), len(names)-1)]
	p, err := point.Read(ctx, source, names, name)
	w.check("O2", err == nil, "point %v: %v", name, err)
	if err != nil || len(p.Change.Stale) > 0 {
		return
	}
	w.logf("DISASTER: point %v is restored onto %v", name, w.plan.Bucket.Disaster.Roles)
	for _, m := range w.machines {
		m.kill()
		m.keepDown()
	}
	w.bucket = newBucket(copied)
	w.rewind(p)
	w.addMachines()
	agreed := restore.Plan{Point: name, First: 1, Brokers: w.brokers}
	binary.BigEndian.PutUint64(agreed.Seed[:], w.rand.Uint64())
	for _, i := range w.rand.Perm(len(w.machines)) {
		w.machines[i].restoreFrom(agreed, source)
		w.machines[i].start()
	}
	go w.watchPoints(w.bucket)
	w.load.Resume(w.clientOptions())
	w.converge("after the restore", w.load.AwaitProgress)
	w.converge("at the final read after the restore", w.load.Finish)
	w.converge("at rest after the restore", w.awaitRest)
	w.reach("cluster-restored")
}

// rewind forgets the cluster, and all records after a point.
func (w *world) rewind(p *point.Point) {
	w.machines, w.brokers, w.metadata, w.rebuilt = nil, nil, newMetadataChecker(w), true
	w.plan.Roles, w.plan.Lossy = w.plan.Bucket.Disaster.Roles, 0
	ends, former := map[history.Partition]int64{}, w.logs
	w.logs = map[partitionID]*committedLog{}
	for id, old := range former {
		part, ok := p.Partitions[keyOf(id)]
		if !ok || id.Topic == workload.UncleanTopic {
			continue
		}
		log := w.committedLog(id)
		log.end, log.batches, log.writes, log.markers = part.End, old.batches, old.writes, old.markers
		maps.DeleteFunc(log.batches, func(offset int64, _ batchID) bool { return offset >= log.end })
		maps.DeleteFunc(log.writes, func(offset int64, _ write) bool { return offset >= log.end })
		maps.DeleteFunc(log.markers, func(offset int64, _ marker) bool { return offset >= log.end })
		ends[history.Partition{Topic: id.Topic, ID: id.Partition}] = log.end
	}
	w.load.Rewind(ends)
}

// restoreFrom fills the empty disk. The power may fail during an attempt, and after the last.
func (m *machine) restoreFrom(agreed restore.Plan, source objstore.Store) {
	cfg, _ := m.config() // a start reports the error
	for finished := false; !finished; {
		m.processes++
		process, done, patience := m.processes, make(chan error, 1), time.Hour
		if m.rand.IntN(3) == 0 {
			patience = m.upTo(40 * m.plan.SyncLatency)
		}
		go func() {
			m.Enter(process)
			_, err := restore.Node(context.Background(), restore.Options{
				Plan: agreed, Source: source, Target: m.store(), Config: cfg, FS: m.mount(), Now: time.Now, Log: m.logger(),
			})
			done <- err
		}()
		select {
		case err := <-done:
			m.check("O5", err == nil || errors.Is(err, restore.ErrComplete), "the restore of %s: %v", m.name, err)
			finished = true
		case <-time.After(patience):
			m.logf("%s loses its power during the restore", m.name)
			m.reach("restore-resumed")
		}
		m.Freeze(process, true)
		m.disk.mem = m.disk.mem.CrashClone(vfs.CrashOptions{Seed: m.rand.Uint64(), KeepProbability: float64(m.rand.IntN(3)) / 2})
	}
}

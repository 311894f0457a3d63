package sim

import (
	"context"
	"slices"
	"time"

	"ottla/internal/sim/plan"
	"ottla/internal/storage"
	"ottla/internal/testkit/workload"
)

// This file has the faults and the checks for records that a majority has committed.

func (m *machine) lastingBlackout(f plan.Fault) func() {
	release := m.keepDown()
	m.blackout(f)()
	return release
}

func (m *machine) twoReplicas(plan.Fault) func() {
	t := m.metadata.newest.TopicByName(workload.Topic)
	if t == nil || len(t.Partition(0).Replicas) != 3 {
		return nil
	}
	assign := func(replicas []int32) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		m.load.Assign(ctx, replicas)
	}
	replicas := t.Partition(0).Replicas
	go assign(slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return id == m.id }))
	return func() { assign(replicas) }
}

// unflushed are committed offsets that a replica had not flushed when it was inspected in a partition epoch.
type unflushed struct {
	partitionEpoch int32
	from, to       int64
}

// checkMajority checks that the disks of the ISR, or of the last ISR, have enough copies of each committed record
// (R21). Replicas are inspected at different times. But a flushed offset only grows, so all replicas that have lacked
// a committed record lacked it together when the first of them was inspected.
func (m *machine) checkMajority(r placed, log *storage.Log, flushed int64) {
	t := m.metadata.newest.TopicByID(r.committed.id.TopicID)
	if t == nil || !m.plan.Durable() || m.damaged || m.restored {
		return
	}
	p := described{t, t.Partition(r.committed.id.Partition)}
	members, mayLack := p.ISR, len(p.ISR)-p.Majority()
	if p.Quorum > 0 {
		members, mayLack = p.LastISR, int(p.Quorum)-1
	}
	if !p.MayHaveUnflushed() || !slices.Contains(members, m.id) {
		return
	}
	m.checkLastEpoch(r, p, log)
	all := r.committed.unflushed
	all[m.id] = unflushed{p.PartitionEpoch, flushed, r.committed.end}
	for _, id := range members {
		offset, lacking := all[id].from, 0
		for _, other := range members {
			if u := all[other]; u.partitionEpoch == p.PartitionEpoch && u.from <= offset && offset < u.to {
				lacking++
			}
		}
		m.check("R21", lacking <= mayLack, "%d replicas have not flushed the committed offset %d: %v", lacking, offset, p)
	}
}

// checkLastEpoch checks that a member of the last ISR cannot win an election by its epoch, and lack a committed record (R22).
func (m *machine) checkLastEpoch(r placed, p described, log *storage.Log) {
	last := r.committed.end - 1
	committed, known := r.committed.batches[last]
	if own := log.EpochAt(r.end - 1); known && own > committed.epoch && log.StartOffset() <= last {
		m.check("R22", r.end > last && log.EpochAt(last) == committed.epoch, "%v ends in epoch %d, and lacks the committed offset %d of epoch %d: %v",
			r, own, last, committed.epoch, p)
	}
}

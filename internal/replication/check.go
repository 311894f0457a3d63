package replication

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/replica"
	"ottla/internal/xsync"
)

const (
	// checkInterval is the time between two calls of Partition.Check. A proposal
	// without a result is sent again after it.
	checkInterval = 500 * time.Millisecond
	// stallLimit is how long a write or a flush may take before the broker gives
	// up its leaderships. Time in which the disk gets other work done does not count.
	stallLimit = 10 * time.Second
)

// check looks for lagging followers, open proposals and a stalled disk. It waits
// for no disk.
func (s *Service) check(m *replica.Manager) {
	var silent silence
	for xsync.Sleep(s.ctx, checkInterval) {
		active := m.TakeActive()
		var waits Waits
		silent, waits = silent.observe(active, s.o.Elapsed(), s.fetchGrace())
		s.waits.Store(&waits)
		stalled := s.checkEach(active)
		switch was := s.stalled.Swap(stalled); {
		case stalled != nil && was == nil:
			s.o.Log.Error("a disk does not respond; if other replicas can go on, the broker asks to be fenced until it does", "log", stalled.Log().Path(), "for", stallLimit)
		case stalled == nil && was != nil:
			s.o.Log.Info("the disk responds again")
		}
	}
}

// checkEach returns a partition whose disk has stalled, if there is one; if possible a replicated one.
func (s *Service) checkEach(partitions []*replica.Partition) (stalled *replica.Partition) {
	now, lagMax := s.o.Elapsed(), s.o.Config().Replication.LagTimeMax
	var shrunk []*replica.Partition
	followers := map[int32]bool{}
	for _, p := range partitions {
		if p.Proposal() != nil {
			s.Proposed(p)
		}
		stuck, removed := p.Check(now, lagMax)
		if stuck >= stallLimit && (stalled == nil || p.Replicated()) {
			stalled = p
		}
		if removed != nil {
			shrunk = append(shrunk, p)
		}
		for _, id := range removed {
			followers[id] = true
		}
	}
	if shrunk != nil {
		first := shrunk[0].TopicPartition()
		s.o.Log.Warn("removing followers from the ISR: they lag by more than replica.lag.time.max.ms, or hold up a change of the leader",
			"topic", first.Topic, "partition", first.Partition, "other partitions", len(shrunk)-1, "followers", slices.Sorted(maps.Keys(followers)))
	}
	return stalled
}

// Stalled tells whether a write or a flush of a replicated partition has made no
// progress for ten seconds. The broker should then ask to be fenced, so that the
// other replicas go on without it.
func (s *Service) Stalled() bool {
	p := s.stalled.Load()
	return p != nil && p.Replicated()
}

// StalledLog returns the folder of such a partition, also of one without other replicas, or "".
func (s *Service) StalledLog() string {
	if p := s.stalled.Load(); p != nil {
		return p.Log().Path()
	}
	return ""
}

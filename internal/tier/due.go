package tier

import (
	"maps"
	"math"
	"slices"

	"ottla/internal/overdue"
)

// Due returns the work in the bucket that is due for the tiered partitions that this node leads.
func (s *Service) Due() (tasks []overdue.Task) {
	s.mu.Lock()
	leaders := slices.Collect(maps.Values(s.leaders))
	s.mu.Unlock()
	for _, l := range leaders {
		if l.ctx.Err() == nil && l.log().Config().Remote.Enable {
			tasks = append(tasks, l.dueTasks()...)
		}
	}
	return tasks
}

func (l *leader) dueTasks() (tasks []overdue.Task) {
	add := func(work overdue.Work, at, goal int64) {
		if at < goal {
			key := overdue.Key{Work: work, Topic: l.topic(), Partition: keyOf(l.partition).Partition}
			tasks = append(tasks, overdue.Task{Key: key, At: at, Goal: goal, Reason: l.obstacle()})
		}
	}
	log, h := l.log(), l.head.Load()
	uploaded := log.StartOffset()
	if h != nil {
		uploaded = max(uploaded, h.End)
		expiring := l.retention(h)
		add(overdue.Retention, h.Start, expiring.wholeRefsEnd(h))
		add(overdue.Compaction, h.Cleaned, l.compactionGoal(h))
	}
	if !log.Config().Remote.CopyDisable {
		add(overdue.Upload, uploaded, log.SegmentBase(log.Floor()))
	}
	return tasks
}

func (l *leader) obstacle() string {
	if err := l.failure.Load(); err != nil {
		return (*err).Error()
	}
	if stable := l.partition.LastStableOffset(); stable < min(l.log().SegmentBase(math.MaxInt64), l.partition.HighWatermark()) {
		return "a transaction is open (see 'ottla txn hanging')"
	}
	return ""
}

package storage

import (
	"slices"
	"sync"
)

// A subset lists those logs of a dir that a frequent task must look at, so that idle logs cost the task
// nothing.
//
// A log joins all subsets once it is in the Manager and has files. Listing a subset removes the logs
// that do not belong to it. So each change after which a log may belong to a subset again must call
// Log.join.
type subset uint8

const (
	// changedLogs are flushed beyond their recovery point on disk, or have another high
	// watermark than on disk.
	changedLogs subset = iota
	// damagedLogs have known damage.
	damagedLogs
	// transactionalLogs have an open transaction.
	transactionalLogs
	numSubsets
)

// members are the logs of a subset.
type members struct {
	joined []*Log // since the last listing; guarded by dir.mu

	mu   sync.Mutex // guards logs
	logs []*Log     // sorted
}

// belongs tells whether the log must stay in a subset. The caller holds mu.
func (l *Log) belongs(s subset) bool {
	switch s {
	case damagedLogs:
		_, known := l.firstDamage()
		return known || len(l.damage) > 0
	case transactionalLogs:
		return len(l.producers.Open) > 0
	}
	d := l.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	hw, listed := d.highWatermarks[l.key()]
	return l.flushState.flushed > d.points[l.key()] || !listed || l.hw != hw
}

// joinAll adds a log that has got files to all subsets. The caller holds mu.
func (l *Log) joinAll() {
	for s := range numSubsets {
		l.left[s] = true
		l.join(s)
	}
}

// join adds the log to a subset again, if a listing has removed it. Before joinAll it does nothing. The
// caller holds mu or owns the log.
func (l *Log) join(s subset) {
	if !l.left[s] {
		return
	}
	l.left[s] = false
	l.dir.mu.Lock()
	defer l.dir.mu.Unlock()
	set := &l.dir.subsets[s]
	set.joined = append(set.joined, l)
}

// subset removes the logs that no longer belong to a subset, and returns the others, sorted. The caller
// must not change the list.
func (d *dir) subset(s subset) []*Log {
	set := &d.subsets[s]
	set.mu.Lock()
	defer set.mu.Unlock()
	d.mu.Lock()
	joined := set.joined
	set.joined = nil
	d.mu.Unlock()
	var logs []*Log
	for _, l := range slices.Concat(set.logs, joined) {
		if d.manager.has(l) && l.stays(s) {
			logs = append(logs, l)
		}
	}
	if len(joined) > 0 {
		sortLogs(logs)
	}
	set.logs = logs
	return logs
}

func (l *Log) stays(s subset) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.left[s] = !l.belongs(s)
	return !l.left[s]
}

func (m *Manager) subset(s subset) (logs []*Log) {
	for _, d := range m.dirs {
		logs = append(logs, d.subset(s)...)
	}
	return logs
}

// WithDamage lists the logs that have known damage.
func (m *Manager) WithDamage() []*Log { return m.subset(damagedLogs) }

// WithOpenTransactions lists the logs that have an open transaction.
func (m *Manager) WithOpenTransactions() []*Log { return m.subset(transactionalLogs) }

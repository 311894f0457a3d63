package storage

import (
	"fmt"
	"math"
	"slices"

	"ottla/internal/overdue"
)

// This file tells what the configs ask of the logs by now. It ignores what holds retention and compaction
// up, such as an open transaction, and names that as the reason. It leaves out deliberate pauses.

// Due returns the work on the disks that is due. It may read an index of a segment, once.
func (m *Manager) Due() (tasks []overdue.Task) {
	for _, d := range m.dirs {
		if d.failed() == nil {
			tasks = append(tasks, d.failedRemovals()...)
		}
	}
	nowMs, configsKnown := m.env.expiry()
	if !configsKnown {
		return tasks
	}
	for _, l := range m.list(nil) {
		for _, t := range [...]overdue.Task{l.dueRemoval(nowMs), l.dueCompaction(nowMs)} {
			if t.At < t.Goal && l.isUsable() {
				t.Topic, t.Partition, t.Reason = l.tp.Topic, l.tp.Partition, l.obstacle(&t)
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}

func (l *Log) isUsable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.usable() == nil
}

// dueRemoval compares the first segment with the first that should be on the disk.
func (l *Log) dueRemoval(nowMs int64) overdue.Task {
	c, work, goal := l.config.Load(), overdue.Retention, l.LocalStartOffset()
	if c.Delete && !l.HasEvicted() {
		tooOld := func(s *segment) (bool, error) { return l.tooOld(s, c.RetentionMs, nowMs) }
		goal = max(goal, min(l.pastRetention(c.RetentionBytes, tooOld), l.RetentionLimit()))
	}
	if c.Remote.Enable && !c.Remote.CopyDisable {
		if local := min(l.pastLocalRetention(c), l.Floor()); local > goal {
			work, goal = overdue.Eviction, local
		}
	}
	t := overdue.Task{Key: overdue.Key{Work: work}, At: l.SegmentBase(0), Goal: l.SegmentBase(goal)}
	if goal == math.MaxInt64 { // the active segment must go too
		t.Goal = l.EndOffset()
	}
	return t
}

// dueCompaction plans a pass that nothing but the configs and a mirror limits.
func (l *Log) dueCompaction(nowMs int64) overdue.Task {
	l.mu.Lock()
	c, segments, t := l.config.Load(), l.segments, l.beginPlan()
	compacts := l.configured && l.compactsLocally() && !c.CompactionPaused
	if active := l.active(); compacts && active.size > 0 && nowMs-active.arrivedMs() > c.MaxCompactionLagMs {
		segments = append(slices.Clip(segments), &segment{base: l.end}) // as after the roll that is due
	}
	l.mu.Unlock()
	if !compacts {
		return overdue.Task{}
	}
	if due, _ := t.plan(c, segments, min(segments[len(segments)-1].base, l.Floor()), nowMs); !due { // the cleaner reports the error
		return overdue.Task{}
	}
	return overdue.Task{Key: overdue.Key{Work: overdue.Compaction}, At: t.dirty, Goal: t.end}
}

// obstacle says why a task is not done, if the log knows that.
func (l *Log) obstacle(t *overdue.Task) string {
	compacts, threads := t.Work == overdue.Compaction, l.dir.manager.cleaner.threadCount()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch open := l.producers.FirstUnstable(); {
	case compacts && threads == 0:
		return "log.cleaner.enable is off, or log.cleaner.threads is 0"
	case compacts && l.uncleanable != nil:
		return "a pass has failed: " + l.uncleanable.Error()
	case t.Work != overdue.Retention && open < min(t.Goal, l.hw):
		return fmt.Sprintf("a transaction is open at offset %d (see 'ottla txn hanging')", open)
	case l.hw < t.Goal:
		return fmt.Sprintf("the high watermark is at offset %d (see the replicas of the partition)", l.hw)
	case len(l.damage) > 0:
		return fmt.Sprintf("the log is damaged at offset %d", l.damage[0].From)
	case l.dir.reserve.gone.Load():
		return "the disk is full"
	case compacts && l.cleaning:
		return "its pass is still running (see log.cleaner.io.max.bytes.per.second)"
	case compacts && (l.copying.Load() || l.reach.limit(t.Goal) < t.Goal):
		return "the log is being copied"
	case t.Work == overdue.Eviction:
		return "the records are probably not in the bucket yet (see the uploads of the partition's leader)"
	}
	return ""
}

// Package overdue notices upkeep that does not get done, such as retention or compaction.
//
// It judges by the outcome. The owner of a partition's work only says how far the work has got, and how
// far it should be by now. So a Monitor also sees work that is stuck for a cause that nobody has foreseen.
//
// Start reading at Task, then Monitor.
package overdue

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/health"
	"ottla/internal/words"
)

// Work is a kind of upkeep. It is a label of a metric, so it never changes.
type Work string

// The kinds of upkeep.
const (
	Retention  Work = "retention"
	Compaction Work = "compaction"
	Upload     Work = "upload"
	Eviction   Work = "eviction"
	Trim       Work = "trim"
)

// Key names the work of one partition.
type Key struct {
	Work      Work
	Topic     string
	Partition int32
}

// Task is work that is due now. Work that pauses on purpose is not due.
type Task struct {
	Key
	// The work has reached the offset At, and should reach Goal.
	At, Goal int64
	// Reason is what holds the work up, or empty if that is not known.
	Reason string
}

// NoOffset is the At of work that no offset measures, such as the removal of a file.
const NoOffset = -1

// Late is a task that has not reached the goal that it had Waited ago.
type Late struct {
	Task
	Waited time.Duration
}

// Monitor remembers since when each task has been due. Any goroutine may call its methods.
type Monitor struct {
	mu  sync.Mutex
	due map[Key]waiting
	// late is the result of the last Observe, longest wait first.
	late []Late
}

// waiting is the oldest goal of a task that the task has not reached.
type waiting struct {
	goal  int64
	since time.Duration
}

// Observe takes all tasks that are due at now, a time of a monotonic clock. A task is late if it has
// been due throughout patience, without reaching its first goal. So progress that is too slow counts too.
func (m *Monitor) Observe(tasks []Task, now, patience time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	due, late := make(map[Key]waiting, len(tasks)), []Late{}
	for _, t := range tasks {
		if _, twice := due[t.Key]; twice {
			continue // several files, or the disk and the bucket, have this work; the first counts
		}
		w, known := m.due[t.Key]
		if !known || t.At >= w.goal {
			w = waiting{t.Goal, now}
		}
		if due[t.Key] = w; now-w.since >= patience {
			late = append(late, Late{t, now - w.since})
		}
	}
	slices.SortFunc(late, func(a, b Late) int {
		return cmp.Or(cmp.Compare(b.Waited, a.Waited), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Work, b.Work))
	})
	m.due, m.late = due, late
}

// Late returns the late tasks of the last Observe, longest wait first. The caller must not change them.
func (m *Monitor) Late() []Late {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.late
}

// maxNamed limits the tasks in the text of the finding.
const maxNamed = 3

// Warnings returns one finding for all late tasks, or none.
func (m *Monitor) Warnings(node int32) []health.Finding {
	late := m.Late()
	if len(late) == 0 {
		return nil
	}
	var topics, works, details []string
	for _, l := range late {
		topics, works = append(topics, l.Topic), append(works, string(l.Work))
		details = append(details, l.String())
	}
	return []health.Finding{{
		Code:    health.WorkOverdue,
		Node:    &node,
		Message: fmt.Sprintf("broker %d has overdue work (%s), so its partitions grow", node, strings.Join(distinct(works), ", ")),
		Topics:  distinct(topics),
		Detail:  strings.Join(words.Lines(details, maxNamed, "and %d more"), "; "),
		Remedy:  "remove the reason. If none is named, read the broker's log and check its disk, and then restart the broker",
	}}
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func (l Late) String() string {
	text := fmt.Sprintf("the %s of %s-%d has been due for %v", l.Work, l.Topic, l.Partition, l.Waited.Round(time.Second))
	if l.At != NoOffset {
		text += fmt.Sprintf(", and is at offset %d instead of %d", l.At, l.Goal)
	}
	if l.Reason != "" {
		text += ", because " + l.Reason
	}
	return text
}

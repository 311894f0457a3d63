package broker

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/internal/metadata"
)

// partitionChanges sums up changes of leaders and ISRs for the log of the active controller.
// Changes share a line until they pause for changesPause, at most for changesSpan.
type partitionChanges struct {
	mu sync.Mutex
	changeCounts
}

type changeCounts struct {
	changes, elected, offline, shrunk, expanded int
	first, last                                 time.Duration
	// The last change.
	topic   string
	was, is *metadata.Partition
}

const (
	changesPause = 2 * time.Second
	changesSpan  = 30 * time.Second
)

func (c *partitionChanges) add(delta *metadata.Delta, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range delta.Topics {
		for was, is := range t.Changed() {
			if was.Leader == is.Leader && slices.Equal(was.ISR, is.ISR) {
				continue
			}
			c.changes++
			if c.changes == 1 {
				c.first = now
			}
			c.topic, c.was, c.is, c.last = t.New.Name, was, is, now
			c.count(was, is)
		}
	}
}

func (c *changeCounts) count(was, is *metadata.Partition) {
	switch is.Leader {
	case was.Leader:
	case metadata.NoLeader:
		c.offline++
	default:
		c.elected++
	}
	if len(is.ISR) < len(was.ISR) {
		c.shrunk++
	} else if len(is.ISR) > len(was.ISR) {
		c.expanded++
	}
}

// take returns the changes whose line is due.
func (c *partitionChanges) take(now time.Duration) (due changeCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now-c.last >= changesPause || now-c.first >= changesSpan {
		due, c.changeCounts = c.changeCounts, changeCounts{}
	}
	return due
}

func (c *partitionChanges) report(log *slog.Logger, now time.Duration) {
	switch due := c.take(now); {
	case due.changes == 1:
		log.Info("the leader or ISR of a partition has changed", "topic", due.topic, "partition", due.is.ID,
			"leader", due.is.Leader, "isr", due.is.ISR, "former_leader", due.was.Leader, "former_isr", due.was.ISR)
	case due.changes > 1:
		log.Info("leaders or ISRs of partitions have changed", "new_leaders", due.elected, "without_leader", due.offline,
			"isr_shrinks", due.shrunk, "isr_expands", due.expanded, "within", (due.last - due.first).Round(time.Millisecond))
	}
}

package broker

import (
	"context"
	"time"

	"ottla/internal/overdue"
	"ottla/internal/xsync"
)

// upkeeper is a service with work that can be overdue.
type upkeeper interface{ Due() []overdue.Task }

// overdueIntervals is the number of intervals of upkeep after which work is overdue: an hour by default.
const overdueIntervals = 12

// watchUpkeep shows the due work to the monitor until ctx ends. It shares no goroutine with that work.
func (n *Node) watchUpkeep(ctx context.Context) {
	for pause := n.upkeepInterval(); n.static.BrokerRole && xsync.Sleep(ctx, pause); {
		tasks := n.storage.Due()
		for _, s := range n.services {
			if u, ok := s.(upkeeper); ok {
				tasks = append(tasks, u.Due()...)
			}
		}
		pause = n.upkeepInterval()
		n.overdue.Observe(tasks, n.clock.Elapsed(), overdueIntervals*pause)
		if len(n.overdue.Late()) > 0 {
			pause = min(pause, 30*time.Second) // so that the finding ends soon after its cause
		}
	}
}

// upkeepInterval is the longest pause of the loops whose work is watched. Short pauses do not make the work itself faster.
func (n *Node) upkeepInterval() time.Duration {
	c := n.config.Load()
	return max(c.Logs.RetentionCheckInterval, c.Logs.CleanerBackoff, c.Logs.RecoveryCheckpointInterval, c.Remote.TaskInterval, 5*time.Second)
}

package controller

import (
	"context"
	"errors"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// maxTimedElections limits the elections of one decision, so that other requests
// get their turn.
const maxTimedElections = 1000

// RunElections holds the periodic elections until ctx is done, whenever this
// controller is active: of preferred leaders (auto.leader.rebalance.enable), and
// unclean ones that no heartbeat with log ends has caused, as beside Apache Kafka.
func (c *Controller) RunElections(ctx context.Context) {
	preferred := time.NewTicker(c.o.Config.Metadata.LeaderRebalanceInterval)
	defer preferred.Stop()
	unclean := time.NewTicker(c.o.Config.Replication.UncleanInterval)
	defer unclean.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-preferred.C:
			if c.o.Config.Metadata.LeaderRebalance {
				c.electAll(ctx, electPreferred)
			}
		case <-unclean.C:
			c.electAll(ctx, electUnclean)
		}
	}
}

func (c *Controller) electAll(ctx context.Context, kind election) {
	for {
		elected, err := submitWithNotice(ctx, c, func(v *view) (outcome[int], error) {
			records := timedElections(v, kind)
			return outcome[int]{records: records, reply: len(records)}, nil
		})
		if err != nil && !errors.Is(err, protocol.NotController) && ctx.Err() == nil {
			c.o.Log.Warn("a periodic election of leaders failed", "error", err)
		}
		if err != nil || elected < maxTimedElections {
			return
		}
	}
}

// timedElections decides at most maxTimedElections changes of leaders.
func timedElections(v *view, kind election) (records []metadata.Message) {
	for t := range v.img.Topics() {
		if kind == electUnclean && !v.uncleanElections(t.Name) {
			continue
		}
		for p := range t.Partitions() {
			if !kind.needed(p) {
				continue
			}
			change := v.change(t, p)
			change.election = kind
			if m := change.build(); m != nil {
				records = append(records, m)
			}
			if len(records) == maxTimedElections {
				return records
			}
		}
	}
	return records
}

// needed tells whether an election could give the partition a better leader.
func (e election) needed(p *metadata.Partition) bool {
	return p.Leader == metadata.NoLeader || e == electPreferred && p.Leader != p.Replicas[0]
}

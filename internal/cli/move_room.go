package cli

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/placement"
)

const roomRemedy = "free space, start another broker, or choose the replicas with 'ottla cluster reassign'"

// lastPercent is how full a plan makes disks if it finds no room below their limit.
const lastPercent = 99

// withinRoom makes a plan by numbers that fills no disk.
func (m *mover) withinRoom(ctx context.Context, c placement.Cluster, plan func(placement.Cluster) ([]placement.Move, error)) ([]placement.Move, error) {
	moves, err := plan(c)
	if err != nil || len(copies(moves)) == 0 {
		return moves, err
	}
	if moves, err = plan(m.measureRoom(ctx, c)); !errors.Is(err, placement.ErrNoRoom) {
		return moves, err
	}
	if moves, err = plan(m.measureAllRoom(ctx, c)); err != nil {
		return nil, fmt.Errorf("%w; %s", err, roomRemedy)
	}
	m.warnBeyondLimit()
	return moves, nil
}

// balance gives replicas to the added brokers, or to all, as far as they have room.
func (m *mover) balance(ctx context.Context, c placement.Cluster) ([]placement.Move, error) {
	moves := c.Balance(m.added...)
	wanted := copies(moves)
	if len(wanted) == 0 {
		return moves, nil
	}
	moves = m.measureRoom(ctx, c).Balance(m.added...)
	if len(copies(moves)) == 0 {
		if moves = m.measureAllRoom(ctx, c).Balance(m.added...); len(copies(moves)) > 0 {
			m.warnBeyondLimit()
		}
	}
	planned, endsCordon := copies(moves), false
	var short []int32
	for _, b := range c.Brokers {
		if planned[b.ID] < wanted[b.ID] {
			short, endsCordon = append(short, b.ID), endsCordon || b.Cordoned
		}
	}
	if len(m.added) > 0 && len(planned) == 0 && !endsCordon {
		return nil, fmt.Errorf("there is no room for a replica on %s; %s", health.Nodes("broker", short), roomRemedy)
	}
	for _, id := range short {
		m.app.Notef("Broker %d gets less than its share, so that disks stay below %s.", id, config.BalanceDiskPercent)
	}
	return moves, nil
}

func (m *mover) measureRoom(ctx context.Context, c placement.Cluster) placement.Cluster {
	c, warnings := client.MeasureRoom(ctx, m.client, c, 0, m.timeout)
	if len(warnings) > 0 {
		m.app.Warn(warnings)
	}
	return c
}

// measureAllRoom follows measureRoom, which has warned of the brokers that tell nothing.
func (m *mover) measureAllRoom(ctx context.Context, c placement.Cluster) placement.Cluster {
	c, _ = client.MeasureRoom(ctx, m.client, c, lastPercent, m.timeout)
	return c
}

func (m *mover) warnBeyondLimit() {
	w := client.Warning{Code: client.DiskFilled}
	m.app.Warn(client.Warnings{w.Saying("the plan fills disks beyond %s, because the replicas fit nowhere else. 'ottla cluster log-dirs' shows how full the disks are", config.BalanceDiskPercent)})
}

// copies counts the new replicas of each broker.
func copies(moves []placement.Move) map[int32]int {
	counts := map[int32]int{}
	for _, move := range moves {
		for _, id := range move.Added() {
			counts[id]++
		}
	}
	return counts
}

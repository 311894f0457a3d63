package raft

import (
	"context"
	"sync"
	"time"

	"ottla/internal/xsync"
)

// leadership is a leader and its epoch, as a controller names them.
type leadership struct{ leader, epoch int32 }

// AwaitLeader returns nil when the quorum works without this node, which has not opened its log. A
// controller must name the same other leader twice, settled apart. In that time a leader that has
// lost its majority steps down, and its followers forget it.
func (t *Transport) AwaitLeader(ctx context.Context, clusterID string, settled time.Duration) error {
	found, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	for _, addr := range t.o.Bootstrap {
		all.Go(func() {
			for before, pause := (leadership{leader: noLeader}), time.Duration(0); xsync.Sleep(found, pause); {
				now := t.askLeader(found, addr, clusterID)
				switch {
				case now.leader == noLeader || now.leader == t.o.NodeID:
					pause = maxBackoff
				case now == before:
					cancel()
				default:
					pause = settled
				}
				before = now
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// askLeader sends a Fetch of epoch 0, which each controller refuses with the leader that it knows.
func (t *Transport) askLeader(ctx context.Context, addr, clusterID string) leadership {
	none := leadership{leader: noLeader}
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return none
	}
	defer conn.Close()
	p, kafka, err := t.probe(ctx, conn, clusterID)
	if err == nil && kafka == nil {
		req := t.fetchRequest(clusterID, 0, anchor{})
		req.ReplicaState.ID = -1 // the leader records no position
		p, err = t.fetch(ctx, conn, req)
	}
	if err != nil || kafka != nil && len(t.o.Endpoints) > 0 { // a controller cannot follow Kafka
		return none
	}
	return leadership{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch}
}

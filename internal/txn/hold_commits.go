package txn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/xsync"
)

// drainPoll is the pause between two looks at the commits that are under way.
const drainPoll = 500 * time.Microsecond

// ErrCommitted means that a hold has not kept all commits back.
var ErrCommitted = errors.New("a transaction was committed meanwhile")

// HoldCommits makes new commits wait until ctx ends, and returns when the earlier ones have all
// their markers. The hold only makes it likely that none is decided: check tells whether none was.
// Everything else goes on, also aborts and the records of open transactions.
func (c *Coordinator) HoldCommits(ctx context.Context, shards []int32) (check func() error, _ error) {
	for _, shard := range shards {
		if !c.runtime.Active(shard) {
			return nil, fmt.Errorf("partition %d of %s is not loaded", shard, Topic)
		}
	}
	c.held.Store(new(ctx.Done()))
	for c.committing(shards) {
		if !xsync.Sleep(ctx, drainPoll) {
			return nil, errors.New("a committed transaction waits for its markers")
		}
	}
	before := c.totals.committed.Load()
	return func() error {
		if c.committing(shards) || c.totals.committed.Load() != before { // in this order, as a commit passes them
			return ErrCommitted
		}
		return nil
	}, nil
}

// committing tells whether a transaction of the shards is committed, and may lack markers.
func (c *Coordinator) committing(shards []int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, shard := range shards {
		if g := c.gauges[shard]; g != nil && g.committing.Load() > 0 {
			return true
		}
	}
	return false
}

// awaitRelease returns when commits are not held.
func (c *Coordinator) awaitRelease(ctx context.Context) {
	if released := c.held.Load(); released != nil {
		select {
		case <-*released:
		case <-ctx.Done():
		}
	}
}

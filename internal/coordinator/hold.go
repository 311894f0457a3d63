package coordinator

import (
	"context"
	"slices"
)

// Hold keeps the loaded shards from running steps until ctx ends, which must be soon. It returns when
// the steps that were running have ended. Requests wait meanwhile, and actions that have started go on.
func (r *Runtime[M]) Hold(ctx context.Context) {
	for _, partition := range slices.Sorted(slices.Values(r.Led())) {
		if s := r.shard(partition); s != nil && s.active() {
			select {
			case <-s.turn:
				context.AfterFunc(ctx, s.giveBack)
			case <-s.done:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Active tells whether this node has loaded a partition, and serves it.
func (r *Runtime[M]) Active(partition int32) bool {
	s := r.shard(partition)
	return s != nil && s.active()
}

func (s *shard[M]) active() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == active
}

package coordinator

import (
	"context"
	"time"
)

// visitTimeout is how long Visit waits for one shard.
const visitTimeout = 100 * time.Millisecond

// Visit calls f with each machine of this node, one at a time, until ctx ends. It leaves out machines
// that are loading or stalled. f must not change them.
func (r *Runtime[M]) Visit(ctx context.Context, f func(M)) {
	for _, partition := range r.Led() {
		visit, done := context.WithTimeout(ctx, visitTimeout)
		_, _ = r.Begin(visit, partition, func(m M, _ Moment, to Ticket) Output {
			f(m)
			done() // do not wait for a commit of what f has seen
			return Answer(to, nil)
		}).Wait()
		done()
		if ctx.Err() != nil {
			return
		}
	}
}

// MostParked returns the shard with the most bytes of responses that wait for a commit.
func (r *Runtime[M]) MostParked() (partition int32, bytes int64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id, s := range r.shards {
		if n := s.size.Load(); n > bytes {
			partition, bytes = id, n
		}
	}
	return partition, bytes
}

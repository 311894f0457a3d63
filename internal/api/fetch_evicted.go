package api

import (
	"math"
	"slices"
	"time"
)

// evictedReads is the part of a fetch that concerns offsets in the bucket.
//
//  1. A read of such an offset starts a download and returns nothing. The fetch waits for it
//     as for new records. So records of other partitions end the wait, and the download goes on.
//  2. A fetch without any records waits at least remote.fetch.max.wait.ms for a download.
//     Otherwise a client with a short wait would ask in a tight loop.
//  3. Downloaded records end the wait, because they pin the cache. For the same reason a
//     response has a limit on them (replica.Tier.FetchBytes).
//  4. The first partition that this limit leaves out goes first in the connection's next
//     fetch. A session does that by its order.
type evictedReads struct {
	seen  bool // some partition was at an evicted offset
	bytes int
}

// readAll reads each partition of the session.
func (c *fetchCall) readAll(r *Request) {
	first := 0
	if turn := r.Session.evictedTurn; turn != nil && !c.kept {
		first = max(0, slices.IndexFunc(c.session.partitions, func(p *fetchPartition) bool { return p.fetchKey == *turn }))
	}
	for i := range c.found {
		if i < first {
			c.read(&c.found[i], math.MaxInt)
		} else {
			c.read(&c.found[i], c.evicted.bytes)
		}
	}
	if r.Session.evictedTurn = nil; !c.evicted.seen {
		return
	}
	for n := range c.found {
		i := (first + n) % len(c.found)
		f := &c.found[i]
		if i < first && f.read.Evicted {
			c.read(f, c.evicted.bytes)
		}
		if r.Session.evictedTurn == nil && f.read.Evicted && !f.read.Downloading && f.err == nil && f.read.Records.Len() == 0 {
			r.Session.evictedTurn = new(f.want.fetchKey)
		}
	}
}

// downloadWait returns the wait of step 2, or 0 if that does not apply.
func (c *fetchCall) downloadWait() time.Duration {
	for i := 0; c.evicted.seen && c.bytes == 0 && !c.urgent && i < len(c.found); i++ {
		if c.found[i].read.Downloading {
			return c.h.Config().Remote.FetchMaxWait
		}
	}
	return 0
}

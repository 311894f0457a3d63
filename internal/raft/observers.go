package raft

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"
)

// observer is what the leader knows of a node that fetches.
type observer struct {
	VoterStatus
	at time.Duration // of the last fetch, by watch.elapsed
	// behind is the high watermark at the last fetch. caughtUp is true if that fetch
	// had reached the high watermark of the one before.
	behind   int64
	caughtUp bool
}

const (
	// observerTimeout is how long the leader remembers an observer, as in Kafka.
	observerTimeout = 5 * time.Minute
	maxObservers    = 10_000
)

// observerFetched records a fetch at the leader.
func (c *core) observerFetched(key ReplicaKey, offset int64) {
	if c.leads == 0 || key.NodeID < 0 {
		return
	}
	o := c.observers[key]
	if o == nil {
		c.expireObservers()
		if len(c.observers) >= maxObservers {
			return
		}
		o = &observer{VoterStatus: VoterStatus{NodeID: key.NodeID, DirectoryID: key.DirectoryID, LastCaughtUp: -1}, behind: c.applied.offset}
		c.observers[key] = o
	}
	now := c.nowMs()
	if o.caughtUp = offset >= o.behind; offset >= c.applied.offset {
		o.LastCaughtUp = now
	} else if o.caughtUp {
		o.LastCaughtUp = o.LastFetch
	}
	o.LogEndOffset, o.LastFetch, o.at, o.behind = offset, now, c.watch.elapsed(), c.applied.offset
}

// expireObservers forgets those that are silent or have become voters.
func (c *core) expireObservers() {
	now, v := c.watch.elapsed(), view{voters: c.voters}
	maps.DeleteFunc(c.observers, func(key ReplicaKey, o *observer) bool { return now-o.at > observerTimeout || v.votes(key) })
}

func (c *core) observerStatus() (list []VoterStatus) {
	c.expireObservers()
	for _, o := range c.observers {
		list = append(list, o.VoterStatus)
	}
	slices.SortFunc(list, func(a, b VoterStatus) int {
		return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), bytes.Compare(a.DirectoryID[:], b.DirectoryID[:]))
	})
	return list
}

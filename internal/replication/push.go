package replication

import "ottla/internal/replica"

// A leader pushes records to a follower that keeps up, so that the follower sends only its reports:
//
//  1. The follower allows that in a Fetch (protocol.PushTag). The leader pushes only if that Fetch has to
//     wait, so a follower that always finds records still gets them in few large responses.
//  2. A response says that another one follows, if it takes the follower to the end of each log. Both
//     sides then go on from those ends. Still only a report lets the high watermark pass them.
//  3. Anything else ends the pushing: an error, a backlog, a new log start, and the end of the request's
//     wait. A follower changes its session only in a request, so it waits for that no longer than
//     it does on an idle partition.

// The responses to one request have at most pushBytes, and each counts as minPushBytes or more. That limits
// what waits for a slow follower, and the partitions that each response visits.
const pushBytes, minPushBytes = 1 << 20, 16 << 10

// reachesEnd tells whether the leader knows the position of a follower that has appended the last read.
func (f *Followed) reachesEnd(follower int32) bool {
	if f.ends() || !f.checked {
		return false
	}
	if f.Read.Records.Len() == 0 {
		return f.at.Offset == f.Read.LogEnd
	}
	return f.Read.Records.Whole() && f.at.LastEpoch == f.at.LeaderEpoch && f.at.Offset >= f.Read.HighWatermark && f.partition.InISR(follower)
}

// Push tells whether another response follows the current one. It must be called after Wait, and before
// that response is written. After true and Release, Resume takes the place of Fetch.
func (s *FollowerSession) Push() bool {
	if s.pushLeft -= max(s.bytes, minPushBytes); s.pushLeft <= 0 || s.urgent || s.bytes == 0 {
		return false
	}
	for _, f := range s.queue {
		if !f.reachesEnd(s.from.ID) {
			return false
		}
	}
	s.reporting.Lock()
	defer s.reporting.Unlock()
	for _, f := range s.queue {
		f.at.Offset = f.Read.LogEnd
	}
	return true
}

// Resume begins the next response to the same request.
func (s *FollowerSession) Resume() {
	s.busy.Lock() // until Release
	s.collect(true)
}

// followPush moves the positions of the urgent partitions as the leader has, after a response that another one follows.
func (f *fetcher) followPush() {
	f.ahead.sending.Lock()
	defer f.ahead.sending.Unlock()
	for _, c := range f.urgent {
		if !c.inSession {
			continue
		}
		if at, err := c.ReadPosition(); err != nil {
			f.fail(c, err)
		} else {
			f.pushedTo(c, at)
		}
	}
}

// pushedTo leaves the log start, which only a request can tell.
func (f *fetcher) pushedTo(c *cursor, at replica.Position) {
	c.told.Offset, c.told.LastEpoch = at.Offset, at.LastEpoch
	f.ahead.add(c)
	if !c.MustFlush() || f.ahead.receipts.due { // so no flush will cause the report soon
		f.ahead.flushed.Ring()
	} else {
		f.ahead.receipts.wakeAt(c.overdue)
	}
}

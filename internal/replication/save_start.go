package replication

import (
	"slices"
	"sync/atomic"
	"time"
)

// saveStartsInterval is the least time between two saves of a fetcher. A follower cannot tell
// DeleteRecords from retention, which moves the starts of many logs one after the other.
const saveStartsInterval = 250 * time.Millisecond

// saveStartSoon notes that a log start has changed and must be saved. A DeleteRecords on the leader may
// be waiting for that.
func (f *fetcher) saveStartSoon(c *cursor) {
	if !c.unsaved {
		c.unsaved, f.unsaved = true, append(f.unsaved, c)
	}
}

// saveStarts begins a save of the noted log starts, or lets the next request report those of a save that has ended.
func (f *fetcher) saveStarts(now time.Duration) {
	switch {
	case now < f.nextSave:
	case f.saveEnded == nil:
		f.saveEnded, f.nextSave = f.beginSave(), now+heldWait
	case !f.saveEnded.Load():
		f.nextSave = now + heldWait
	default:
		f.saveEnded, f.nextSave = nil, now+saveStartsInterval
		f.unsaved = slices.DeleteFunc(f.unsaved, f.reportStart)
	}
}

// beginSave makes the noted log starts durable with one file. That takes several writes in a row, so it has its
// own goroutine: producers wait for the fetcher's next request.
func (f *fetcher) beginSave() (ended *atomic.Bool) {
	ended = new(atomic.Bool)
	logs := logsOf(f.unsaved)
	f.service.running.Go(func() {
		defer ended.Store(true)
		for _, l := range logs {
			if l.SaveStartOffset() != nil {
				return // the disk is full or the dir is offline; reportStart keeps these logs for the next save
			}
		}
	})
	return ended
}

// reportStart makes the next request name a partition whose saved start is new. done is false if the start needs
// another save, because the last one has failed, or the start has moved meanwhile.
func (f *fetcher) reportStart(c *cursor) (done bool) {
	if f.ended(c) {
		return true
	}
	saved := c.Log.SavedStartOffset()
	if saved != c.told.LogStart {
		f.move(c)
	}
	c.unsaved = saved < c.Log.StartOffset()
	return !c.unsaved
}

package replication

import (
	"slices"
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

// saveStarts makes the noted log starts durable with one write, so that the next request can report
// them.
func (f *fetcher) saveStarts(now time.Duration) {
	if now < f.nextSave {
		return
	}
	var err error
	f.unsaved = slices.DeleteFunc(f.unsaved, func(c *cursor) bool {
		if f.ended(c) {
			return true
		}
		if err == nil {
			err = c.Log.SaveStartOffset() // after an error, the disk is full or the dir is offline
		}
		c.unsaved = err != nil
		if !c.unsaved {
			f.move(c)
		}
		return !c.unsaved
	})
	f.nextSave = f.service.o.Elapsed() + saveStartsInterval
}

package tier

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"ottla/internal/replica"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// cache holds verified parts of objects within a limit of memory.
//
//  1. A miss queues a download, which all readers share and no timeout of a fetch cancels.
//  2. Downloads start in order, once they have their memory. So every reader gets its turn.
//  3. A part stays until it has been read, or for keepUnread. So a turn makes progress.
//  4. Reading ahead uses only what nobody waits for.
//
// Rejected: files. A flush of the file system would wait for them, and a full disk would stop
// reads.
type cache[T any] struct {
	ctx     context.Context
	limit   int64
	slots   func() int // the limit of running
	elapsed func() time.Duration
	// free takes a value that nobody uses any more.
	free func(T)

	downloads sync.WaitGroup

	mu      sync.Mutex // never held during I/O
	entries map[partKey]*entry[T]
	// The lists of entries, the oldest first. One that is loading or pinned is in none.
	queued, unread, idle, failed list.List
	// used counts the bytes that are loading or loaded, ahead those of them not read yet.
	used, ahead int64
	running     int
}

const (
	keepUnread = 3 * time.Second
	keepIdle   = time.Minute
	// keepFailed is the pause before a download is tried again.
	keepFailed = time.Second
	maxQueued  = 1 << 14
)

type partKey struct {
	extent.Key
	name extent.Name
	pos  int64
	// base and end are those of a page, of which a head may name several parts.
	base, end int64
}

type entry[T any] struct {
	key  partKey
	size int64
	// download loads this entry, and perhaps the following ones.
	download *download[T]

	value                T
	err                  error
	wanted, loaded, read bool
	pins                 int
	// It is at place in list, since a time.
	list  *list.List
	place *list.Element
	since time.Duration
}

// download is one request for consecutive parts.
type download[T any] struct {
	entries []*entry[T]
	// run delivers the value of each entry, in order.
	run func(ctx context.Context, deliver func(T)) error
	// wake tells the readers to look again.
	wake func()
}

func (d *download[T]) add(key partKey, size int64) {
	d.entries = append(d.entries, &entry[T]{key: key, size: size, download: d})
}

// get pins an entry until release. On a miss it queues the download of one entry that missing
// returns. The error is replica.ErrDownloading or a *logfile.CorruptError.
func (c *cache[T]) get(key partKey, missing func() *download[T]) (*entry[T], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		if c.queued.Len() == maxQueued {
			return nil, replica.ErrDownloading
		}
		e = missing().entries[0]
		c.entries[key] = e
		c.move(e, &c.queued)
		c.startQueued()
	}
	if _, damaged := errors.AsType[*logfile.CorruptError](e.err); damaged {
		return nil, e.err
	}
	if e.wanted = true; !e.loaded {
		return nil, replica.ErrDownloading
	}
	if !e.read {
		e.read, c.ahead = true, c.ahead-e.size
	}
	e.pins++
	c.move(e, nil)
	return e, nil
}

func (c *cache[T]) release(e *entry[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.pins--
	if e.pins == 0 {
		c.move(e, &c.idle)
		c.startQueued()
	}
}

// has tells whether a part is there or on its way.
func (c *cache[T]) has(key partKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[key] != nil
}

// aheadLimit is the memory for reading ahead.
func (c *cache[T]) aheadLimit() int64 { return c.limit / 4 * 3 }

// readAhead starts a download at once, or returns false.
func (c *cache[T]) readAhead(d *download[T]) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var size int64
	for _, e := range d.entries {
		if c.entries[e.key] != nil {
			return false
		}
		size += e.size
	}
	if c.queued.Len() > 0 || c.running >= max(1, c.slots()-1) || c.ahead+size > c.aheadLimit() || !c.makeRoom(size) {
		return false
	}
	c.start(d)
	return true
}

func (c *cache[T]) startQueued() {
	for e := front[T](&c.queued); e != nil && c.running < c.slots() && c.makeRoom(e.size); e = front[T](&c.queued) {
		c.move(e, nil)
		c.start(e.download)
	}
}

// makeRoom drops entries until size bytes fit. A part above the limit needs an empty cache.
func (c *cache[T]) makeRoom(size int64) bool {
	for c.used > 0 && c.used+size > c.limit {
		if c.dropOldest(&c.idle, 0) == nil && c.dropOldest(&c.unread, keepUnread) == nil {
			return false
		}
	}
	return c.ctx.Err() == nil
}

func (c *cache[T]) start(d *download[T]) {
	for _, e := range d.entries {
		c.entries[e.key] = e
		c.used, c.ahead = c.used+e.size, c.ahead+e.size
	}
	c.running++
	c.downloads.Go(func() {
		err := d.run(c.ctx, func(value T) {
			if c.deliver(d, value) {
				d.wake()
			}
		})
		c.finish(d, err)
		if err != nil {
			d.wake()
		}
	})
}

func (c *cache[T]) deliver(d *download[T], value T) (wanted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := d.entries[0]
	d.entries[0], d.entries = nil, d.entries[1:]
	e.value, e.loaded, e.download = value, true, nil
	c.move(e, &c.unread)
	return e.wanted
}

// finish ends a download. An error belongs to the first entry without a value.
func (c *cache[T]) finish(d *download[T], err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range d.entries {
		c.used, c.ahead = c.used-e.size, c.ahead-e.size
		e.size, e.err, err = 0, err, nil
		c.move(e, &c.failed)
	}
	c.running--
	c.startQueued()
}

// expire gives unused memory back, and lets failed downloads be tried again.
func (c *cache[T]) expire() {
	var again []*download[T]
	c.mu.Lock()
	for c.dropOldest(&c.idle, keepIdle) != nil || c.dropOldest(&c.unread, keepIdle) != nil {
	}
	for e := c.dropOldest(&c.failed, keepFailed); e != nil; e = c.dropOldest(&c.failed, keepFailed) {
		if e.wanted {
			again = append(again, e.download)
		}
	}
	c.startQueued()
	c.mu.Unlock()
	for _, d := range again {
		d.wake()
	}
}

// dropOldest removes and returns the first entry of a list, if it has been there for age.
func (c *cache[T]) dropOldest(from *list.List, age time.Duration) *entry[T] {
	e := front[T](from)
	if e == nil || c.elapsed()-e.since < age {
		return nil
	}
	c.move(e, nil)
	delete(c.entries, e.key)
	if c.used -= e.size; !e.read {
		c.ahead -= e.size
	}
	if e.loaded {
		c.free(e.value)
	}
	return e
}

// move puts an entry at the end of a list, or into none.
func (c *cache[T]) move(e *entry[T], to *list.List) {
	if e.list != nil {
		e.list.Remove(e.place)
	}
	if e.list = to; to != nil {
		e.place, e.since = to.PushBack(e), c.elapsed()
	}
}

func front[T any](l *list.List) *entry[T] {
	if first := l.Front(); first != nil {
		return first.Value.(*entry[T])
	}
	return nil
}

func (c *cache[T]) usage() (bytes int64, queued, running int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used, c.queued.Len(), c.running
}

// close waits for the downloads. ctx has ended, so none starts any more.
func (c *cache[T]) close() {
	if _, _, running := c.usage(); running > 0 {
		c.downloads.Wait()
	}
}

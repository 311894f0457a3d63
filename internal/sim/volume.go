package sim

import (
	"maps"
	"math"
	"slices"
	"time"

	"ottla/internal/vfs"
)

// The limits of a volume before it is slowed. They are those of the model of `make bench-cloud`.
const (
	volumeOperations = 3000
	volumeBandwidth  = 125 << 20
	volumeLatency    = time.Millisecond
	// volumeBurst is how much unused capacity is saved up.
	volumeBurst = 100 * time.Millisecond
	// maxOperationBytes is the most that counts as one operation.
	maxOperationBytes = 256 << 10
	// queueDepth is the number of files that are written at once. Others get their turn in between.
	queueDepth = 64
	// dirtyExpiry is how often the kernel writes what nobody has synced.
	dirtyExpiry = 30 * time.Second
)

// volume is the time that a disk takes: one queue with limits of operations and bytes, below a page cache
// and a file system with a log. What is durable is up to vfs.Mem. Reads are free, as if all were cached.
// A nil volume takes no time.
type volume struct {
	slow      int // a factor; 0 lifts the limits
	uncounted bool
	// dirty has the bytes that the disk lacks, for each file that has changed since its last sync.
	dirty map[string]int
	// Each limit has allowed all operations so far at this time.
	operationsTo, bytesTo time.Time
	// queue has the operations that completed has not counted yet.
	queue             []diskOperation
	operations, bytes int64
}

type diskOperation struct {
	ends  time.Time
	bytes int64
}

func newVolume(uncounted bool) *volume {
	v := &volume{uncounted: uncounted, dirty: map[string]int{}}
	go func() {
		for range time.Tick(dirtyExpiry) {
			v.writeAll()
		}
	}()
	return v
}

// admit queues a write, and returns when it will be complete.
func (v *volume) admit(bytes int) time.Time {
	now := time.Now()
	ends, saved := now, now.Add(-time.Duration(v.slow)*volumeBurst)
	for left := (bytes + vfs.BlockSize - 1) / vfs.BlockSize * vfs.BlockSize; left > 0; left -= maxOperationBytes {
		n := min(left, maxOperationBytes)
		v.operationsTo = latest(v.operationsTo, saved).Add(time.Duration(v.slow) * time.Second / volumeOperations)
		v.bytesTo = latest(v.bytesTo, saved).Add(time.Duration(v.slow*n) * time.Second / volumeBandwidth)
		ends = latest(now, v.operationsTo, v.bytesTo).Add(time.Duration(v.slow) * volumeLatency)
		v.queue = append(v.queue, diskOperation{ends, int64(n)})
	}
	return ends
}

// completed is the counter of the block device.
func (v *volume) completed() (operations, bytes int64) {
	for ; len(v.queue) > 0 && !v.queue[0].ends.After(time.Now()); v.queue = v.queue[1:] {
		v.operations, v.bytes = v.operations+1, v.bytes+v.queue[0].bytes
	}
	return v.operations, v.bytes
}

// counter is broker.Env.DiskWork.
func (v *volume) counter(string) vfs.WorkCounter {
	if v == nil || v.uncounted {
		return nil
	}
	return v.completed
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func sleepUntil(t time.Time) { time.Sleep(time.Until(t)) }

// written takes a write to a file. Only a direct one waits for the disk.
func (v *volume) written(name string, bytes int, direct bool) {
	switch {
	case v == nil:
	case direct:
		sleepUntil(v.admit(bytes))
	default:
		v.dirty[name] += bytes
	}
}

// writeBack writes at most so many dirty bytes of each file, and waits for them.
func (v *volume) writeBack(most int, names ...string) {
	if v == nil {
		return
	}
	var done time.Time
	for _, name := range names {
		if bytes := min(v.dirty[name], most); bytes > 0 {
			v.dirty[name] -= bytes
			done = v.admit(bytes)
		}
	}
	sleepUntil(done)
}

// writeAll writes the dirty bytes of all files, and returns their names.
func (v *volume) writeAll() []string {
	names := slices.Sorted(maps.Keys(v.dirty))
	for some := range slices.Chunk(names, queueDepth) {
		v.writeBack(math.MaxInt, some...)
	}
	return names
}

// sync writes the bytes of a file, and then its size. That of an unchanged file is free.
func (v *volume) sync(name string) {
	if v == nil {
		return
	}
	if _, changed := v.dirty[name]; changed {
		v.writeBack(math.MaxInt, name)
		v.commit(name)
	}
}

// syncAll is syncfs.
func (v *volume) syncAll() {
	if v != nil {
		v.commit(v.writeAll()...)
	}
}

// commit writes the log of the file system, which has all names and the sizes of files that were written.
// Rejected: one commit for syncs that run at once. On XFS they cost about two operations each.
func (v *volume) commit(written ...string) {
	if v == nil {
		return
	}
	for _, name := range written {
		if v.dirty[name] == 0 {
			delete(v.dirty, name)
		}
	}
	sleepUntil(v.admit(vfs.BlockSize))
}

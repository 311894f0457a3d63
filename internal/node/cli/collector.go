package cli

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// defaultPercent is Go's default for GOGC: garbage may grow as large as the live heap.
	defaultPercent = 100
	// minHeap is the live heap that Go assumes at least.
	minHeap = 4 << 20
	// collections is the number of collections a second above which garbage gets more headroom.
	collections = 3
	// maxGarbage is the most headroom that it gets in this way.
	maxGarbage = 16 << 20
)

// paceCollector makes the garbage collector run less often while a small heap is busy, and
// releases the garbage of a large one that is quiet. It returns when ctx is done, or at once if
// GOGC is set. The limit of boundMemory still applies.
//
// A node's heap is a few megabytes. So 10,000 transactions a second caused 14 collections a
// second, and each scans the stacks of all connections. That was a tenth of the CPU.
//
// Rejected: a higher GOGC at all times. An idle node would take more memory, and so would a node
// with a large heap, whose collections are rare anyway.
func paceCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultPercent)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	var r releaser
	for percent := defaultPercent; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		before := samples[0].Value.Uint64()
		metrics.Read(samples)
		allocated, live := samples[0].Value.Uint64()-before, samples[1].Value.Uint64()
		if r.due(allocated, live, residentBytes()) {
			debug.FreeOSMemory()
		}
		if next := gcPercent(allocated, live); next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns GOGC for the bytes allocated in a second and the bytes of the live heap.
func gcPercent(allocated, live uint64) int {
	headroom := min(allocated/collections, maxGarbage)
	return max(defaultPercent, int(defaultPercent*headroom/max(live, minHeap)))
}

const (
	// largeHeap is the live heap from which garbage is worth an extra collection.
	largeHeap = 32 << 20
	// A second is quiet if it allocates less than the live heap divided by quietDivisor.
	quietDivisor = 128
	// A release follows quietSeconds such seconds, at most once in releaseSeconds.
	quietSeconds   = 2
	releaseSeconds = 15
	// growthDivisor gives the part of the live heap by which memory must grow between releases.
	growthDivisor = 8
)

// releaser decides when memory goes back to the operating system. After a burst, such as the
// failover of 100,000 partitions, Go would keep twice the live heap.
//
// Rejected: a lower GOGC for large heaps. The collections would run during the burst.
type releaser struct {
	quiet int    // seconds in a row
	pause int    // seconds until a release is allowed
	least uint64 // resident bytes since the last release
}

// due is called each second with the bytes allocated in it, of the live heap, and resident.
func (r *releaser) due(allocated, live, resident uint64) bool {
	r.quiet++
	if allocated >= live/quietDivisor {
		r.quiet = 0
	}
	r.pause, r.least = max(0, r.pause-1), min(r.least, resident)
	if live < largeHeap || r.quiet < quietSeconds || r.pause > 0 || resident < r.least+live/growthDivisor {
		return false
	}
	r.pause, r.least = releaseSeconds, resident
	return true
}

// residentBytes is the memory that Go has taken from the operating system and not returned.
func residentBytes() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

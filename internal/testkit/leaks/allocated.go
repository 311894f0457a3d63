package leaks

import "runtime"

// Allocated returns the bytes that f allocates. f must do the same at each call.
//
// Go counts allocations only for the whole process, and the runtime takes some
// kilobytes whenever it starts a thread. So a result above limit is measured again,
// up to five times in all. No result is below what f has allocated.
func Allocated(limit uint64, f func()) (bytes uint64) {
	var before, after runtime.MemStats
	for range 5 {
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if bytes = after.TotalAlloc - before.TotalAlloc; bytes <= limit {
			break
		}
	}
	return bytes
}

// Retained returns the bytes by which f makes the live heap grow. The caller must use
// what f has made afterwards, and no other test may run meanwhile.
func Retained(f func()) int {
	live := func() int {
		runtime.GC()
		runtime.GC() // the second empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	before := live()
	f()
	return live() - before
}

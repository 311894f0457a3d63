package storage

import "sort"

// recent remembers where the last batches of a log begin: consumers and
// followers at the end, and the high watermark just below it, are found
// without reading a header.
type recent struct {
	// next is the number of batches added since the last reset. Batch number n is in ring at n modulo
	// recentBatches, until a later one replaces it.
	next int
	ring []recentBatch
}

// recentBatch is the last offset of a batch, and its place in the active segment.
type recentBatch struct {
	last      int64
	pos, size int32
}

const recentBatches = 64

// reset forgets everything: another segment is active, or it was truncated.
func (r *recent) reset() { *r = recent{} }

// add notes a batch that follows those before without a gap in the file.
func (r *recent) add(lastOffset, pos, size int64) {
	if r.next < recentBatches {
		r.ring = append(r.ring, recentBatch{})
	}
	r.ring[r.next%recentBatches] = recentBatch{lastOffset, int32(pos), int32(size)}
	r.next++
}

// find returns the first batch whose last offset is at or above offset. It succeeds only if the ring
// also has the batch before that one, because otherwise an earlier batch could be the right one.
func (r *recent) find(offset int64) (pos, size int64, ok bool) {
	first := max(0, r.next-recentBatches)
	i := first + sort.Search(r.next-first, func(i int) bool { return r.ring[(first+i)%recentBatches].last >= offset })
	if i == first || i == r.next {
		return 0, 0, false
	}
	b := r.ring[i%recentBatches]
	return int64(b.pos), int64(b.size), true
}

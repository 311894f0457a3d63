package tier

import (
	"maps"
	"sync"
	"time"

	"ottla/internal/tier/extent"
)

// rangesAhead is the number of requests that may be under way for one reader. A full range is
// that part of an extent.
const rangesAhead = 4

// readAhead starts the downloads that a sequential reader at an offset will need. All streams
// share the memory equally. Few large ranges are cheaper than many small ones.
func (r reader) readAhead(offset int64, streams int) {
	share := r.blocks.aheadLimit() / int64(streams)
	size := min(share/2, r.options.Config().Bucket.ExtentBytes/rangesAhead)
	end := min(r.head.End, r.log().LocalStartOffset())
	for left, extents := min(share, rangesAhead*size)-size, 0; left > 0 && offset < end && extents < 2*rangesAhead; extents++ {
		ref, footer, err := r.locate(offset)
		if err != nil {
			return
		}
		for i := footer.Search(offset); i < len(footer.Blocks) && left > 0 && offset < end; i++ {
			if missing := r.missing(ref, footer.Blocks[i:], size); len(missing) > 0 && !r.blocks.readAhead(r.downloadBlocks(ref, missing)) {
				return
			}
			left, offset = left-blockMemory(footer.Blocks[i].Size), footer.Blocks[i].End
		}
		offset = ref.End
	}
	if offset < end {
		_, _, _ = r.locate(offset) // the next footer
	}
}

// missing returns the first blocks that the cache lacks, about size bytes.
func (r reader) missing(ref *extent.Ref, blocks []extent.Block, size int64) []extent.Block {
	n := 0
	for ; n < len(blocks) && size > 0 && !r.blocks.has(r.key(ref, blocks[n].Part)); n++ {
		size -= blocks[n].Size
	}
	return blocks[:n]
}

// streams remembers where reads have ended. A read that begins there is sequential, and one seek
// costs one block.
type streams struct {
	mu   sync.Mutex
	ends map[position]time.Duration
}

type position struct {
	extent.Key
	offset int64
}

const (
	maxStreams = 1 << 14
	keepStream = 10 * time.Second
)

// continues returns the number of streams if one has ended at a position, else 0.
func (s *streams) continues(at position) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.ends[at]; !ok {
		return 0
	}
	return len(s.ends)
}

func (s *streams) advance(from position, to int64, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ends, from)
	if len(s.ends) < maxStreams {
		s.ends[position{from.Key, to}] = now
	}
}

func (s *streams) expire(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.ends, func(_ position, at time.Duration) bool { return now-at > keepStream })
}

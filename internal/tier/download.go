package tier

import (
	"context"
	"errors"
	"sync"

	"ottla/internal/config"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// blockBytes is the size of a full block: what a consumer asks of a partition by default.
const blockBytes = 1 << 20

var blockPool = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// blockMemory returns the memory of a block. Large ones reuse buffers.
func blockMemory(size int64) int64 {
	if size > blockBytes/2 {
		return max(size, blockBytes)
	}
	return size
}

func newBlock(size int64) []byte {
	if blockMemory(size) == blockBytes {
		return blockPool.Get().(*[blockBytes]byte)[:size]
	}
	return make([]byte, size)
}

func freeBlock(b []byte) {
	if cap(b) == blockBytes {
		blockPool.Put((*[blockBytes]byte)(b[:blockBytes]))
	}
}

// index is a page or the footer of an extent.
type index struct {
	refs   []extent.Ref
	footer *extent.Footer
}

// indexMemory estimates the memory of a decoded index.
func indexMemory(size int64) int64 { return 512 + 4*size }

// openCaches makes two caches, so that blocks do not displace the indexes that lead to them.
func (s *Service) openCaches() {
	c := s.options.Config()
	blocks, indexes := config.MemoryBucketCache.Of(c.Ottla.MemoryMax), config.MemoryBucketIndexes.Of(c.Ottla.MemoryMax)
	if set := c.Bucket.CacheBytes; set > 0 {
		blocks, indexes = set, max(set/16, 4<<20)
	}
	s.blocks = newCache(s, blocks, freeBlock)
	s.indexes = newCache(s, indexes, func(index) {})
}

func newCache[T any](s *Service, limit int64, free func(T)) *cache[T] {
	return &cache[T]{
		ctx: s.ctx, limit: limit, elapsed: s.options.Elapsed, free: free, entries: map[partKey]*entry[T]{},
		slots: func() int { return s.options.Config().Remote.Readers },
	}
}

func (r reader) key(ref *extent.Ref, p extent.Part) partKey {
	key := partKey{Key: r.head.Key, name: ref.Name, pos: p.Pos}
	if ref.Level > 0 {
		key.base, key.end = ref.Base, ref.End
	}
	return key
}

func (r reader) downloadIndex(ref *extent.Ref) *download[index] {
	d := &download[index]{wake: r.partition.Downloaded}
	d.add(r.key(ref, ref.Index), indexMemory(ref.Index.Size))
	d.run = func(ctx context.Context, deliver func(index)) (err error) {
		var x index
		if objects := r.objects(r.head); ref.Level > 0 {
			x.refs, err = objects.Page(ctx, *ref)
		} else {
			x.footer, err = objects.Footer(ctx, *ref)
		}
		if err == nil {
			deliver(x)
		}
		return r.outcome(ctx, ref.Base, err)
	}
	return d
}

func (r reader) downloadBlocks(ref *extent.Ref, blocks []extent.Block) *download[[]byte] {
	d := &download[[]byte]{wake: r.partition.Downloaded}
	for _, b := range blocks {
		d.add(r.key(ref, b.Part), blockMemory(b.Size))
	}
	d.run = func(ctx context.Context, deliver func([]byte)) error {
		last := blocks[len(blocks)-1]
		object := r.objects(r.head).Open(ref.Name, last.Pos+last.Size)
		defer object.Close()
		for _, b := range blocks {
			data := newBlock(b.Size)
			if err := object.Read(ctx, b.Part, data); err != nil {
				return r.outcome(ctx, b.End-1, err)
			}
			deliver(data)
		}
		return r.outcome(ctx, 0, nil)
	}
	return d
}

// outcome reports how a download has ended, and turns damage into the error for a client.
func (r reader) outcome(ctx context.Context, offset int64, err error) error {
	damage, is := errors.AsType[*extent.DamageError](err)
	switch {
	case !is:
		r.reportFor(readProblem, "reading from the bucket", err)
	case r.confirmDamage(ctx, r.head, err):
		return &logfile.CorruptError{File: r.root() + damage.Object, Segment: -1, Offset: offset, Pos: damage.Pos, Reason: damage.Err.Error()}
	}
	return err
}

// confirmDamage tells whether err is damage to an object that is still needed, and reports it.
// The objects of an outdated head may have been deleted.
func (s *Service) confirmDamage(ctx context.Context, h *extent.Head, err error) bool {
	damage, is := errors.AsType[*extent.DamageError](err)
	if !is {
		return false
	}
	heads, err := s.ask(ctx, request{op: opConfirm, items: []item{{Key: h.Key}}})
	if err != nil || heads[0] == nil || heads[0].Claim != h.Claim || heads[0].Dropped != h.Dropped {
		return false
	}
	s.reportDamage(h, damage)
	return true
}

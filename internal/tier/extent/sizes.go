package extent

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"ottla/internal/objstore"
)

// Sizes has the result of listings. It keeps only a hash of each key.
type Sizes struct {
	Root objstore.Store
	// RangeSize and Listed are for EachRange, which sets DataBytes.
	RangeSize int
	Listed    func(object string)
	DataBytes int64

	// sizes is what Add has listed, and part what EachRange has at the moment. complete is true if that is all.
	sizes, part map[uint64]int64
	complete    bool
	missing     atomic.Int64
}

// maxConfirmed is the number of missing objects after which a listing is believed. A lost bucket
// must not cost a request for each of its objects.
const maxConfirmed = 64

// Add lists the objects below a prefix, and returns their bytes.
func (s *Sizes) Add(ctx context.Context, prefix string) (bytes int64, _ error) {
	if s.sizes == nil {
		s.sizes = map[uint64]int64{}
	}
	for o, err := range s.Root.List(ctx, prefix) {
		if err != nil {
			return 0, err
		}
		s.sizes[xxh3.HashString(o.Key)] = o.Size
		bytes += o.Size
	}
	return bytes, nil
}

// Range is a range of partitions, by their prefixes. To is excluded, and empty for no limit. The zero Range has all.
type Range struct{ From, To string }

// Has tells whether a partition is in the range.
func (p Range) Has(k Key) bool {
	if p == (Range{}) {
		return true
	}
	prefix := k.Prefix()
	return prefix >= p.From && (p.To == "" || prefix < p.To)
}

// EachRange lists the objects of all partitions, and calls Listed for each. Whenever it has listed about
// RangeSize objects, and at the end, it calls visit. During that call Probe knows the objects of the Range,
// and those from Add. So the memory does not grow with the bucket. If one range had all, a later call lists nothing.
func (s *Sizes) EachRange(ctx context.Context, visit func(Range) error) error {
	if s.complete {
		return visit(Range{})
	}
	var from, last string
	s.part, s.DataBytes = map[uint64]int64{}, 0
	for o, err := range s.Root.List(ctx, Data) {
		if err != nil {
			return err
		}
		prefix := o.Key[:strings.LastIndexByte(o.Key, '/')+1]
		if len(s.part) >= s.RangeSize && prefix > last {
			if err := visit(Range{from, prefix}); err != nil {
				return err
			}
			from = prefix
			clear(s.part)
		}
		last, s.DataBytes = max(last, prefix), s.DataBytes+o.Size
		s.part[xxh3.HashString(o.Key)] = o.Size
		s.Listed(o.Key)
	}
	s.complete = from == ""
	return visit(Range{From: from})
}

// Has tells whether Add has listed an object.
func (s *Sizes) Has(object string) bool {
	_, listed := s.sizes[xxh3.HashString(object)]
	return listed
}

// Probe is a point.Probe that reads nothing. It asks for an object that was not listed, since a
// listing may be outdated.
func (s *Sizes) Probe(ctx context.Context, object string, size int64, _ func(context.Context) error) error {
	hash := xxh3.HashString(object)
	listed, exists := s.part[hash]
	if !exists {
		listed, exists = s.sizes[hash]
	}
	if exists && listed >= size {
		return nil
	}
	if !exists && s.missing.Load() >= maxConfirmed {
		return &DamageError{Object: object, Err: objstore.ErrNotFound}
	}
	err := Exists(ctx, s.Root, object, size)
	if IsDamage(err) {
		s.missing.Add(1)
	}
	return err
}

package extent

import (
	"context"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"ottla/internal/objstore"
)

// Sizes has the result of listings. It keeps only a hash of each key.
type Sizes struct {
	Root    objstore.Store
	sizes   map[uint64]int64
	missing atomic.Int64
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

// Has tells whether an object was listed.
func (s *Sizes) Has(object string) bool {
	_, listed := s.sizes[xxh3.HashString(object)]
	return listed
}

// Probe is a point.Probe that reads nothing. It asks for an object that was not listed, since a
// listing may be outdated.
func (s *Sizes) Probe(ctx context.Context, object string, size int64, _ func(context.Context) error) error {
	listed, exists := s.sizes[xxh3.HashString(object)]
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

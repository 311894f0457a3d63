package point

import (
	"context"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// Listing has the sizes of objects. It keeps only a hash of each key.
type Listing struct {
	Root    objstore.Store
	sizes   map[uint64]int64
	missing atomic.Int64
}

// maxConfirmed is the number of missing objects after which a listing is believed. A lost bucket
// must not cost a request for each of its objects.
const maxConfirmed = 64

// Add lists the objects below a prefix, and returns their bytes.
func (l *Listing) Add(ctx context.Context, prefix string) (bytes int64, _ error) {
	if l.sizes == nil {
		l.sizes = map[uint64]int64{}
	}
	for o, err := range l.Root.List(ctx, prefix) {
		if err != nil {
			return 0, err
		}
		l.sizes[xxh3.HashString(o.Key)] = o.Size
		bytes += o.Size
	}
	return bytes, nil
}

// Has tells whether an object was listed.
func (l *Listing) Has(object string) bool {
	_, listed := l.sizes[xxh3.HashString(object)]
	return listed
}

// Probe is a Probe that reads nothing. It asks for an object that was not listed, since a
// listing may be outdated.
func (l *Listing) Probe(ctx context.Context, object string, size int64, _ func(context.Context) error) error {
	listed, exists := l.sizes[xxh3.HashString(object)]
	if exists && listed >= size {
		return nil
	}
	if !exists && l.missing.Load() >= maxConfirmed {
		return &extent.DamageError{Object: object, Err: objstore.ErrNotFound}
	}
	err := extent.Exists(ctx, l.Root, object, size)
	if extent.IsDamage(err) {
		l.missing.Add(1)
	}
	return err
}

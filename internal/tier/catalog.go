package tier

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// Backup makes restore points, which need older heads than the catalog has.
type Backup interface {
	// Lead runs while this node leads the catalog, whether backup is on or not.
	Lead(ctx context.Context, c *Catalog)
	// Horizon says what no present or future point needs.
	Horizon(ctx context.Context, c *Catalog, current []extent.Head) (Horizon, error)
	// Adopt makes all points in the bucket the cluster's own.
	Adopt(ctx context.Context, c *Catalog) error
	// Suspect reports an object that a reader has found damaged. It does not wait.
	Suspect(object string)
}

// Horizon is what the sweep goes by.
type Horizon struct {
	// Heads are the current ones without points, else those of the oldest point. A partition
	// without one is not swept.
	Heads []extent.Head
	// Keep has heads whose objects stay, with all that are older.
	Keep []*extent.Head
}

// Catalog is the catalog while this node leads it in one epoch.
type Catalog struct {
	Epoch int32
	// Store begins at the root of the cluster.
	Store objstore.Store

	service *Service
	machine *machine // only compared, outside steps
	// since is the Elapsed from which this node owns the bucket.
	since atomic.Int64
	// otherOwner and otherPoints are the signs of another writer.
	otherOwner, otherPoints atomic.Pointer[error]
	adopting                atomic.Bool
	asides                  atomic.Pointer[[]*extent.Head]
}

// leadCatalog is the action of a loaded machine. ctx ends with the epoch.
func (s *Service) leadCatalog(ctx context.Context, shard coordinator.Shard[*machine], loaded coordinator.Action) {
	c := &Catalog{Epoch: shard.Epoch, Store: s.Store(), service: s, machine: loaded.(*machine)}
	c.since.Store(int64(s.options.Elapsed()))
	s.leading.Store(c)
	defer s.leading.CompareAndSwap(c, nil)
	xsync.Signal(s.claimSoon)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	opened := sync.OnceFunc(func() {
		xsync.Signal(s.claimSoon)
		xsync.Signal(s.markerSoon)
		tasks.Go(func() { c.own(ctx) })
		tasks.Go(func() { c.sweep(ctx) })
		if s.options.Backup != nil {
			tasks.Go(func() { s.options.Backup.Lead(ctx, c) })
		}
	})
	const subject = "opening the cluster's folder in the bucket"
	defer s.report(subject, nil)
	for pause := time.Duration(0); xsync.Sleep(ctx, pause); pause = s.interval() / 8 {
		err := c.open(ctx)
		s.report(subject, err)
		if err == nil {
			opened()
		}
	}
}

// doInEpoch is do, but never reaches the machine of a later epoch.
func doInEpoch[T any](ctx context.Context, c *Catalog, decide step[T]) (value T, err error) {
	decided, err := do(ctx, c.service, func(m *machine, img *metadata.Image) (*T, []coordinator.Record) {
		if m != c.machine {
			return nil, nil
		}
		value, records := decide(m, img)
		return &value, records
	})
	switch {
	case err != nil:
		return value, err
	case decided == nil:
		return value, coordinator.ErrNotCoordinator
	}
	return *decided, nil
}

// write commits the records that decide returns.
func (c *Catalog) write(ctx context.Context, decide func(*machine, *metadata.Image) []coordinator.Record) error {
	_, err := doInEpoch(ctx, c, func(m *machine, img *metadata.Image) (bool, []coordinator.Record) { return true, decide(m, img) })
	return err
}

// view returns what look finds in the committed state.
func view[T any](ctx context.Context, c *Catalog, look func(*machine) T) (T, error) {
	return doInEpoch(ctx, c, func(m *machine, _ *metadata.Image) (T, []coordinator.Record) { return look(m), nil })
}

// Heads returns all committed heads, sorted by key.
func (c *Catalog) Heads(ctx context.Context) ([]extent.Head, error) {
	heads, err := view(ctx, c, func(m *machine) []extent.Head {
		heads := make([]extent.Head, 0, len(m.heads))
		for _, h := range m.heads {
			heads = append(heads, *h)
		}
		return heads
	})
	slices.SortFunc(heads, func(a, b extent.Head) int { return a.Compare(b.Key) })
	return heads, err
}

// Value returns what SetValue has committed, or nil. The caller must not change it.
func (c *Catalog) Value(ctx context.Context, name string) ([]byte, error) {
	return view(ctx, c, func(m *machine) []byte { return m.values[name] })
}

// SetValue commits a small value. It fails if another node leads the catalog by now.
func (c *Catalog) SetValue(ctx context.Context, name string, value []byte) error {
	return c.write(ctx, func(*machine, *metadata.Image) []coordinator.Record {
		return []coordinator.Record{valueRecord(name, value)}
	})
}

package restore

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// Verified is the result of Verify.
type Verified struct {
	Points int `json:"points"`
	// Restorable counts the points that need no faulty object. Newest is the last of them.
	Restorable int    `json:"restorable_points"`
	Newest     string `json:"newest_restorable_point"`
	// Objects counts extents and pages. Bytes includes the packs.
	Objects  int      `json:"objects"`
	Bytes    int64    `json:"bytes"`
	Problems []string `json:"problems"`
}

// verifier reads each object once.
type verifier struct {
	root objstore.Store
	done *atomic.Int64

	mu sync.Mutex
	// intact has the verdicts on extents and pages. That on a page includes what it lists.
	intact map[string]bool
	// problems have the last series that they concern, or none.
	problems map[string]point.Series
	series   point.Series
}

// Verify reads all that the points of a cluster name, and then its other extents. The cluster may
// be running. done counts the bytes.
func Verify(ctx context.Context, root objstore.Store, done *atomic.Int64) (*Verified, error) {
	v := &verifier{root: root, done: done, intact: map[string]bool{}, problems: map[string]point.Series{}}
	names, err := point.List(ctx, root)
	if err != nil {
		return nil, err
	}
	restorable := map[point.Name]bool{}
	for _, series := range slices.Backward(point.BySeries(names)) {
		if err := v.verifySeries(ctx, series, restorable); err != nil {
			return nil, err
		}
	}
	v.series = point.Series{}
	if err := v.verifyOthers(ctx, len(names) == 0); err != nil {
		return nil, err
	}
	left, err := point.List(ctx, root)
	if err != nil {
		return nil, err
	}
	return v.result(names, left, restorable), nil
}

// result leaves out what has expired meanwhile.
func (v *verifier) result(names, left []point.Name, restorable map[point.Name]bool) *Verified {
	current := map[point.Series]bool{{}: true}
	for _, n := range left {
		current[n.Series] = true
	}
	maps.DeleteFunc(v.problems, func(_ string, s point.Series) bool { return !current[s] })
	result := &Verified{Objects: len(v.intact), Bytes: v.done.Load(), Problems: append([]string{}, slices.Sorted(maps.Keys(v.problems))...)}
	for _, n := range names {
		if !current[n.Series] {
			continue
		}
		if result.Points++; restorable[n] {
			result.Restorable, result.Newest = result.Restorable+1, n.String()
		}
	}
	return result
}

// note records damage, and returns other errors.
func (v *verifier) note(err error) error {
	if !extent.IsDamage(err) {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.problems[err.Error()] = v.series
	return nil
}

func (v *verifier) verifySeries(ctx context.Context, names []point.Name, restorable map[point.Name]bool) error {
	v.series = names[0].Series
	badPacks, broken := map[int64]bool{}, map[extent.Key]bool{}
	for p, err := range point.Replay(ctx, v.root, names) {
		if err != nil {
			return v.note(err)
		}
		if err := v.verifyPacks(ctx, p.Change, badPacks); err != nil {
			return err
		}
		changed := slices.Concat(point.SortedKeys(p.Change.Partitions), point.SortedKeys(p.Change.Heads), point.SortedKeys(broken))
		slices.SortFunc(changed, extent.Key.Compare)
		clear(broken)
		err := inParallel(ctx, slices.Compact(changed), func(ctx context.Context, k extent.Key) error {
			intact, err := v.verifyRefs(ctx, k, p.Refs(k))
			v.mu.Lock()
			defer v.mu.Unlock()
			if !intact || slices.ContainsFunc(p.Partitions[k].Pieces, func(piece point.Piece) bool { return badPacks[piece.Pack] }) {
				broken[k] = true
			}
			return err
		})
		if err != nil {
			return err
		}
		restorable[p.Name] = len(broken) == 0
	}
	return nil
}

// verifyPacks reads the new pieces of a point.
func (v *verifier) verifyPacks(ctx context.Context, c *point.Change, bad map[int64]bool) error {
	packs := map[int64][]extent.Part{}
	for _, part := range c.Partitions {
		for _, piece := range part.Pieces {
			packs[piece.Pack] = append(packs[piece.Pack], piece.Part)
			v.done.Add(piece.Size)
		}
	}
	return inParallel(ctx, slices.Sorted(maps.Keys(packs)), func(ctx context.Context, pack int64) error {
		err := point.CheckParts(ctx, v.root, c.Name.Series.PackKey(pack), packs[pack])
		v.mu.Lock()
		bad[pack] = err != nil
		v.mu.Unlock()
		return v.note(err)
	})
}

func (v *verifier) verifyRefs(ctx context.Context, k extent.Key, refs []extent.Ref) (all bool, err error) {
	all = true
	for _, ref := range refs {
		o := object{k, ref}
		v.mu.Lock()
		intact, known := v.intact[o.path()]
		v.mu.Unlock()
		if !known {
			if intact, err = v.verifyObject(ctx, o); err != nil {
				return false, err
			}
			v.judge(o, intact)
		}
		all = all && intact
	}
	return all, nil
}

func (v *verifier) judge(o object, intact bool) {
	v.done.Add(o.ObjectSize())
	v.mu.Lock()
	defer v.mu.Unlock()
	v.intact[o.path()] = intact
}

func (v *verifier) verifyObject(ctx context.Context, o object) (intact bool, _ error) {
	if _, err := o.read(ctx, v.root, io.Discard); err != nil || o.Level == 0 {
		return err == nil, v.note(err)
	}
	refs, err := extent.Objects{Store: v.root, Key: o.key}.Page(ctx, o.Ref)
	if err != nil {
		return false, v.note(err)
	}
	return v.verifyRefs(ctx, o.key, refs)
}

package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// wholeObject is the position in the id of an object, as opposed to a piece of a pack.
const wholeObject = -1

// lossID is an element of Plan.Lost.
func lossID(object string, pos int64) uint64 { return xxh3.HashStringSeed(object, uint64(pos)) }

// survey finds faulty objects before anything is written. A plan that allows loss must know all of
// them, which takes a download of everything. Otherwise listings find the missing ones.
func (r *restorer) survey(ctx context.Context) error {
	s := surveyor{root: r.Source, point: r.point, tiered: r.tiered}
	switch {
	case r.Draft && r.Plan.AllowLoss:
		s.probe = download
		err := s.run(ctx)
		r.Plan.Lost = slices.Sorted(maps.Keys(s.faults))
		return err
	case (r.Draft || r.DryRun) && !r.Plan.AllowLoss:
		return s.checkListed(ctx)
	}
	return nil
}

// CheckListed returns an *extent.DamageError if an object of a point's partitions is missing or
// too short. It downloads only pages.
func CheckListed(ctx context.Context, root objstore.Store, p *point.Point) error {
	return (&surveyor{root: root, point: p}).checkListed(ctx)
}

// surveyor differs from point.Checker in that it tells the faulty pieces of a pack from the others.
type surveyor struct {
	root  objstore.Store
	point *point.Point
	// tiered heads are copied whole, also what their first page lists below the log start.
	tiered map[extent.Key]extent.Head
	probe  point.Probe

	mu     sync.Mutex
	faults map[uint64]error
}

// download is a point.Probe that outlasts a broken transfer.
func download(ctx context.Context, _ string, _ int64, read func(context.Context) error) (err error) {
	for range 3 {
		if err = read(ctx); err == nil || extent.IsDamage(err) {
			break
		}
	}
	return err
}

func (s *surveyor) checkListed(ctx context.Context) error {
	listing, prefixes := &extent.Sizes{Root: s.root}, map[string]bool{}
	for k, part := range s.point.Partitions {
		if len(s.point.Refs(k)) > 0 {
			prefixes[path.Dir(path.Clean(k.Prefix()))+"/"] = true
		}
		if len(part.Pieces) > 0 {
			prefixes[path.Dir(s.point.Name.Series.PackKey(0))+"/"] = true
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		if _, err := listing.Add(ctx, prefix); err != nil {
			return err
		}
	}
	s.probe = listing.Probe
	if err := s.run(ctx); err != nil || len(s.faults) == 0 {
		return err
	}
	first := s.faults[slices.Min(slices.Collect(maps.Keys(s.faults)))]
	if len(s.faults) > 1 {
		return fmt.Errorf("%w (further faults: %d)", first, len(s.faults)-1)
	}
	return first
}

func (s *surveyor) run(ctx context.Context) (err error) {
	s.faults = map[uint64]error{}
	var objects []object
	packs := map[int64][]piece{}
	for _, k := range s.point.Keys() {
		refs, from := neededRefs(s.point, s.tiered, k)
		if objects, err = s.collect(ctx, objects, k, refs, from); err != nil {
			return err
		}
		for _, p := range s.point.Partitions[k].Pieces {
			packs[p.Pack] = append(packs[p.Pack], piece{k, p})
		}
	}
	err = xsync.Each(ctx, workers, objects, func(ctx context.Context, o object) error {
		return s.noteObject(o, s.probe(ctx, o.path(), o.ObjectSize(), func(ctx context.Context) error {
			_, err := extent.Objects{Store: s.root, Key: o.key}.Verify(ctx, o.Ref, io.Discard)
			return err
		}))
	})
	if err != nil {
		return err
	}
	return xsync.Each(ctx, workers, slices.Sorted(maps.Keys(packs)), func(ctx context.Context, pack int64) error {
		return s.checkPack(ctx, s.point.Name.Series.PackKey(pack), packs[pack])
	})
}

// neededRefs returns the Refs of a partition, and the offset above which a restore needs what they name.
func neededRefs(p *point.Point, tiered map[extent.Key]extent.Head, k extent.Key) (_ []extent.Ref, from int64) {
	if head, stays := tiered[k]; stays {
		return head.Refs, -1
	}
	return p.Refs(k), p.Partitions[k].Start
}

// collect adds the objects that can be reached.
func (s *surveyor) collect(ctx context.Context, objects []object, k extent.Key, refs []extent.Ref, from int64) (_ []object, err error) {
	for _, ref := range refs[extent.Search(refs, from):] {
		if objects = append(objects, object{k, ref}); ref.Level == 0 {
			continue
		}
		inner, err := extent.Objects{Store: s.root, Key: k}.Page(ctx, ref)
		if err := s.noteObject(object{k, ref}, err); err != nil {
			return nil, err
		}
		if objects, err = s.collect(ctx, objects, k, inner, from); err != nil {
			return nil, err
		}
	}
	return objects, nil
}

type piece struct {
	key extent.Key
	point.Piece
}

// checkPack looks at single pieces only if the pack exists and has a fault.
func (s *surveyor) checkPack(ctx context.Context, pack string, pieces []piece) error {
	err := s.probePieces(ctx, pack, pieces...)
	if !extent.IsDamage(err) || errors.Is(err, objstore.ErrNotFound) {
		return s.note(lossID(pack, wholeObject), pieces[0].key, pieces[0].Base, pieces[0].End, err)
	}
	for _, p := range pieces {
		if err := s.note(lossID(pack, p.Pos), p.key, p.Base, p.End, s.probePieces(ctx, pack, p)); err != nil {
			return err
		}
	}
	return nil
}

func (s *surveyor) probePieces(ctx context.Context, pack string, pieces ...piece) error {
	var size int64
	var parts []extent.Part
	for _, p := range pieces {
		parts, size = append(parts, p.Part), max(size, p.Pos+p.Size)
	}
	return s.probe(ctx, pack, size, func(ctx context.Context) error { return point.CheckParts(ctx, s.root, pack, parts) })
}

func (s *surveyor) noteObject(o object, err error) error {
	return s.note(lossID(o.path(), wholeObject), o.key, o.Base, o.End, err)
}

// note records damage, and returns other errors.
func (s *surveyor) note(id uint64, k extent.Key, base, end int64, err error) error {
	if !extent.IsDamage(err) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[id] = fmt.Errorf("%w (needed for the offsets %d to %d of %s-%d)", err, base, end-1, s.point.Image.TopicByID(k.TopicID).Name, k.Partition)
	return nil
}

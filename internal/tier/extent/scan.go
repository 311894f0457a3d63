package extent

import (
	"context"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/storage/logfile"
)

// Data is the folder of all extents and pages.
const Data = "data/"

// ParsePath is the inverse of Objects.Path.
func ParsePath(path string) (k Key, n Name, ok bool) {
	names := strings.Split(path, "/")
	if len(names) != 4 {
		return k, n, false
	}
	// The comparison finds all errors.
	partition, _ := strconv.ParseInt(names[2], 10, 32)
	k.TopicID, _ = metadata.ParseUUID(names[1])
	k.Partition = int32(partition)
	n, _ = ParseName(names[3])
	return k, n, Objects{Key: k}.Path(n) == path
}

// Listing has the objects of a partition, with their sizes.
type Listing struct {
	Key   Key
	Sizes map[Name]int64
}

// ListObjects iterates over the partitions that have objects below a prefix. An error ends the loop.
func ListObjects(ctx context.Context, root objstore.Store, prefix string) iter.Seq2[Listing, error] {
	return func(yield func(Listing, error) bool) {
		var l Listing
		for o, err := range root.List(ctx, prefix) {
			if err != nil {
				yield(Listing{}, err)
				return
			}
			k, n, ok := ParsePath(o.Key)
			if !ok {
				continue
			}
			if l.Sizes == nil || k != l.Key {
				if l.Sizes != nil && !yield(l, nil) {
					return
				}
				l = Listing{k, map[Name]int64{}}
			}
			l.Sizes[n] = o.Size
		}
		if l.Sizes != nil {
			yield(l, nil)
		}
	}
}

// List returns the sizes of the partition's objects.
func (o Objects) List(ctx context.Context) (map[Name]int64, error) {
	for l, err := range ListObjects(ctx, o.Store, o.Key.Prefix()) {
		return l.Sizes, err
	}
	return nil, nil
}

// Scan builds a head from the objects alone. Its Claim is above theirs.
//
//  1. Each offset comes from the newest object that has it. Older ones are garbage.
//  2. Older objects of another history are left out.
//  3. Offsets that no object has get a Ref to an object that does not exist.
//
// Records below the log start come back, unless their objects were deleted.
func (o Objects) Scan(ctx context.Context, sizes map[Name]int64) (Head, error) {
	return o.newScan(sizes).run(ctx)
}

// Rebuild is Scan for a partition that still has replicas. These delete what lies below the start
// of a head. So it starts where the uploads saw the log start, with a gap if no object is there.
func (o Objects) Rebuild(ctx context.Context, sizes map[Name]int64) (Head, error) {
	s := o.newScan(sizes)
	h, err := s.run(ctx)
	if s.start < h.Start {
		h.Refs = slices.Insert(h.Refs, 0, lost(s.start, h.Start, h.Refs[0]))
		h.Start = s.start
	}
	return h, err
}

func (o Objects) newScan(sizes map[Name]int64) *scan {
	return &scan{Objects: o, sizes: sizes, inPage: map[Name]bool{}, head: Head{Key: o.Key}}
}

func (s *scan) run(ctx context.Context) (Head, error) {
	for _, name := range slices.Backward(slices.SortedFunc(maps.Keys(s.sizes), Name.Compare)) {
		s.head.Claim = max(s.head.Claim, name.Claim+1)
		if s.inPage[name] {
			continue
		}
		if err := s.add(ctx, name); err != nil && !IsDamage(err) {
			return Head{}, err
		}
	}
	if err := s.cutOtherHistory(ctx); err != nil {
		return Head{}, err
	}
	s.fillGaps()
	if len(s.head.Refs) == 0 {
		return s.head, nil
	}
	refs, err := s.ExpandEnds(ctx, s.head.Refs)
	if err != nil {
		return Head{}, err
	}
	s.head.Refs, s.head.Start, s.head.End = refs, refs[0].Base, refs[len(refs)-1].End
	return s.head, nil
}

type scan struct {
	Objects
	sizes  map[Name]int64
	inPage map[Name]bool
	// head has gaps until step 3.
	head Head
	// start is the highest log start that an upload has seen.
	start int64
}

// add is step 1 for an object that is older than all before.
func (s *scan) add(ctx context.Context, name Name) error {
	ref, err := s.Trailer(ctx, name, s.sizes[name])
	if err != nil {
		return err
	}
	if ref.Level > 0 {
		return s.addPage(ctx, ref)
	}
	footer, err := s.Footer(ctx, ref)
	if err != nil || footer.Key != s.Key {
		return err
	}
	state, err := s.State(ctx, ref, footer)
	if err != nil {
		return err
	}
	if s.head.Topic = footer.Topic; len(state.Epochs) > 0 {
		s.start = max(s.start, state.Epochs[0].Start)
	}
	index := ref.Index
	ref = footer.ref(math.MaxInt64) // the time of the upload is not known, so it does not expire by time
	ref.Name, ref.Index = name, index
	for _, free := range s.uncovered(footer.Base, footer.End) {
		ref.Decided, ref.Epoch = free[1], state.EpochBefore(free[1])
		s.insert(Between([]Ref{ref}, free[0], free[1])[0])
	}
	return nil
}

// addPage takes a page only if all that it lists still counts. Otherwise its extents stand for themselves.
func (s *scan) addPage(ctx context.Context, page Ref) error {
	inner, err := s.wholePage(ctx, page)
	if err != nil || len(inner) == 0 {
		return err
	}
	name := page.Name
	page, _ = NewPage(inner)
	if page.Name = name; !slices.Equal(s.uncovered(page.Base, page.End), [][2]int64{{page.Base, page.End}}) {
		return nil
	}
	var names []Name
	for r, err := range s.Walk(ctx, inner, -1) {
		if _, exists := s.sizes[r.Name]; err != nil || !exists {
			return err
		}
		names = append(names, r.Name)
	}
	for _, n := range names {
		s.inPage[n] = true
	}
	s.insert(page)
	return nil
}

// uncovered returns the ranges between two offsets that no Ref has yet.
func (s *scan) uncovered(base, end int64) (free [][2]int64) {
	for _, r := range s.head.Refs[Search(s.head.Refs, base):] {
		if r.Base >= end {
			break
		}
		if r.Base > base {
			free = append(free, [2]int64{base, r.Base})
		}
		base = r.End
	}
	if base < end {
		free = append(free, [2]int64{base, end})
	}
	return free
}

func (s *scan) insert(r Ref) {
	s.head.Refs = slices.Insert(s.head.Refs, Search(s.head.Refs, r.Base), r)
}

// cutOtherHistory is step 2. After an unclean election the newer objects may end below the older ones.
func (s *scan) cutOtherHistory(ctx context.Context) error {
	refs := s.head.Refs
	for i := 1; i < len(refs); i++ {
		newer := refs[i-1]
		if newer.Decided != newer.End || newer.Name.Claim <= refs[i].Name.Claim {
			continue
		}
		inner, j, err := s.Expand(ctx, refs[i:i+1], refs[i].Base)
		if err != nil {
			return err
		}
		_, state, err := s.FooterAndState(ctx, inner[j])
		if err != nil && !IsDamage(err) {
			return err
		}
		if err == nil && state.EpochBefore(newer.End) != newer.Epoch {
			s.head.Refs = refs[:i]
			break
		}
	}
	return nil
}

// fillGaps is step 3. A gap below the log start is no loss: what lies before it has expired.
func (s *scan) fillGaps() {
	var refs []Ref
	for _, r := range s.head.Refs {
		switch n := len(refs); {
		case n == 0 || refs[n-1].End == r.Base:
		case r.Base <= s.start:
			refs = nil
		default:
			refs = append(refs, lost(refs[n-1].End, r.Base, r))
		}
		refs = append(refs, r)
	}
	s.head.Refs = refs
}

// lost returns a Ref for offsets without an object. It expires with the next one. No leader has claim 0.
func lost(base, end int64, next Ref) Ref {
	next.Name, next.Level, next.Index = Name{Sequence: base}, 0, Part{Size: 1}
	next.Base, next.End, next.Bytes, next.Extents = base, end, 0, 1
	return next
}

// IsLost tells whether Scan has found no object for the offsets.
func (r *Ref) IsLost() bool { return r.Name.Claim == 0 && r.Name.Random == 0 }

// EpochBefore is the function of that name for the log at the time of the upload.
func (s *State) EpochBefore(offset int64) int32 {
	epochs := logfile.EpochCache{Entries: s.Epochs}
	return max(0, epochs.At(offset-1))
}

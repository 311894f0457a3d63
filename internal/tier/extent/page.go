package extent

import (
	"context"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// NewPage returns the object that lists refs. The caller sets the Name.
func NewPage(refs []Ref) (page Ref, data []byte) {
	page = refs[len(refs)-1]
	page.Base, page.Bytes, page.Extents = refs[0].Base, 0, 0
	for _, r := range refs {
		page.Level, page.MaxTimestamp, page.Time = max(page.Level, r.Level+1), max(page.MaxTimestamp, r.MaxTimestamp), max(page.Time, r.Time)
		page.Bytes, page.Extents = page.Bytes+r.Bytes, page.Extents+r.Extents
	}
	data = appendList(kbin.AppendInt16(nil, version), refs, (*Ref).append)
	page.Index = partOf(0, data)
	return page, appendTrailer(data, &page)
}

// maxPages limits the Refs of a head, in multiples of the Refs of a page.
const maxPages = 12

// NextPage returns the index of n Refs of a head that should become a page, or -1. They have one
// level, so depth and head grow with the logarithm of the history. Only a head that many
// interrupted compactions have split gets a page of mixed levels. The first n Refs stay for
// retention, and the last for the next upload. Gaps stay too, for Head.WholeEnd.
func NextPage(refs []Ref, n int) int {
	best, bestLevel := -1, int8(0)
	for i := n; i+n < len(refs); i++ {
		if slices.ContainsFunc(refs[i:i+n], func(r Ref) bool { return r.IsLost() }) {
			continue
		}
		low, high := refs[i].Level, refs[i].Level
		for _, r := range refs[i : i+n] {
			low, high = min(low, r.Level), max(high, r.Level)
		}
		if low == high {
			return i
		}
		if len(refs) > maxPages*n && (best < 0 || high < bestLevel) {
			best, bestLevel = i, high
		}
	}
	return best
}

// Page reads the Refs of a page.
func (o Objects) Page(ctx context.Context, page Ref) ([]Ref, error) {
	refs, err := o.wholePage(ctx, page)
	return Between(refs, page.Base, page.End), err
}

// Between cuts refs to the offsets from base up to end.
func Between(refs []Ref, base, end int64) (cut []Ref) {
	for _, r := range refs {
		whole := r.End - r.Base
		if r.Base, r.End = max(r.Base, base), min(r.End, end); r.Base >= r.End {
			continue
		}
		if part := r.End - r.Base; part < whole { // or retention.bytes would count them twice
			r.Bytes = int64(float64(r.Bytes) * float64(part) / float64(whole))
		}
		cut = append(cut, r)
	}
	return cut
}

func (o Objects) wholePage(ctx context.Context, page Ref) ([]Ref, error) {
	return decode(ctx, o, page.Name, page.Index, func(src []byte) (refs []Ref, err error) {
		err = parse(src, func(r *kbin.Reader) { refs = readList(r, (*Ref).read) })
		return refs, err
	})
}

// Expand replaces pages by their Refs until the extent with the offset is in the list. It
// returns that list and the extent's index, as Search does. refs is not changed.
func (o Objects) Expand(ctx context.Context, refs []Ref, offset int64) ([]Ref, int, error) {
	for {
		i := Search(refs, offset)
		if i == len(refs) || refs[i].Level == 0 {
			return refs, i, nil
		}
		inner, err := o.Page(ctx, refs[i])
		if err != nil {
			return nil, 0, err
		}
		refs = slices.Concat(refs[:i], inner, refs[i+1:])
	}
}

// ExpandEnds makes the first and the last of refs extents, as a Head needs them.
func (o Objects) ExpandEnds(ctx context.Context, refs []Ref) (_ []Ref, err error) {
	for _, offset := range []int64{refs[0].Base, refs[len(refs)-1].End - 1} {
		if refs, _, err = o.Expand(ctx, refs, offset); err != nil {
			break
		}
	}
	return refs, err
}

// Walk iterates over the pages and extents that end above from, each page before its content.
// An error ends the loop.
func (o Objects) Walk(ctx context.Context, refs []Ref, from int64) iter.Seq2[Ref, error] {
	return func(yield func(Ref, error) bool) { o.walk(ctx, refs, from, yield) }
}

func (o Objects) walk(ctx context.Context, refs []Ref, from int64, yield func(Ref, error) bool) bool {
	for _, r := range refs[Search(refs, from):] {
		if !yield(r, nil) {
			return false
		}
		if r.Level == 0 {
			continue
		}
		inner, err := o.Page(ctx, r)
		if err != nil {
			yield(r, err)
		}
		if err != nil || !o.walk(ctx, inner, from, yield) {
			return false
		}
	}
	return true
}

// Extents is Walk without the pages.
func (o Objects) Extents(ctx context.Context, refs []Ref, from int64) iter.Seq2[Ref, error] {
	return func(yield func(Ref, error) bool) {
		o.walk(ctx, refs, from, func(r Ref, err error) bool { return r.Level > 0 && err == nil || yield(r, err) })
	}
}

package extent

import (
	"cmp"
	"fmt"
	"sort"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Name names an object among those of its partition. Random keeps a copy of a cluster from
// overwriting the objects of the original.
type Name struct {
	Claim, Sequence int64
	Random          uint64
}

func (n Name) String() string { return fmt.Sprintf("%08d-%010d-%016x", n.Claim, n.Sequence, n.Random) }

// Compare orders names by the time of their uploads.
func (n Name) Compare(other Name) int {
	return cmp.Or(cmp.Compare(n.Claim, other.Claim), cmp.Compare(n.Sequence, other.Sequence), cmp.Compare(n.Random, other.Random))
}

// ParseName is the inverse of Name.String.
func ParseName(text string) (n Name, ok bool) {
	_, err := fmt.Sscanf(text, "%d-%d-%x", &n.Claim, &n.Sequence, &n.Random)
	return n, err == nil && n.String() == text
}

// Ref names an extent, or a page of Refs, and sums up what it has.
type Ref struct {
	Name Name
	// Level is 0 for an extent. A page is one level above its highest Ref.
	Level int8
	// Index is the footer of an extent, or the list of a page.
	Index Part
	// It covers the offsets from Base up to End, with Bytes of batches in so many Extents.
	// After a repair the object may have more offsets. They do not count.
	Base, End, Bytes, Extents int64
	// MaxTimestamp is that of the records. Time is what retention counts from: the same, or the
	// time of the upload if the records have none.
	MaxTimestamp, Time int64
	// All its transactions ended below Decided. Epoch is the leader epoch of the offset before.
	Decided int64
	Epoch   int32
}

// ObjectSize is the size of the whole object.
func (r *Ref) ObjectSize() int64 { return r.Index.Pos + r.Index.Size + trailerLen }

// Trailer is the last part of the object.
func (r *Ref) Trailer() Part { return partOf(r.Index.Pos+r.Index.Size, appendTrailer(nil, r)) }

// Log is what Matches needs of a replica.
type Log interface {
	StartOffset() int64
	EndOffset() int64
	EpochAt(offset int64) int32
}

// EpochBefore returns the value of Ref.Epoch. A replica that copied a compacted log does not
// know where epoch 0 began.
func EpochBefore(log Log, decided int64) int32 { return max(0, log.EpochAt(decided-1)) }

// Matches tells whether this and all earlier Refs are right for a log. Two logs with the same
// leader epoch at one offset are equal up to there.
func (r *Ref) Matches(log Log) bool {
	return r.Decided <= log.EndOffset() && EpochBefore(log, r.Decided) == r.Epoch || r.End <= log.StartOffset()
}

// Search returns the index of the first of refs that ends above offset, or len(refs).
func Search(refs []Ref, offset int64) int {
	return sort.Search(len(refs), func(i int) bool { return refs[i].End > offset })
}

func (r *Ref) numbers() []*int64 {
	return []*int64{&r.Name.Claim, &r.Name.Sequence, &r.Base, &r.End, &r.Bytes, &r.Extents, &r.MaxTimestamp, &r.Time, &r.Decided}
}

func (r *Ref) append(dst []byte) []byte {
	dst = kbin.AppendInt64(appendNumbers(dst, r.numbers()...), int64(r.Name.Random))
	return r.Index.append(kbin.AppendInt8(kbin.AppendInt32(dst, r.Epoch), r.Level))
}

func (r *Ref) read(src *kbin.Reader) {
	readNumbers(src, r.numbers()...)
	r.Name.Random, r.Epoch, r.Level = uint64(src.Int64()), src.Int32(), src.Int8()
	r.Index.read(src)
}

// Package extent is the format of a partition's records in a bucket.
//
// An extent is an immutable object with whole, unchanged batches. A Head lists the extents of
// a partition, the older ones through pages. Each reference has the checksum of what it names,
// from the head down to a block of batches. So a damaged or foreign object is never taken for
// the right one. docs/formats.md has the bytes.
//
// Start reading at Head, then Footer and Objects.
package extent

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/metadata"
)

// Key identifies a partition.
type Key struct {
	TopicID   metadata.UUID
	Partition int32
}

// Prefix is the beginning of the keys of the partition's objects.
func (k Key) Prefix() string {
	return fmt.Sprintf("%s%s/%d/", Data, metadata.FormatUUID(k.TopicID), k.Partition)
}

// Compare orders keys by topic id and partition.
func (k Key) Compare(other Key) int {
	return cmp.Or(bytes.Compare(k.TopicID[:], other.TopicID[:]), cmp.Compare(k.Partition, other.Partition))
}

// Append encodes the key.
func (k Key) Append(dst []byte) []byte {
	return kbin.AppendInt32(kbin.AppendUuid(dst, k.TopicID), k.Partition)
}

// ReadKey decodes what Key.Append wrote.
func ReadKey(r *kbin.Reader) Key { return Key{r.Uuid(), r.Int32()} }

// Head says what the bucket has of a partition. Refs is replaced, never changed in place.
type Head struct {
	Key
	Topic string
	// Claim rises with each leader that takes over, Version with each change.
	Claim, Version int64
	// Sequence numbers the objects of the claim. Those below it are named by the head, or never
	// will be.
	Sequence int64
	// Dropped counts the objects that became garbage, so that idle partitions need no listing.
	Dropped int64
	// Start is the log start, which may lie inside the first extent. End is the tiered end.
	Start, End int64
	// Below Floor the bucket may be compacted differently from a replica, so all replicas evict
	// these offsets.
	Floor int64
	// Cleaned is the offset up to which the extents are compacted, CleanBytes their size.
	Cleaned, CleanBytes int64
	// Tiered lets replicas evict. Without it the extents are only a backup.
	Tiered bool
	// Retired means that the topic is deleted, or no longer uses the bucket.
	Retired bool
	// Refs has no gaps, and reaches from Start or below to End. The last is an extent, and so is
	// the first unless From has cut the head.
	Refs []Ref
}

// Size returns the bytes of all batches, and the number of extents.
func (h *Head) Size() (bytes, extents int64) {
	for i := range h.Refs {
		bytes, extents = bytes+h.Refs[i].Bytes, extents+h.Refs[i].Extents
	}
	return bytes, extents
}

// Last returns the newest extent, if there is one.
func (h *Head) Last() (Ref, bool) {
	if len(h.Refs) == 0 {
		return Ref{}, false
	}
	return h.Refs[len(h.Refs)-1], true
}

// From returns the head with a later Start, which is below End, and without the Refs before it.
func (h *Head) From(start int64) Head {
	cut, first := *h, Search(h.Refs, start)
	cut.Start, cut.Refs = start, h.Refs[first:]
	for _, r := range h.Refs[:first] {
		cut.CleanBytes = max(0, cut.CleanBytes-r.Bytes)
	}
	return cut
}

// WholeEnd returns the offset up to which the extents have no gap, seen from an offset.
func (h *Head) WholeEnd(from int64) int64 {
	for _, r := range h.Refs[Search(h.Refs, from):] {
		if r.IsLost() {
			return r.Base
		}
	}
	return h.End
}

// Matches tells whether all extents are right for a log.
func (h *Head) Matches(log Log) bool {
	if last, ok := h.Last(); ok {
		return last.Matches(log)
	}
	return h.End <= log.EndOffset()
}

// Settled tells whether no later head can add the object, except by a repair.
func (h *Head) Settled(n Name) bool {
	return n.Claim < h.Claim || n.Claim == h.Claim && n.Sequence < h.Sequence
}

// Check finds gaps and overlaps.
func (h *Head) Check() error {
	next := h.Start
	if len(h.Refs) > 0 {
		next = min(next, h.Refs[0].Base)
	}
	for i := range h.Refs {
		r := &h.Refs[i]
		if r.Base != next || r.End <= r.Base || !h.Settled(r.Name) {
			return fmt.Errorf("object %s of %s-%d has the offsets %d to %d after %d", r.Name, h.Topic, h.Partition, r.Base, r.End, next)
		}
		next = r.End
	}
	if next != h.End || h.Start > h.End {
		return fmt.Errorf("the head of %s-%d reaches from %d to %d, and its extents to %d", h.Topic, h.Partition, h.Start, h.End, next)
	}
	return nil
}

// version begins heads, footers and pages.
const version = 1

func (h *Head) numbers() []*int64 {
	return []*int64{&h.Claim, &h.Version, &h.Sequence, &h.Dropped, &h.Start, &h.End, &h.Floor, &h.Cleaned, &h.CleanBytes}
}

// Append encodes the head.
func (h *Head) Append(dst []byte) []byte {
	dst = kbin.AppendString(h.Key.Append(kbin.AppendInt16(dst, version)), h.Topic)
	dst = appendNumbers(dst, h.numbers()...)
	return appendList(kbin.AppendBool(kbin.AppendBool(dst, h.Tiered), h.Retired), h.Refs, (*Ref).append)
}

// ParseHead decodes what Head.Append wrote.
func ParseHead(src []byte) (h Head, err error) {
	err = parse(src, func(r *kbin.Reader) {
		h.Key, h.Topic = ReadKey(r), r.String()
		readNumbers(r, h.numbers()...)
		h.Tiered, h.Retired, h.Refs = r.Bool(), r.Bool(), readList(r, (*Ref).read)
	})
	if err != nil {
		return Head{}, fmt.Errorf("head of a partition: %w", err)
	}
	return h, h.Check()
}

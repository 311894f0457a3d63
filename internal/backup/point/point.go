// Package point is the format of restore points in a bucket, and reads them.
//
// A point is the whole cluster at one moment: its metadata, and for each partition a range of
// offsets. The older records of that range are in the extents of a head. The newer ones, its tail,
// are in packs, which many partitions share. A series of points needs no point or pack of another
// series. docs/formats.md has the bytes.
//
// Start reading at Point, then change.go and read.go.
package point

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// Point is a restore point.
type Point struct {
	Name Name
	// Image has no brokers, and its topics have no partitions.
	Image *metadata.Image
	// Heads is the whole catalog, also its heads of deleted topics.
	Heads      map[extent.Key]extent.Head
	Partitions map[extent.Key]Partition
	// Change is what its own object says.
	Change *Change
}

// OfHeads returns a point without packs. It has the partitions whose heads have records.
func OfHeads(name Name, img *metadata.Image, heads []extent.Head) *Point {
	p := &Point{name, img, map[extent.Key]extent.Head{}, map[extent.Key]Partition{}, &Change{Name: name}}
	for _, h := range heads {
		if last, ok := h.Last(); ok && h.Start < h.End {
			p.Heads[h.Key] = h
			p.Partitions[h.Key] = Partition{Range: Range{Start: h.Start, Tail: h.End, End: h.End, LeaderEpoch: last.Epoch, Replicas: 1}}
		}
	}
	return p
}

// Partition is a partition in a point.
type Partition struct {
	Range
	// Pieces reach without gaps from Tail or below to End.
	Pieces []Piece
}

// Range says what a point has of a partition.
type Range struct {
	// The offsets from Start up to Tail are in the head, those up to End in packs.
	Start, Tail, End      int64
	LeaderEpoch, Replicas int32
}

// Piece is a run of whole batches in a pack, which no compaction has touched.
type Piece struct {
	Pack int64
	extent.Part
	// It has the offsets from Base up to End. Its first batch may begin below Base.
	Base, End int64
}

// Extend adds newer pieces, and drops those that the Range no longer needs.
func (p *Partition) Extend(pieces []Piece) {
	if p.Tail == p.End || len(pieces) > 0 && pieces[0].Base <= p.Tail {
		p.Pieces = nil // an unclean election may have replaced their records
	}
	p.Pieces = append(p.Pieces, pieces...)
	for len(p.Pieces) > 0 && p.Pieces[0].End <= p.Tail {
		p.Pieces = p.Pieces[1:]
	}
}

// Keys returns the keys of Partitions in order.
func (p *Point) Keys() []extent.Key { return SortedKeys(p.Partitions) }

// SortedKeys returns the keys of a map in order.
func SortedKeys[V any](m map[extent.Key]V) []extent.Key {
	return slices.SortedFunc(maps.Keys(m), extent.Key.Compare)
}

// Refs returns the extents and pages that have a partition's offsets below Tail.
func (p *Point) Refs(k extent.Key) []extent.Ref {
	part, refs := p.Partitions[k], p.Heads[k].Refs
	if part.Start == part.Tail {
		return nil
	}
	return refs[extent.Search(refs, part.Start):]
}

// Size returns about how many bytes a partition has in extents and in packs.
func (p *Point) Size(k extent.Key) (head, tail int64) {
	for _, r := range p.Refs(k) {
		head += r.Bytes
	}
	for _, piece := range p.Partitions[k].Pieces {
		tail += piece.Size
	}
	return head, tail
}

// apply makes p the next point of its series.
func (p *Point) apply(c *Change, topics []string) (err error) {
	p.Name, p.Change = c.Name, c
	if c.Metadata != nil {
		if p.Image, err = parseMetadata(c.Metadata); err != nil {
			return err
		}
		maps.DeleteFunc(p.Partitions, func(k extent.Key, _ Partition) bool { return p.Image.TopicByID(k.TopicID) == nil })
	}
	for _, k := range c.Dropped {
		delete(p.Heads, k)
	}
	maps.Copy(p.Heads, c.Heads)
	for _, k := range SortedKeys(c.Partitions) {
		if t := p.Image.TopicByID(k.TopicID); t != nil && len(topics) > 0 && !slices.Contains(topics, t.Name) {
			continue
		}
		part := Partition{c.Partitions[k].Range, p.Partitions[k].Pieces}
		part.Extend(c.Partitions[k].Pieces)
		if p.Partitions[k] = part; !p.complete(k) {
			return fmt.Errorf("the restore point is incomplete: partition %s lacks some of its records, or its topic is not in the point's metadata", k.Prefix())
		}
	}
	return nil
}

// complete tells whether head and pieces cover the range of a partition.
func (p *Point) complete(k extent.Key) bool {
	part, head := p.Partitions[k], p.Heads[k]
	next := part.Tail
	for i, piece := range part.Pieces {
		if piece.Base > next || i > 0 && piece.Base < next || piece.Size <= 0 || piece.Size > maxObject {
			return false
		}
		next = piece.End
	}
	inHead := part.Start == part.Tail || head.Start <= part.Start && part.Start < part.Tail && part.Tail == head.End
	return inHead && next == part.End && part.Replicas > 0 && p.Image.TopicByID(k.TopicID) != nil
}

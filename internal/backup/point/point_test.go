package point

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

var partition = extent.Key{TopicID: metadata.UUID{1}}

// change returns a point of one partition without a head. Its pieces lie between the bounds.
func change(number, tail, end int64, bounds ...int64) *Change {
	part := Partition{Range: Range{Start: tail, Tail: tail, End: end, Replicas: 1}}
	for i := 1; i < len(bounds); i++ {
		part.Pieces = append(part.Pieces, Piece{Pack: number, Part: extent.Part{Size: 1}, Base: bounds[i-1], End: bounds[i]})
	}
	return &Change{
		Name: Name{Number: number}, Partitions: map[extent.Key]Partition{partition: part},
		Metadata: AppendMetadata(nil, &metadata.TopicRecord{Name: "t", TopicID: partition.TopicID}),
	}
}

func TestPiecesOfTheNextPoint(t *testing.T) {
	for name, c := range map[string]struct {
		next  *Change
		packs []int64 // nil: an error
	}{
		"continued":      {change(1, 0, 6, 4, 6), []int64{0, 0, 1}},
		"tail moved":     {change(1, 3, 4), []int64{0}},
		"replaced":       {change(1, 0, 3, 0, 3), []int64{1}},
		"emptied":        {change(1, 1, 1), []int64{}},
		"gap":            {next: change(1, 0, 6, 5, 6)},
		"overlap":        {next: change(1, 0, 6, 3, 6)},
		"short":          {next: change(1, 0, 7, 4, 6)},
		"point left out": {next: change(2, 0, 6, 4, 6)},
	} {
		p, err := (*Point)(nil).next(change(0, 0, 4, 0, 2, 4), nil)
		if err != nil {
			t.Fatal(err)
		}
		var packs []int64
		if p, err = p.next(c.next, nil); err == nil {
			for _, piece := range p.Partitions[partition].Pieces {
				packs = append(packs, piece.Pack)
			}
		}
		if extent.IsDamage(err) != (c.packs == nil) || !slices.Equal(packs, c.packs) {
			t.Errorf("%s: packs %v, %v; want %v", name, packs, err, c.packs)
		}
	}
}

func TestEveryByteOfAPointIsChecked(t *testing.T) {
	good := change(0, 0, 4, 0, 2, 4).Encode()
	if c, err := parseChange(Name{}, good); err != nil || !slices.Equal(c.Encode(), good) {
		t.Fatal("the point does not come back: ", err)
	}
	seal := func(body []byte) []byte { return binary.BigEndian.AppendUint32(slices.Clone(body), Checksum(body)) }
	for i := range len(good) - 4 {
		flipped := slices.Clone(good)
		flipped[i] ^= 0x40
		for _, bad := range [][]byte{flipped, good[:i], seal(good[:i])} {
			if _, err := parseChange(Name{}, bad); err == nil {
				t.Fatalf("a fault at byte %d is accepted", i)
			}
		}
	}
	good[len(magic)+1] = staleVersion + 1
	if _, err := parseChange(Name{}, seal(good[:len(good)-4])); err == nil || !strings.Contains(err.Error(), "use a newer one") {
		t.Errorf("a later version: %v", err)
	}
}

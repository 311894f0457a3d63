package extent

import (
	"bytes"
	"testing"

	"ottla/internal/objstore"
)

func TestEachRangeitionIsInOnePartThatHasItsObjects(t *testing.T) {
	store, objects := objstore.NewMem(), map[Key][]string{}
	for partition := range int32(12) {
		k := Key{TopicID: [16]byte{byte(partition % 3)}, Partition: partition}
		objects[k] = nil
		for sequence := range int64(partition % 5) {
			path := Objects{Key: k}.Path(Name{Sequence: sequence})
			if err := store.Put(t.Context(), path, bytes.NewReader([]byte("x")), 1); err != nil {
				t.Fatal(err)
			}
			objects[k] = append(objects[k], path)
		}
	}
	s, visits, listed := Sizes{Root: store, RangeSize: 3}, map[Key]int{}, 0
	s.Listed = func(string) { listed++ }
	s.missing.Store(maxConfirmed) // so that only the listing answers
	err := s.EachRange(t.Context(), func(part Range) error {
		if len(s.part) > 2+4 {
			t.Errorf("%v has %d objects", part, len(s.part))
		}
		for k, paths := range objects {
			if !part.Has(k) {
				continue
			}
			visits[k]++
			for _, path := range paths {
				if err := s.Probe(t.Context(), path, 1, nil); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil || listed != 21 || s.DataBytes != 21 {
		t.Fatalf("%d objects of %d bytes: %v", listed, s.DataBytes, err)
	}
	for k := range objects {
		if visits[k] != 1 {
			t.Errorf("%v is in %d ranges", k, visits[k])
		}
	}
}

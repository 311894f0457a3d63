package inflight

import (
	"slices"
	"testing"
)

// However a producer cut 64 records into batches, they are halved as the range that failed.
func TestPortionsOfSuspects(t *testing.T) {
	for _, recordBatch := range []int64{1, 4, 64} {
		w := New(Rules{DeliveryLimit: 10, MaxLocks: 2000}, 0, nil)
		var got []int64
		for range 14 {
			a := Acquisition{Member: "m", MaxRecords: 500, BatchSize: 500}
			for first := int64(0); first < 64 && !a.Done; first += recordBatch {
				w.Acquire(&a, first, first+recordBatch-1)
			}
			got = append(got, a.Records)
			w.ReleaseAll("m")
		}
		if want := []int64{64, 64, 64, 64, 64, 32, 16, 8, 4, 1, 1, 1, 1, 4}; !slices.Equal(got, want) {
			t.Errorf("batches of %d: deliveries of %v records, want %v", recordBatch, got, want)
		}
	}
}

package config

import "testing"

func TestMemorySharesFit(t *testing.T) {
	totals := []int64{64 << 30, 1<<63 - 1}
	for total := int64(16 << 20); total < 20<<30; total += total/50 + 1 {
		totals = append(totals, total, total&^(16<<20-1))
	}
	for _, total := range totals {
		limit := max(total, 256<<20)
		left := limit - min(limit/8, 128<<20) // for partitions
		for m := range MemoryShare(len(memoryShares)) {
			left -= m.Of(total)
		}
		if left < 0 {
			t.Errorf("the shares of %d bytes exceed %d by %d", total, limit, -left)
		}
		for _, m := range []MemoryShare{MemoryResponses, MemoryNodeListeners} {
			if got := m.Beside(MemoryRequests.Of(total)); got > m.Of(total)+1 {
				t.Errorf("share %d of %d is %d beside the requests, and %d in the table", m, total, got, m.Of(total))
			}
		}
	}
}

func TestMemorySharesOfALargeMachine(t *testing.T) {
	for m, mib := range []int64{128, 32, 160, 128, 128, 512, 256, 256, 640, 128, 256, 256, 128, 128, 512, 32, 256} {
		if got := MemoryShare(m).Of(4 << 30); got != mib<<20 {
			t.Errorf("%s: %d bytes of 4 GiB, want %d MiB", memoryShares[m].use, got, mib)
		}
	}
}

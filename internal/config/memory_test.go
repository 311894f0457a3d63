package config

import "testing"

// A smaller share refuses a load that the same settings have carried.
func TestNoShareIsSmallerThanInARelease(t *testing.T) {
	// In MiB, as release 0.3.0 had them. Those of 0.4.0 were not larger.
	for total, shares := range map[int64][]int64{
		64:       {8, 2, 10, 64, 32, 8, 4, 4, 10, 2, 4, 4, 2, 16, 16, 4, 32},
		256:      {32, 8, 40, 64, 32, 32, 16, 16, 40, 8, 16, 16, 8, 16, 32, 4, 32},
		1 << 10:  {128, 32, 160, 64, 32, 128, 64, 64, 160, 32, 64, 64, 32, 32, 128, 8, 64},
		4 << 10:  {128, 32, 160, 128, 128, 512, 256, 256, 640, 128, 256, 256, 128, 128, 512, 32, 256},
		32 << 10: {128, 32, 160, 1024, 1024, 4096, 1024, 2048, 5120, 1024, 2048, 2048, 1024, 1024, 1024, 64, 512},
		0:        {128, 32, 160, 64, 32, 1 << 40, 1024, 1 << 40, 512, 64, 256, 256, 256, 128, 256, 16, 128},
	} {
		for m, mib := range shares {
			if got := MemoryShare(m).Of(total << 20); got < mib<<20 {
				t.Errorf("share %d of %d MiB has %d bytes, and had %d MiB", m, total, got, mib)
			}
		}
	}
}

func TestSharesBesideRequestsAreThoseOfTheTable(t *testing.T) {
	for _, total := range []int64{0, 64 << 20, 1 << 30, 1<<63 - 1} {
		for _, m := range []MemoryShare{MemoryResponses, MemoryNodeListeners} {
			if got := m.Beside(MemoryRequests.Of(total)); got != m.Of(total) {
				t.Errorf("share %d of %d is %d beside the requests, and %d in the table", m, total, got, m.Of(total))
			}
		}
	}
}

func TestWriteBufferFitsTheMemoryUnlessItIsSet(t *testing.T) {
	for want, set := range map[int64][]string{
		128 << 20: {"ottla.memory.max=8589934592"},
		32 << 20:  {"ottla.memory.max=268435456"},
		64 << 20:  {"ottla.memory.max=268435456", "ottla.write.buffer.bytes=67108864"},
		0:         {"ottla.write.buffer.bytes=0"},
	} {
		b, err := Load(Sources{Set: append(set, "node.id=1")})
		if err != nil {
			t.Fatal(err)
		}
		if got := b.Ottla.WriteBufferBytes(); got != want {
			t.Errorf("%v gives %d bytes, want %d", set, got, want)
		}
	}
}

package volume

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"
)

// TestQueue: operations that arrive at once end when the tighter limit allows, less the burst.
func TestQueue(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		name              string
		limited           bool
		operations, bytes int
		want              time.Duration
	}{
		{"below the limits", true, 10, 4 << 10, time.Millisecond},
		{"operations", true, 6000, 4 << 10, 1901 * time.Millisecond},
		{"bandwidth", true, 1000, 256 << 10, 1901 * time.Millisecond},
		{"lifted", false, 6000, 256 << 10, 0},
	} {
		q := queue{limited: c.limited}
		var last time.Time
		for range c.operations {
			last = q.admit(now, c.bytes)
		}
		if got := last.Sub(now).Round(100 * time.Microsecond); got != c.want {
			t.Errorf("%s: the last ends after %v, want %v", c.name, got, c.want)
		}
	}
}

func TestSmallOperationWaitsBehindLargeOnes(t *testing.T) {
	now, q := time.Now(), queue{limited: true}
	for range 500 {
		q.admit(now, 256<<10)
	}
	if got := q.admit(now, 512).Sub(now); got < 900*time.Millisecond {
		t.Errorf("it ends after %v", got)
	}
}

func TestBusySeconds(t *testing.T) {
	before := Counters{1, 2, 3, 4}
	for after, want := range map[Counters]float64{{3001, 2, 3003, 4}: 2, {2, 2 + 125<<20, 4, 4 + 250<<20}: 3} {
		if got := after.Since(before).BusySeconds(); got != want {
			t.Errorf("%v: %v s, want %v", after, got, want)
		}
	}
}

// TestStore compares with a plain slice, across the borders of chunks.
func TestStore(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random, s, want := rand.New(source), store{chunks: map[int64][]byte{}}, make([]byte, 20*chunkBytes)
	for range 50 {
		p, at := make([]byte, random.IntN(3*chunkBytes)), random.Int64N(17*chunkBytes)
		source.Read(p[:len(p)/2])
		copy(want[at:], p)
		if err := s.write(p, at); err != nil {
			t.Fatal(err)
		}
		got, from := make([]byte, len(want)), random.Int64N(chunkBytes)
		if err := s.read(got[from:], from); err != nil || !bytes.Equal(got[from:], want[from:]) {
			t.Fatalf("wrong bytes after writing %d at %d (%v)", len(p), at, err)
		}
	}
}

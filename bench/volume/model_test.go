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
		limits            Limits
		operations, bytes int
		want              time.Duration
	}{
		{"below the limits", Slowed(1), 10, 4 << 10, time.Millisecond},
		{"operations", Slowed(1), 6000, 4 << 10, 1901 * time.Millisecond},
		{"bandwidth", Slowed(1), 1000, 256 << 10, 1901 * time.Millisecond},
		{"slow, below the limits", Slowed(6), 10, 4 << 10, 6 * time.Millisecond},
		{"slow operations", Slowed(6), 1000, 4 << 10, 1406 * time.Millisecond},
		{"slow bandwidth", Slowed(6), 1000, 256 << 10, 11406 * time.Millisecond},
		{"a latency of its own", Limits{OperationsPerSecond: 3000, BytesPerSecond: BytesPerSecond, Latency: 20 * time.Millisecond, Burst: burst}, 6000, 4 << 10, 1920 * time.Millisecond},
		{"lifted", Lifted, 6000, 256 << 10, 0},
	} {
		q := queue{limits: c.limits}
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
	now, q := time.Now(), queue{limits: Slowed(1)}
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

func TestVolumePausesForTwoPercentOfTheTime(t *testing.T) {
	var firstPauses []time.Time
	for seed := range uint64(2) {
		q, delayed, longest := queue{limits: Slowed(1).Pausing(), seed: seed}, 0, time.Duration(0)
		begin := time.Unix(0, 0).Truncate(q.limits.PausePeriod)
		for now := begin; now.Sub(begin) < 8*q.limits.PausePeriod; now = now.Add(latency) {
			if wait := q.afterPause(now).Sub(now); wait > 0 {
				if delayed, longest = delayed+1, max(longest, wait); delayed == 1 {
					firstPauses = append(firstPauses, now)
				}
			}
		}
		if delayed != 8*25 || longest > 25*latency {
			t.Errorf("%d of 10,000 operations are delayed, by up to %v", delayed, longest)
		}
	}
	if firstPauses[0].Equal(firstPauses[1]) {
		t.Error("two volumes pause together")
	}
}

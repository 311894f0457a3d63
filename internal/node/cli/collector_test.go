package cli

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestGCPercent(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		allocated, live uint64
		want            int
	}{
		"idle":                        {0, 4 * mb, 100},
		"three collections":           {12 * mb, 4 * mb, 100},
		"six collections":             {24 * mb, 4 * mb, 200},
		"at the limit":                {1000 * mb, 4 * mb, 400},
		"before the first":            {1000 * mb, 0, 400},
		"the same headroom, in bytes": {1000 * mb, 8 * mb, 200},
		"a large heap":                {1000 * mb, 100 * mb, 100},
	} {
		if got := gcPercent(c.allocated, c.live); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", name, got, c.want)
		}
	}
}

func TestReleaser(t *testing.T) {
	var r releaser
	for _, step := range []struct {
		name                      string
		seconds                   int
		allocated, live, resident uint64 // MiB
		want                      []int  // the seconds with a release
	}{
		{"a small heap", 60, 0, 10, 100, nil},
		{"a burst", 60, 50, 200, 400, nil},
		{"after it", 2, 0, 200, 400, []int{2}},
		{"released", 1, 0, 200, 220, nil},
		{"grown again at once", 60, 0, 200, 300, []int{releaseSeconds - 1}},
		{"grown a little", 60, 0, 200, 310, nil},
	} {
		var got []int
		for second := range step.seconds {
			if r.due(step.allocated<<20, step.live<<20, step.resident<<20) {
				got = append(got, second+1)
			}
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: releases after %v seconds, want %v", step.name, got, step.want)
		}
	}
}

var garbage []byte

// TestPaceCollector: a busy second raises GOGC and a quiet one restores it, unless the user has set it.
func TestPaceCollector(t *testing.T) {
	const alone = "TEST_RUNS_ALONE"
	if os.Getenv(alone) == "" { // other tests leave a heap that is too large to get more headroom
		t.Setenv(alone, "1")
		if out, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPaceCollector$").CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	afterASecond := func(megabytes int) uint64 {
		synctest.Wait()
		for range megabytes {
			garbage = make([]byte, 1<<20)
		}
		runtime.GC()
		time.Sleep(time.Second)
		synctest.Wait()
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	for gogc, raises := range map[string]bool{"": true, "100": false} {
		t.Setenv("GOGC", gogc)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go paceCollector(ctx)
			if busy, quiet := afterASecond(100), afterASecond(0); busy > quiet != raises {
				t.Errorf("GOGC=%q: %d after a busy second, %d after a quiet one", gogc, busy, quiet)
			}
		})
	}
}

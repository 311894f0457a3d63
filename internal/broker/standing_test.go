package broker

import (
	"testing"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/storage"
)

func TestWorkOfTheDiskExplainsALagOfTheMetadata(t *testing.T) {
	type flush = storage.FlushLatency
	const unapplied, unpublished = 1, 2
	for name, tc := range map[string]struct {
		applied int64
		disk    flush
		want    time.Duration
	}{
		"idle":                    {unapplied, flush{}, applyLimit},
		"hung":                    {unapplied, flush{Longest: time.Minute}, applyLimit},
		"beside quick flushes":    {unapplied, flush{Longest: time.Millisecond, Worked: true}, applyLimit},
		"in the queue of flushes": {unapplied, flush{Longest: time.Second, Worked: true}, storage.BusyLimit},
		"behind other work":       {unapplied, flush{Worked: true}, storage.BusyLimit},
		"a change that hangs":     {unpublished, flush{}, publishLimit},
		"a change with much I/O":  {unpublished, flush{Longest: time.Millisecond, Worked: true}, storage.BusyLimit},
	} {
		var s standing
		for now := time.Hour; !s.stale; now += time.Second {
			s.noteDisk(tc.disk, now)
			s.observe(protocol.Standing{Committed: 2}, tc.applied, 1, now)
		}
		if s.lag != tc.want {
			t.Errorf("%s: stale after %v, want %v", name, s.lag, tc.want)
		}
	}
}

package storage

import (
	"testing"
	"time"
)

// Each phase has the times of a frame and of a sync in µs, and the way that at least 98 % of its last rounds should take.
func TestOneLogTakesTheWayThatIsSooner(t *testing.T) {
	type phase struct {
		frame, sync int
		syncs       bool
	}
	for name, phases := range map[string][]phase{
		"XFS":                      {{1000, 2000, false}},
		"Btrfs":                    {{1700, 1000, true}},
		"about the same":           {{1100, 1000, false}},
		"memory":                   {{60, 10, false}},
		"a volume becomes slow":    {{1000, 2000, false}, {8000, 16000, false}, {1000, 2000, false}},
		"Btrfs was slow at first":  {{17000, 10000, true}, {1700, 1000, true}},
		"the journal becomes fast": {{1700, 1000, true}, {500, 1000, false}},
	} {
		var s journalSpeed
		for range minSamples {
			s.syncedLog(time.Duration(phases[0].sync) * time.Microsecond)
		}
		for i, p := range phases {
			const rounds, last = 4 * roundsPerSyncTrial, roundsPerSyncTrial
			right := 0
			for round := range rounds {
				syncs := s.prefersSync(0)
				if syncs {
					s.syncedLog(time.Duration(p.sync) * time.Microsecond)
				} else {
					s.wroteFrame(time.Duration(p.frame) * time.Microsecond)
				}
				if round >= rounds-last && syncs == p.syncs {
					right++
				}
			}
			if right < last*98/100 {
				t.Errorf("%s: in phase %d, only %d of %d rounds take the sooner way", name, i, right, last)
			}
		}
	}
}

// A sync blocks a thread, so it costs more CPU. Frames are then only tried, and their time recovers slowly.
func TestShortDelayOfFramesCausesNoSyncs(t *testing.T) {
	var s journalSpeed
	for range minSamples {
		s.syncedLog(time.Millisecond)
	}
	for round := range roundsPerSyncTrial - 1 {
		if s.prefersSync(0) {
			t.Fatalf("round %d is synced", round)
		}
		s.wroteFrame(time.Duration(500+round/200%2*5000) * time.Microsecond)
	}
}

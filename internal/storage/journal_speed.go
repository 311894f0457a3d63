package storage

import (
	"sync"
	"time"
)

// journalSpeed compares the time of a write to the journal with that of the sync of one log. The journal is
// usually sooner. But a file system that copies on write, such as Btrfs, must also move the overwritten blocks.
//
// A way that seems sooner than it is gets used, and so corrects its own time. Only a way that seems too
// slow needs a trial.
type journalSpeed struct {
	mu          sync.Mutex
	frame, sync usualTime
	// rounds counts those of one log since the last trial.
	rounds int
	// behind counts the rounds in a row, up to minBehind, in which the journal has seemed slower.
	behind int
}

// usualTime follows a rise slowly, so that a stall of the disk decides nothing.
type usualTime struct {
	time    time.Duration
	samples int
}

const (
	// minSamples of each way are needed. The rounds before the journal exists give those of the syncs.
	minSamples = 32
	// Less than minGain cannot be told from the noise of a busy CPU.
	minGain = 100 * time.Microsecond
	// minBehind outlasts a busy moment of the CPU or the disk. A file system that is slower stays so.
	minBehind = 512
	// Trials of syncs are so rare that they stay out of the slowest thousandth of the rounds.
	roundsPerFrameTrial, roundsPerSyncTrial = 128, 2048
)

func (u *usualTime) observe(took time.Duration) {
	switch u.samples = min(u.samples+1, minSamples); {
	case u.time <= 0:
		u.time = took
	case took < u.time:
		u.time -= (u.time - max(took, 0)) / 4
	default:
		u.time += min(took-u.time, u.time) / 8
	}
}

func (s *journalSpeed) wroteFrame(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frame.observe(took)
}

func (s *journalSpeed) syncedLog(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sync.observe(took)
}

// prefersSync decides for a round with one log. A trial of a sync waits until the log has few unsynced bytes.
func (s *journalSpeed) prefersSync(unsynced int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.frame.samples < minSamples {
		return false
	}
	if s.sync.samples == minSamples && s.sync.time < min(s.frame.time*4/5, s.frame.time-minGain) {
		s.behind = min(s.behind+1, minBehind)
	} else {
		s.behind = 0
	}
	sooner := s.behind == minBehind
	s.rounds++
	if sooner && s.rounds >= roundsPerFrameTrial || s.rounds >= roundsPerSyncTrial && unsynced <= maxEntryBytes {
		s.rounds = 0
		return !sooner
	}
	return sooner
}

package controller

import (
	"slices"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// A broker is sick only by comparison: what most brokers suffer is load, or a fault of them all.
const (
	// A flush is slow from slowFlush and slowFactor times the median of the other brokers.
	// Brokers report the time for a unit of work, which their own queue makes no longer.
	// A disk is slow after slowReports of them in a row, which span slowTime.
	slowFlush   = 100 * time.Millisecond
	slowFactor  = 10
	slowReports = 4
	slowTime    = 1500 * time.Millisecond
	// Above lightLoad bytes between two heartbeats, a broker is compared only with those that get
	// at least 1/loadFactor of its bytes. A disk that is merely busy is no slower than an idle one.
	lightLoad  = 16 << 10
	loadFactor = 2
	// A link is down when a follower has taken no record for silentTime. Links from half of that on
	// tell which end is to blame, because two reports are a heartbeat apart.
	silentTime = 2 * time.Second
	// excuse is a delay inside a broker that explains why records do not pass.
	excuse = 400 * time.Millisecond
	// peakMemory spans the gaps between the stalls of a disk that answers in bursts.
	peakMemory = 5 * time.Second
	// flushesPerChange is how many a change of the metadata may need, such as a new topic.
	flushesPerChange = 100
	// A broker flaps with flapPoints: 1 for a pause, 2 for a lost session. They end after flapMemory without any.
	flapPoints = 4
	flapMemory = 2 * time.Minute
)

// symptoms is what the heartbeats of one incarnation have shown. Times are on the Options.Elapsed clock.
type symptoms struct {
	// status is the last report, heard its time. Both are zero before the first.
	status protocol.BrokerStatus
	heard  time.Duration
	// reportAge is how long a report counts: longer than two heartbeats are apart, shorter than a session.
	reportAge time.Duration
	// flush is the last known latency, 0 for none. flushed is the time of the last flush of records.
	flush, flushed time.Duration
	// slow counts the slow reports from slowSince until slowAt.
	slow              int
	slowSince, slowAt time.Duration
	// load is a moving average of the bytes between two heartbeats.
	load int64
	// longest is the longest flush of about the last peakMemory, reported at longestAt.
	longest, longestAt time.Duration
	// received has, for each of status.Senders in the last silentTime, a time after which its bytes arrived.
	received map[int32]time.Duration
	// excused is the last time at which the broker had a reason of its own to hold up records.
	excused time.Duration
	// stalled is set while it asks to be fenced.
	stalled bool
	// expired is set from the end of a session until the next heartbeat.
	expired bool
	flaps   int
	flapped time.Duration
}

// cluster has the symptoms of the brokers that report any.
type cluster map[int32]*symptoms

// note takes the status of a heartbeat, and tells whether the disk seems slow.
func (c cluster) note(broker int32, status protocol.BrokerStatus, now time.Duration) (seemsSlow bool) {
	s := c[broker]
	paused := s.heard > 0 && status.Pauses != s.status.Pauses
	arrived := s.heard == 0 || s.expired // leaders have waited for it before that
	s.noteFlaps(paused, now)
	s.noteSenders(status.Senders, now)
	s.status, s.heard = status, max(now, 1)
	s.load += (status.Appended - s.load) / 4
	if status.LongestFlush >= s.longest || now-s.longestAt > peakMemory {
		s.longest, s.longestAt = status.LongestFlush, now
	}
	if arrived || paused || status.Full || max(status.LongestFlush, status.MetadataLag) >= excuse {
		s.excused = now
	}
	switch {
	case paused: // the pause is in the flush that it has interrupted
	case status.LongestFlush > 0:
		return c.noteFlush(broker, max(status.Flush, 1), now)
	case status.Probe > s.flush, status.Probe > 0 && now-s.flushed > calmTime:
		// It counts only for the comparison. It is small, so it does not hide slow flushes of records.
		s.flush = status.Probe
	}
	return false
}

func (c cluster) noteFlush(broker int32, flush, now time.Duration) (seemsSlow bool) {
	s, peers := c[broker], time.Duration(0)
	if s.flush, s.flushed = flush, now; flush >= slowFlush {
		peers = c.peerFlush(broker, now)
		seemsSlow = flush >= slowFactor*peers
	}
	if !seemsSlow || peers == 0 {
		s.slow = 0
		return seemsSlow
	}
	s.slow++
	if s.slow == 1 {
		s.slowSince = now
	}
	s.slowAt = now
	return true
}

func (s *symptoms) noteFlaps(paused bool, now time.Duration) {
	if now-s.flapped > flapMemory {
		s.flaps = 0
	}
	switch {
	case s.expired:
		s.flaps, s.flapped = s.flaps+2, now
	case paused:
		s.flaps, s.flapped = s.flaps+1, now
	}
	s.expired = false
}

func (s *symptoms) current(now time.Duration) bool {
	return s != nil && s.heard > 0 && now-s.heard <= s.reportAge
}

func (s *symptoms) hasLoadOf(other *symptoms) bool {
	return s.load >= (other.load-lightLoad)/loadFactor
}

// peerFlush returns the upper median of the other brokers with a like load, or 0 if none has flushed.
func (c cluster) peerFlush(broker int32, now time.Duration) time.Duration {
	var flushes []time.Duration
	for id, s := range c {
		if id != broker && s.flush > 0 && now-s.heard < calmTime && s.hasLoadOf(c[broker]) {
			flushes = append(flushes, s.flush)
		}
	}
	if len(flushes) == 0 {
		return 0
	}
	slices.Sort(flushes)
	return flushes[len(flushes)/2]
}

// suspect tells whether the last report is worth a diagnosis.
func (s *symptoms) suspect() bool {
	silent := func(f protocol.FollowerWait) bool { return f.Wait >= silentTime }
	return s.stalled || s.slow > 0 || s.status.Stale || s.flaps >= flapPoints || slices.ContainsFunc(s.status.Followers, silent)
}

// diagnose returns the brokers that show a sickness now. known tells those that did a moment ago.
func (c cluster) diagnose(now time.Duration, known func(broker int32) bool) map[int32]metadata.Cause {
	flapping := c.minority(func(s *symptoms) bool { return s.flaps > 0 && now-s.flapped < calmTime })
	found := map[int32]metadata.Cause{}
	for id, s := range c {
		switch {
		case s.slow >= slowReports && s.slowAt-s.slowSince >= slowTime && now-s.slowAt <= s.reportAge:
			found[id] = metadata.SlowDisk
		case s.current(now) && s.status.Stale && c.fewLag(s, now):
			found[id] = metadata.StaleMetadata
		case flapping && s.flaps >= flapPoints && now-s.flapped <= s.reportAge:
			found[id] = metadata.Flapping
		}
	}
	sick := func(id int32) bool { return known(id) || found[id] != metadata.Healthy }
	for _, id := range c.links(now).blame(sick) {
		if found[id] == metadata.Healthy {
			found[id] = metadata.Unreachable
		}
	}
	return found
}

// fewLag tells whether most brokers keep up with the metadata, on disks that would not explain a lag.
// One with much less load might flush as slowly as the stale one, if it had that load.
func (c cluster) fewLag(stale *symptoms, now time.Duration) bool {
	return c.minority(func(s *symptoms) bool {
		flush := s.longest
		if !s.hasLoadOf(stale) {
			flush = max(flush, stale.longest)
		}
		return s.current(now) && (s.status.MetadataLag >= excuse || flush >= excuse && flushesPerChange*flush >= stale.status.MetadataLag)
	})
}

// minority tells whether at most half of the brokers have a symptom.
func (c cluster) minority(has func(*symptoms) bool) bool {
	count := 0
	for _, s := range c {
		if has(s) {
			count++
		}
	}
	return 2*count <= len(c)
}

package storage

import (
	"math"
	"sync/atomic"

	"ottla/internal/config"
)

// Evictable returns the offset below which the closed segments should leave the disk, because of
// local.retention.* or because the disk is nearly full. It is at most LocalStartOffset if no segment
// should.
func (l *Log) Evictable() int64 {
	c := l.config.Load()
	if !c.Remote.Enable {
		return 0
	}
	if l.dir.nearlyFull() {
		return l.SegmentBase(math.MaxInt64)
	}
	return l.pastDamagedSegment(l.SegmentBase(l.pastLocalRetention(c)))
}

// pastDamagedSegment returns the end of the segment at base if that segment is closed and damaged, and
// otherwise base. Such a segment should be evicted, because its age may be unknown, and the replicas
// that could repair it may have evicted it already.
func (l *Log) pastDamagedSegment(base int64) int64 {
	if damage, ok := l.FirstDamage(); ok && l.SegmentBase(damage) == base {
		return l.SegmentBase(l.surroundings(base).segmentEnd)
	}
	return base
}

// DiskNearlyFull tells whether a tiered log should give up its closed segments soon.
func (l *Log) DiskNearlyFull() bool { return l.config.Load().Remote.Enable && l.dir.nearlyFull() }

// pastLocalRetention judges a segment with a timestamp in the future by the time of its file. Otherwise
// one record would keep all later segments on the disk.
func (l *Log) pastLocalRetention(c *config.Topic) int64 {
	ms, now := c.Remote.LocalRetentionMs, l.env.nowMs()
	return l.pastRetention(c.Remote.LocalRetentionBytes, func(s *segment) (bool, error) {
		if old, err := l.tooOld(s, ms, now); old || err != nil || ms < 0 {
			return old, err
		}
		if largest, err := l.largest(s); err != nil || largest.Timestamp <= now {
			return false, err
		}
		modified, known := l.lastModifiedMs(s)
		return known && now-modified > ms, nil
	})
}

// pastRetention returns the base of the first segment that a retention keeps, or math.MaxInt64 if it
// does not even keep the active one.
func (l *Log) pastRetention(bytes int64, tooOld func(*segment) (bool, error)) int64 {
	excess := l.Size() - bytes
	l.mu.Lock()
	segments, first := l.segments, floor(l.segments, l.localStart())
	l.mu.Unlock()
	for i, s := range segments {
		if excess -= l.sizeOf(s); i < first || bytes >= 0 && excess >= 0 {
			continue
		}
		if old, _ := tooOld(s); !old { // readers report the error
			return s.base
		}
	}
	return math.MaxInt64
}

// rollForUpload closes the active segment of a tiered log if due says so. Only closed segments
// are uploaded, and so evicted or compacted.
func (l *Log) rollForUpload(due func(*segment, *config.Topic) bool) error {
	c := l.config.Load()
	if !c.Remote.Enable || c.Remote.CopyDisable && !l.HasEvicted() {
		return nil
	}
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil || l.active().size == 0 || !due(l.active(), c) {
		return err
	}
	_, err := l.roll(l.end, c)
	return err
}

// overstays tells whether the active segment has passed local retention or
// max.compaction.lag.ms. The caller holds write.
func (l *Log) overstays(s *segment, c *config.Topic) bool {
	return l.pastLocalRetention(c) > s.base || c.Compact && l.lag(s, l.env.nowMs()) > c.MaxCompactionLagMs
}

// A disk is nearly full when less than a tenth of it and less than lowSpaceBytes are free.
// Active segments are then closed at a hundredth of the disk, or at lowSpaceSegment; on a full
// disk at fullDiskSegment.
const (
	lowSpaceBytes   = 10 << 30
	lowSpaceSegment = 16 << 20
	fullDiskSegment = 1 << 20
	lowSpaceCheckMs = 500
)

// lowSpace caches whether a dir is nearly out of space.
type lowSpace struct {
	// watched is true once the dir has had a tiered log.
	watched   atomic.Bool
	checkedMs atomic.Int64
	// rollAt is the size at which active segments are closed; 0 while there is enough space.
	rollAt atomic.Int64
}

func (d *dir) nearlyFull() bool {
	now, last := d.env.nowMs(), d.space.checkedMs.Load()
	if (now < last || now-last >= lowSpaceCheckMs) && d.space.checkedMs.CompareAndSwap(last, now) {
		var rollAt uint64
		full := d.reserve != nil && d.reserve.gone.Load()
		if u, err := d.env.fs.Usage(d.path); err == nil && (full || u.Free < min(u.Total/10, lowSpaceBytes)) {
			rollAt = min(u.Total/100+1, lowSpaceSegment)
		}
		if full {
			rollAt = min(rollAt, fullDiskSegment)
		}
		d.space.rollAt.Store(int64(rollAt))
	}
	return d.space.rollAt.Load() > 0
}

// rollLarge closes the large active segments of tiered logs on nearly full disks.
func (m *Manager) rollLarge() {
	for _, d := range m.dirs {
		if d.space.watched.Load() && d.nearlyFull() {
			limit := d.space.rollAt.Load()
			for _, l := range m.list(d) {
				// After an error the dir is offline, or the next call retries.
				_ = l.rollForUpload(func(s *segment, _ *config.Topic) bool { return s.size >= limit && d.hasSpaceToRoll() })
			}
		}
	}
}

// hasSpaceToRoll keeps the files of new segments from using up a released reserve.
func (d *dir) hasSpaceToRoll() bool {
	u, err := d.env.fs.Usage(d.path)
	return err == nil && !u.OutOfInodes() && (!d.reserve.gone.Load() || u.Free >= uint64(d.reserve.bytes)/4)
}

package backup

import (
	"context"
	"maps"

	"ottla/internal/tier/extent"
)

// cleaningLimit keeps the cleaner from records that are not packed yet. Otherwise each pass would
// stop the points until the whole log is uploaded again.
type cleaningLimit struct {
	offset  int64
	release context.CancelFunc
}

// limitIntervals is how long a limit holds without moving. A bucket that is away must not fill the disks.
const limitIntervals = 30

func (s *Service) limitCleaning(j *job, offset int64) {
	if !j.log.Config().Compact {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.limits[j.Key]; ok {
		if old.offset == offset {
			return
		}
		defer old.release()
	}
	held, release := context.WithTimeout(s.closed, limitIntervals*s.o.Config.Backup.Interval)
	context.AfterFunc(held, j.log.LimitCleaning(offset))
	s.limits[j.Key] = cleaningLimit{offset, release}
}

func (s *Service) forgetLimits() {
	img := s.o.Image()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.limits, func(k extent.Key, _ cleaningLimit) bool { return img.TopicByID(k.TopicID) == nil })
}

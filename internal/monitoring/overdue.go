package monitoring

import "strconv"

// maxOverdue limits the series of overdue work.
const maxOverdue = 100

func (s *scrape) overdue() {
	if s.Overdue == nil {
		return
	}
	late := s.Overdue()
	for _, l := range late[:min(len(late), maxOverdue)] {
		s.gauge("ottla_work_overdue_seconds", "For how long overdue work has been due, for the 100 partitions with the longest waits.",
			l.Waited.Seconds(), "partition", strconv.Itoa(int(l.Partition)), "topic", l.Topic, "work", string(l.Work))
	}
}

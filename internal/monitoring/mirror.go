package monitoring

import (
	"slices"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// mirrors emits the node's part in each mirror. A cluster without one has none of these metrics.
func (s *scrape) mirrors() {
	untold := 0
	for _, m := range s.Mirrors.Describe() {
		copied, converted := s.Mirrors.Copied(m.Name)
		s.counter("ottla_mirror_copied_bytes_total", "Bytes that the node has appended from the source.", copied, "mirror", m.Name)
		s.counter("ottla_mirror_converted_messages_total", "Messages of old formats that the node has converted.", converted, "mirror", m.Name)
		for _, t := range m.Topics {
			if len(t.Partitions) > 0 {
				s.within(&s.bound.topics, &untold, func() { s.mirroredTopic(m.Name, &t) })
			}
		}
		if m.Sync != nil {
			s.coordinatedMirror(&m)
		}
	}
	s.omitted.topics = max(s.omitted.topics, untold)
}

func (s *scrape) mirroredTopic(mirror string, t *link.Topic) {
	records, seconds := t.Lag()
	var stopped float64
	for i := range t.Partitions {
		stopped += boolValue(t.Partitions[i].Blocked)
	}
	labels := []string{"mirror", mirror, "topic", t.Name}
	s.gauge("ottla_mirror_lag_records", "Offsets that the partitions which the node leads are known to lack.", float64(records), labels...)
	s.gauge("ottla_mirror_lag_seconds", "Longest time since one of them had all that the source had.", seconds, labels...)
	s.gauge("ottla_mirror_stopped_partitions", "Partitions that a lasting problem keeps from being copied.", stopped, labels...)
}

func (s *scrape) coordinatedMirror(m *link.Status) {
	var late int64
	for _, offsets := range m.Sync.Late {
		late += offsets
	}
	paused := m.Paused || slices.ContainsFunc(m.Topics, func(t link.Topic) bool { return t.State != config.Mirroring && t.State != link.Promoted })
	s.gauge("ottla_mirror_paused", "1 if the mirror is paused, or has a topic that is neither copied nor writable.", boolValue(paused), "mirror", m.Name)
	s.gauge("ottla_mirror_problems", "Problems in following topics, configs, groups and ACLs.", float64(len(m.Sync.Problems)), "mirror", m.Name)
	s.gauge("ottla_mirror_late_offsets", "Offsets that the source has beyond the promotion of their topic.", float64(late), "mirror", m.Name)
	if m.Consistent && !m.Promoted {
		s.gauge("ottla_mirror_cut_age_seconds", "Age of the newest consistent cut that has arrived whole; +Inf without one.", m.Sync.CutAge(), "mirror", m.Name)
	}
}

package monitoring

import (
	"strconv"

	"ottla/internal/share"
	"ottla/internal/share/state"
)

// shares are the metrics of share groups, without f.Empty. A node that never served one has none.
func (s *scrape) shares(f share.Metrics) {
	if f.Sessions == 0 && len(f.Stored)+len(f.Empty) == 0 && f.Acquired.Load() == 0 && f.Outdated.Load() == 0 {
		return
	}
	s.gauge("kafka_server_sharesessioncache_sharesessionscount", "Open share sessions.", float64(f.Sessions))
	s.gauge("ottla_share_memory_bytes", "Memory of share sessions and share partitions.", float64(f.Bytes))
	s.counter("ottla_share_acquired_records_total", "Deliveries of records to share groups.", f.Acquired.Load())
	s.counter("ottla_share_expired_locks_total", "Records whose lock expired.", f.Expired.Load())
	s.counter("ottla_share_expired_records_total", "Records that were older than ottla.share.record.ttl.ms.", f.Outdated.Load())
	s.counter("ottla_share_dead_letters_total", "Records written to dead-letter topics.", f.DeadLetters.Load())
	for i, name := range []string{"Gap", "Accept", "Release", "Reject", "Renew"} {
		s.counter("kafka_server_sharegroupmetrics_recordacknowledgements_total", "Acknowledged records.", f.Acknowledged[i].Load(), "acktype", name)
	}
	s.omitted.groupPartitions += f.Omitted
	s.shareStates(f.Stored)
	for _, p := range f.Led {
		s.sharePartition(p.Key, func(labels []string) {
			s.gauge("ottla_share_group_locked_records", "Records that members hold.", float64(p.Acquired), labels...)
			s.gauge("ottla_share_group_waiting_dead_letters", "Failed records whose dead letter is not written yet.", float64(p.Archiving), labels...)
			if p.BacksOff {
				s.gauge("ottla_share_group_backoff_records", "Records that wait for the end of their backoff.", float64(p.Waiting), labels...)
			}
			if p.Ordered {
				s.gauge("ottla_share_group_held_back_records", "Records that wait for an earlier record of their key.", float64(p.HeldBack), labels...)
			}
		})
	}
}

func (s *scrape) shareStates(states []share.StoredMetrics) {
	for _, p := range states {
		s.sharePartition(p.Key, func(labels []string) {
			s.gauge("ottla_share_group_start_offset", "Lowest offset that the group has not finished.", float64(p.StartOffset), labels...)
			if p.Lag != state.Unset {
				s.gauge("ottla_share_group_lag", "Records that the group has not finished.", float64(p.Lag), labels...)
			}
		})
	}
}

// sharePartition builds the series of a share partition if the budget allows. A group
// id that is no valid label is left out: two such ids could become one series.
func (s *scrape) sharePartition(key state.Key, build func(labels []string)) {
	t := s.Image().TopicByID(key.TopicID)
	if t == nil || label(key.Group) != key.Group {
		s.omitted.groupPartitions++
		return
	}
	s.within(&s.bound.groups, &s.omitted.groupPartitions, func() {
		build([]string{"group", key.Group, "partition", strconv.Itoa(int(key.Partition)), "topic", t.Name})
	})
}

package monitoring

import (
	"slices"
	"strconv"
	"time"

	"ottla/internal/share"
)

// groups emits the metrics of consumer groups and share groups. If the budget is too small,
// groups with members have priority, and sums come before the partitions of consumer groups.
// A share group has no sum.
func (s *scrape) groups(list []Group, now time.Time) {
	told := make(map[string]bool, min(len(list), s.PartitionsMax))
	active := s.groupSums(list, true, told, now)
	var emptyShares []share.StoredMetrics
	if s.Shares != nil {
		f := s.Shares()
		s.shares(f)
		emptyShares = f.Empty
	}
	empty := s.groupSums(list, false, told, now)
	room := s.PartitionsMax
	room -= s.groupPartitions(active, room, now)
	s.groupPartitions(empty, room, now)
	s.shareStates(emptyShares)
}

// groupSums emits members and progress per topic of the groups with members, or of those without.
// It returns the consumer groups that fit in the budget.
func (s *scrape) groupSums(list []Group, active bool, told map[string]bool, now time.Time) (kept []Group) {
	for _, g := range list {
		if g.Members > 0 == active && s.group(&g, told, now) && !g.Share {
			kept = append(kept, g)
		}
	}
	for _, g := range kept {
		s.omitted.groupPartitions += g.Omitted
		eachTopic(g.Partitions, func(topic string, of []GroupLag) { s.groupTopic(g.ID, topic, of) })
	}
	return kept
}

// groupPartitions emits the progress per partition, unless the groups have more than room. It returns how many they have.
func (s *scrape) groupPartitions(groups []Group, room int, now time.Time) (partitions int) {
	for _, g := range groups {
		partitions += len(g.Partitions)
	}
	if partitions > room {
		s.omitted.groupPartitions += partitions
		return partitions
	}
	for _, g := range groups {
		eachTopic(g.Partitions, func(topic string, of []GroupLag) {
			for i := range of {
				s.within(&s.bound.groups, &s.omitted.groupPartitions, func() { s.groupPartition(&of[i], now, g.ID, topic) })
			}
		})
	}
	return partitions
}

// group emits the per-group series and converts the group id to a label. It reports
// whether the group fit in the budget.
func (s *scrape) group(g *Group, told map[string]bool, now time.Time) (kept bool) {
	s.within(&s.bound.groups, &s.omitted.groups, func() {
		g.ID = label(g.ID)
		if told[g.ID] { // two ids map to the same label
			s.omitted.groups++
			return
		}
		told[g.ID], kept = true, true
		for _, code := range g.codes {
			s.gauge("ottla_group_diagnosis", "1 while the group has the diagnosis with this code. 'ottla group lag' explains it.", 1, "code", code, "group", g.ID)
		}
		if g.Share {
			return
		}
		s.gauge("kafka_consumergroup_members", "Members of the group.", float64(g.Members), "consumergroup", g.ID)
		s.groupMax(*g, now)
		for i := range g.Partitions {
			if g.Partitions[i].since == sinceUnknown {
				s.omitted.groupLags++
			}
		}
		if slices.ContainsFunc(g.Partitions, func(l GroupLag) bool { return l.BeyondEnd }) {
			s.gauge("ottla_group_beyond_end", "1 while the group has an offset beyond the end of a partition, and would skip new records.", 1, "group", g.ID)
		}
	})
	return kept
}

// eachTopic calls f with the partitions of each topic, and the topic as a label.
func eachTopic(partitions []GroupLag, f func(topic string, of []GroupLag)) {
	for rest := partitions; len(rest) > 0; {
		n := slices.IndexFunc(rest, func(l GroupLag) bool { return l.Topic != rest[0].Topic })
		if n < 0 {
			n = len(rest)
		}
		f(label(rest[0].Topic), rest[:n])
		rest = rest[n:]
	}
}

// groupMax emits a group's largest partition lag, its retained lag and the longest wait, each only if it is
// known for all partitions. The largest of some would look like a group that has caught up.
func (s *scrape) groupMax(g Group, now time.Time) {
	maxLag, retained, longest := int64(-1), int64(0), 0.0
	complete := true
	for i := range g.Partitions {
		l := &g.Partitions[i]
		if l.End < 0 {
			return
		}
		maxLag = max(maxLag, l.lag())
		retained += max(0, l.End-l.from())
		seconds, ok := l.seconds(now)
		complete = complete && ok
		longest = max(longest, seconds)
	}
	if maxLag < 0 || g.Omitted > 0 {
		return
	}
	s.gauge("kafka_consumergroup_group_max_lag", "Largest lag of the group in a partition.", float64(maxLag), "group", g.ID)
	s.gauge("ottla_group_retained_lag", "Records that the group has not read, and that are not deleted.", float64(retained), "group", g.ID)
	if complete {
		s.gauge("kafka_consumergroup_group_max_lag_seconds", "Longest wait of a record that the group has not read.", longest, "group", g.ID)
	}
}

// lag is how many offsets the group is behind.
func (l *GroupLag) lag() int64 { return max(0, l.End-l.Committed-l.Done) }

// groupTopic emits a group's progress in a topic. It has no lag if the end of a partition is unknown.
func (s *scrape) groupTopic(group, topic string, partitions []GroupLag) {
	var offsets, lags int64
	known := true
	for i := range partitions {
		l := &partitions[i]
		offsets += l.Committed
		lags, known = lags+l.lag(), known && l.End >= 0
	}
	s.within(&s.bound.groups, &s.omitted.groupTopics, func() {
		s.gauge("kafka_consumergroup_current_offset_sum", "Sum of the committed offsets.", float64(offsets), "consumergroup", group, "topic", topic)
		if known {
			s.gauge("kafka_consumergroup_lag_sum", "Sum of the lags.", float64(lags), "consumergroup", group, "topic", topic)
		}
	})
}

// groupPartition emits a group's progress in a partition. kafka-lag-exporter and
// kafka_exporter use different names for the group label.
func (s *scrape) groupPartition(l *GroupLag, now time.Time, group, topic string) {
	where := []string{"partition", strconv.Itoa(int(l.Partition)), "topic", topic}
	labels := append([]string{"consumergroup", group}, where...)
	s.gauge("kafka_consumergroup_current_offset", "Committed offset.", float64(l.Committed), labels...)
	if l.End < 0 {
		return
	}
	s.gauge("kafka_consumergroup_lag", "Records that are not read yet.", float64(l.lag()), labels...)
	if seconds, ok := l.seconds(now); ok {
		s.gauge("kafka_consumergroup_group_lag_seconds", "How long the first record has waited that is not read yet, 0: none waits.", seconds, append([]string{"group", group}, where...)...)
	}
}

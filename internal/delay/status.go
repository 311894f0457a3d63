package delay

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// status is what a leader shows to other goroutines.
type status struct {
	health.DelayPartition
	loading bool
	nextDue int64
	// pendingBytes are those of the records below seen.
	pendingBytes, seen int64
	room               withdrawalRoom
	// failingSince is the time of the first failure after a success. logged tells whether the log has it.
	failingSince time.Duration
	logged       bool
}

const (
	// patience is how long a failure may last before it is a warning. A failover takes less.
	patience = 10 * time.Second
	// lateAfter is the lateness that is a warning without a known cause.
	lateAfter = time.Minute
	// lastShownMs is the end of the year 9999, the last that JSON takes. Apache Kafka lets a record have a later time.
	lastShownMs = 253_402_300_799_999
)

func (l *leader) update(change func(*status)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.status)
}

func (l *leader) publish(next head) {
	b := l.backlog
	l.update(func(s *status) {
		s.loading, s.nextDue = false, next.due.Ms
		s.pendingBytes, s.seen = b.pendingBytes(), b.seen
		s.room.renew(b)
		s.Pending, s.Invalid, s.DiskBytes = b.pending(), b.invalid, b.files.bytes+b.ids.files.bytes
		if s.InvalidReason = ""; b.invalid > 0 {
			s.InvalidReason = fmt.Sprintf("offset %d: %s", b.invalidOffset, b.invalidReason)
		}
	})
}

// report notes why records are not delivered; nil if they are.
func (l *leader) report(err error) {
	now, mustLog := l.host.Elapsed(), false
	l.update(func(s *status) {
		if s.Obstacle == "" {
			s.failingSince, s.logged = now, false
		}
		if s.Obstacle = ""; err != nil {
			s.Obstacle, mustLog = err.Error(), !s.logged && now-s.failingSince >= patience
			s.logged = s.logged || mustLog
		}
	})
	if mustLog {
		l.log().Warn("delayed records are not delivered", "error", err)
	} else if err != nil {
		l.log().Debug("delayed records are delivered later", "error", err)
	}
}

func (l *leader) log() *slog.Logger {
	tp := l.partition.TopicPartition()
	return l.host.Log.With("topic", tp.Topic, "partition", tp.Partition)
}

// describe computes the times itself, so that they grow while the leader hangs.
func (l *leader) describe() *health.DelayPartition {
	l.mu.Lock()
	s := l.status
	l.mu.Unlock()
	d, waited := s.DelayPartition, l.host.Elapsed()-s.failingSince
	d.Loading, d.Paused = s.loading, l.partition.Delay().Paused
	d.Blocked = d.Obstacle != "" && waited >= patience || d.Loading && waited >= lateAfter
	if s.nextDue != never {
		d.NextDue = new(time.UnixMilli(min(s.nextDue, lastShownMs)).UTC())
		d.LateSeconds = max(0, l.host.Now().Sub(*d.NextDue).Seconds())
	}
	return &d
}

// Describe returns the partitions that this node leads, by topic.
func (s *Service) Describe() map[string]map[int32]*health.DelayPartition {
	s.mu.Lock()
	leaders := slices.Clone(s.leaders)
	s.mu.Unlock()
	var all map[string]map[int32]*health.DelayPartition
	for _, l := range leaders {
		tp := l.partition.TopicPartition()
		all = health.WithDelay(all, tp.Topic, tp.Partition, l.describe())
	}
	return all
}

// Delivered counts the records that this node has delivered since its start.
func (s *Service) Delivered() int64 { return s.delivered.Load() }

// Warnings names the delay topics whose records do not arrive.
func (s *Service) Warnings() (warnings []health.Finding) {
	add := func(code health.Code, topic, message, detail, remedy string) {
		i := slices.IndexFunc(warnings, func(w health.Finding) bool { return w.Code == code })
		if i < 0 {
			warnings = append(warnings, health.Finding{
				Code: code, Node: new(s.host.NodeID), Message: message, Topics: []string{topic}, Detail: detail, Remedy: remedy,
			})
		} else if w := &warnings[i]; !slices.Contains(w.Topics, topic) {
			w.Topics = append(w.Topics, topic)
		}
	}
	all, broker := s.Describe(), fmt.Sprint("broker ", s.host.NodeID)
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		for _, partition := range slices.Sorted(maps.Keys(all[topic])) {
			d, where := all[topic][partition], fmt.Sprintf("%s [%d]: ", topic, partition)
			switch {
			case d.Paused:
				add(health.DelayPaused, topic, broker+" leads delay topics that are paused", "",
					"resume them with 'ottla delay start TOPIC', which shows a plan first")
			case d.Blocked:
				add(health.DelayBlocked, topic, broker+" does not deliver delayed records", where+d.State(),
					"remove the cause, or give up one of the waiting records with 'ottla delay skip'")
			case d.LateSeconds >= lateAfter.Seconds():
				add(health.DelayLate, topic, broker+" delivers delayed records late", fmt.Sprintf("%sby %.0f s", where, d.LateSeconds),
					"see 'ottla delay describe'")
			}
			if d.Invalid > 0 {
				add(health.DelayInvalidRecords, topic, broker+" has invalid records in delay topics, which it keeps and does not deliver", where+d.InvalidReason,
					"send them again with valid headers. When no earlier record is pending, delete them with 'ottla topic trim'")
			}
		}
	}
	if topics := ledElsewhere(s.host.Image(), s.host.NodeID); len(topics) > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.DelayUnsupported,
			Message: "delay topics are led by Apache Kafka, which delivers nothing",
			Topics:  topics,
			Remedy:  "run Ottla on all brokers. The records wait until then",
		})
	}
	return warnings
}

// ledElsewhere returns the delay topics with a leader that does not know them.
func ledElsewhere(img *metadata.Image, self int32) (topics []string) {
	for at, configs := range img.AllConfigs() {
		if at.Type != metadata.ResourceTopic || configs[config.DelayTarget] == "" || img.TopicByName(at.Name) == nil {
			continue
		}
		for p := range img.TopicByName(at.Name).Partitions() {
			if b := img.Broker(p.Leader); b != nil && b.ID != self && !controller.DeliversDelays(b) {
				topics = append(topics, at.Name)
				break
			}
		}
	}
	slices.Sort(topics)
	return topics
}

package config

import (
	"cmp"
	"math"
	"strings"
	"time"
)

// ShareGroups is the configuration of all share groups and of the share
// coordinator (KIP-932).
type ShareGroups struct {
	MaxSize              int           // group.share.max.size
	MaxSessions          int           // group.share.max.share.sessions
	WriteTimeout         time.Duration // share.coordinator.write.timeout.ms
	UpdatesPerSnapshot   int32         // share.coordinator.snapshot.update.records.per.snapshot
	ColdSnapshotInterval time.Duration // share.coordinator.cold.partition.snapshot.interval.ms
	PruneInterval        time.Duration // share.coordinator.state.topic.prune.interval.ms
	Compression          Codec         // share.coordinator.state.topic.compression.codec
	DeadLetterPrefix     string        // errors.deadletterqueue.topic.name.prefix
	DeadLetterAutoCreate bool          // errors.deadletterqueue.auto.create.topics.enable
	// Default applies to groups without their own configs.
	Default ShareGroup
}

// ShareGroup is the configuration of one share group. Each request has a copy, so the
// small fields are together.
type ShareGroup struct {
	ConsumerGroup                 // the same keys, with the prefix share
	LockDuration    time.Duration // share.record.lock.duration.ms
	MaxLocks        int64         // share.partition.max.record.locks
	Backoff         time.Duration // ottla.share.retry.backoff.ms; 0 for none
	MaxBackoff      time.Duration // ottla.share.retry.backoff.max.ms
	DeadLetterTopic string        // errors.deadletterqueue.topic.name; "" for none
	DeliveryLimit   int16         // share.delivery.count.limit
	ReadCommitted   bool          // share.isolation.level
	Renew           bool          // share.renew.acknowledge.enable
	DeadLetterCopy  bool          // errors.deadletterqueue.copy.record.enable
	OrderByKey      bool          // ottla.share.order is key
	OffsetResetSet  bool          // the group has its own share.auto.offset.reset
	// OffsetReset is share.auto.offset.reset: how long before now the group
	// starts, or one of the constants.
	OffsetReset time.Duration
	// RecordTTLMs is ottla.share.record.ttl.ms. It is 0 for none, and while retention is paused.
	RecordTTLMs int64
}

// The values of ShareGroup.OffsetReset that are no durations.
const (
	ResetLatest   time.Duration = -1
	ResetEarliest time.Duration = -2
)

// IsDeadLetterKey reports whether a key of any scope configures dead letters.
func IsDeadLetterKey(name string) bool { return strings.HasPrefix(name, "errors.deadletterqueue.") }

// The keys of a group's dead letters.
const (
	DeadLetterTopic = "errors.deadletterqueue.topic.name"
	DeadLetterCopy  = "errors.deadletterqueue.copy.record.enable"
)

// ShareOrder is the group's key that keeps the records of each key in order.
const ShareOrder = "ottla.share.order"

// OrdersByKey reports whether a value of ShareOrder switches the order on.
func OrdersByKey(value string) bool { return strings.TrimSpace(value) == "key" }

const (
	backoffKey    = "ottla.share.retry.backoff.ms"
	maxBackoffKey = "ottla.share.retry.backoff.max.ms"
	recordTTLKey  = "ottla.share.record.ttl.ms"

	releaseModeKey       = "share.release.backoff.mode"
	releaseBackoffKey    = "share.release.backoff.ms"
	maxReleaseBackoffKey = "share.release.backoff.max.ms"
)

// maxBackoffMs is short because a wait is not stored, and keeps its partition in memory.
const maxBackoffMs = 15 * 60 * 1000

func (v *values) shareGroups() ShareGroups {
	return ShareGroups{
		MaxSize:              int(v.int32("group.share.max.size")),
		MaxSessions:          int(v.int32("group.share.max.share.sessions")),
		WriteTimeout:         v.ms("share.coordinator.write.timeout.ms"),
		UpdatesPerSnapshot:   v.int32("share.coordinator.snapshot.update.records.per.snapshot"),
		ColdSnapshotInterval: v.ms("share.coordinator.cold.partition.snapshot.interval.ms"),
		PruneInterval:        v.ms("share.coordinator.state.topic.prune.interval.ms"),
		Compression:          Codec(v.int32("share.coordinator.state.topic.compression.codec")),
		DeadLetterPrefix:     v.str("errors.deadletterqueue.topic.name.prefix"),
		DeadLetterAutoCreate: v.bool("errors.deadletterqueue.auto.create.topics.enable"),
		Default: ShareGroup{
			ConsumerGroup: ConsumerGroup{
				SessionTimeout:     v.ms("group.share.session.timeout.ms"),
				HeartbeatInterval:  v.ms("group.share.heartbeat.interval.ms"),
				AssignmentInterval: v.ms("group.share.assignment.interval.ms"),
			},
			LockDuration:  v.ms("group.share.record.lock.duration.ms"),
			DeliveryLimit: v.int16("group.share.delivery.count.limit"),
			MaxLocks:      v.int64("group.share.partition.max.record.locks"),
			Renew:         true,
			MaxBackoff:    maxBackoffMs * time.Millisecond,
			OffsetReset:   ResetLatest,
		},
	}
}

// ShareGroup returns the configuration of a share group. See ConsumerGroup for
// configs.
func (b *Broker) ShareGroup(configs map[string]string) ShareGroup {
	g := b.ShareGroups.Default
	g.ConsumerGroup = b.groupTimes("share.", configs, g.ConsumerGroup)
	for name, text := range configs {
		switch text = strings.TrimSpace(text); name {
		case "share.record.lock.duration.ms":
			g.LockDuration = time.Duration(b.shareNumber(name, text)) * time.Millisecond
		case "share.delivery.count.limit":
			g.DeliveryLimit = int16(b.shareNumber(name, text))
		case "share.partition.max.record.locks":
			g.MaxLocks = b.shareNumber(name, text)
		case "share.isolation.level":
			g.ReadCommitted = text == "read_committed"
		case "share.renew.acknowledge.enable":
			g.Renew = strings.EqualFold(text, "true")
		case "share.auto.offset.reset":
			g.OffsetReset, g.OffsetResetSet = parseOffsetReset(text), true
		case ShareOrder:
			g.OrderByKey = OrdersByKey(text)
		case backoffKey:
			g.Backoff = time.Duration(groupNumber(name, text)) * time.Millisecond
		case maxBackoffKey:
			g.MaxBackoff = cmp.Or(time.Duration(groupNumber(name, text))*time.Millisecond, g.MaxBackoff)
		case recordTTLKey:
			if !b.RetentionPaused && !b.Paused(RetentionPaused) {
				g.RecordTTLMs = groupNumber(name, text)
			}
		case DeadLetterTopic:
			g.DeadLetterTopic = text
		case DeadLetterCopy:
			g.DeadLetterCopy = strings.EqualFold(text, "true")
		}
	}
	g.takeReleaseBackoff(configs)
	return g
}

// takeReleaseBackoff maps the keys of KIP-1395 onto Ottla's own. A fixed wait is one that cannot grow.
func (g *ShareGroup) takeReleaseBackoff(configs map[string]string) {
	ms := func(name string) time.Duration {
		return time.Duration(groupNumber(name, cmp.Or(configs[name], lookup(ScopeGroup, name).Default))) * time.Millisecond
	}
	switch releaseMode(configs) {
	case "fixed":
		g.Backoff, g.MaxBackoff = ms(releaseBackoffKey), ms(releaseBackoffKey)
	case "exponential":
		g.Backoff, g.MaxBackoff = min(ms(releaseBackoffKey), ms(maxReleaseBackoffKey)), ms(maxReleaseBackoffKey)
	}
}

func releaseMode(configs map[string]string) string {
	return strings.ToLower(strings.TrimSpace(configs[releaseModeKey]))
}

// shareNumber returns the value of a group's key within the broker's bounds.
func (b *Broker) shareNumber(name, text string) int64 {
	rule := ruleOf("share.", strings.TrimPrefix(name, "share."))
	return min(max(groupNumber(name, text), b.values.int64(rule.min)), b.values.int64(rule.max))
}

// groupNumber returns the value of a group's key, 0 if it is invalid.
func groupNumber(name, text string) int64 {
	parsed, _ := lookup(ScopeGroup, name).parse(text)
	n, _ := parsed.(int64)
	return n
}

func parseOffsetReset(text string) time.Duration {
	if iso, ok := strings.CutPrefix(text, "by_duration:"); ok {
		seconds, _ := isoSeconds(iso)
		return time.Duration(min(seconds*float64(time.Second), math.MaxInt64/2))
	}
	if text == "earliest" {
		return ResetEarliest
	}
	return ResetLatest
}

// checkDeadLetterTopic checks the name of a group's dead-letter topic.
func (b *Broker) checkDeadLetterTopic(configs map[string]string) error {
	name, prefix := strings.TrimSpace(configs[DeadLetterTopic]), b.ShareGroups.DeadLetterPrefix
	switch {
	case strings.HasPrefix(name, "__"):
		return &Error{Name: DeadLetterTopic, Value: name, Message: DeadLetterTopic + " must not begin with __"}
	case name != "" && !strings.HasPrefix(name, prefix):
		return &Error{Name: DeadLetterTopic, Value: name, Message: DeadLetterTopic + " must begin with " + prefix + " (errors.deadletterqueue.topic.name.prefix)"}
	}
	return nil
}

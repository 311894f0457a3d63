package config

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// deletion is a key that decides what is deleted. While its setting is invalid, misspelt or
// missing, the deletion pauses: the next level or the default may keep less (D1).
type deletion struct {
	brokerKey string
	topicKey  string // "" if topics have none
	// what names the work that pauses.
	what      string
	keepsMore func(a, b *Broker) bool
	// pause is nil if the key does not concern topics.
	pause func(*Topic)
}

// The keys of deletions that do not concern topics, for Broker.Paused.
const (
	OffsetsRetention = "offsets.retention.minutes"
	BackupRetention  = "ottla.backup.retention.ms"
	BackupEnable     = "ottla.backup.enable"
)

var deletions = []deletion{{
	"log.retention.ms", "retention.ms", "retention by time",
	higherLimit(func(b *Broker) int64 { return b.topic.RetentionMs }),
	func(t *Topic) { t.RetentionMs = -1 },
}, {
	"log.retention.bytes", "retention.bytes", "retention by size",
	higherLimit(func(b *Broker) int64 { return b.topic.RetentionBytes }),
	func(t *Topic) { t.RetentionBytes = -1 },
}, {
	"log.cleanup.policy", "cleanup.policy", "retention and compaction",
	func(a, b *Broker) bool {
		return b.topic.Delete && !a.topic.Delete || b.topic.Compact && !a.topic.Compact
	},
	func(t *Topic) { t.Delete, t.CompactionPaused = false, true },
}, {
	"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", "compaction",
	higherLimit(func(b *Broker) int64 { return b.topic.MinCompactionLagMs }),
	func(t *Topic) { t.CompactionPaused = true },
}, {
	"log.cleaner.delete.retention.ms", "delete.retention.ms", "compaction",
	higherLimit(func(b *Broker) int64 { return b.topic.DeleteRetentionMs }),
	func(t *Topic) { t.CompactionPaused = true },
}, {
	RetentionPaused, "", "retention and the expiry of offsets",
	func(a, b *Broker) bool { return a.RetentionPaused && !b.RetentionPaused },
	(*Topic).endRetention,
}, {
	OffsetsRetention, "", "the expiry of offsets",
	higherLimit(func(b *Broker) int64 { return b.values.int64(OffsetsRetention) }),
	nil,
}, {
	BackupRetention, "", "the expiry of restore points",
	higherLimit(func(b *Broker) int64 { return b.values.int64(BackupRetention) }),
	nil,
}, {
	BackupEnable, "", "the expiry of restore points",
	func(a, b *Broker) bool { return a.Backup.Enable && !b.Backup.Enable },
	nil,
}}

// higherLimit compares a limit that is negative if there is none.
func higherLimit(limit func(*Broker) int64) func(a, b *Broker) bool {
	of := func(b *Broker) int64 {
		if limit(b) < 0 {
			return math.MaxInt64
		}
		return limit(b)
	}
	return func(a, b *Broker) bool { return of(a) > of(b) }
}

// deletionOf returns the deletion that a key of a broker decides, or nil.
func deletionOf(name string) *deletion {
	for i := range deletions {
		if slices.Contains(synonymsOf(name), deletions[i].brokerKey) {
			return &deletions[i]
		}
	}
	return nil
}

// Pauses names the work that waits until the setting is corrected; "" if none does.
func (i Ignored) Pauses() string {
	if d := deletionOf(i.key); d != nil {
		return d.what
	}
	return ""
}

// Paused tells whether the deletion by a key of the broker waits for the correction of a setting.
func (b *Broker) Paused(key string) bool {
	return slices.ContainsFunc(b.ignored, func(i Ignored) bool { return slices.Contains(synonymsOf(key), i.key) })
}

// PausedPrefix and a key of topics name an entry that DescribeConfigs of a broker has during a
// pause. Its value is what the pause amounts to, so a client can tell what a change would delete.
const PausedPrefix = "ottla.paused."

// DescribePaused returns these entries.
func (b *Broker) DescribePaused() (entries []Entry) {
	for _, d := range deletions {
		disputed := slices.ContainsFunc(b.disputes, func(p PeerSetting) bool { return deletionOf(p.Name).brokerKey == d.brokerKey })
		if d.topicKey == "" || !b.Paused(d.brokerKey) && !disputed {
			continue
		}
		keepAll := "-1"
		if d.topicKey == "cleanup.policy" {
			keepAll = ""
		}
		entries = append(entries, Entry{Name: PausedPrefix + d.topicKey, Value: &keepAll, ReadOnly: true, Source: SourceDefault})
	}
	return entries
}

// PausedAll names an entry that DescribeConfigs of any topic has on request. It tells RetentionPaused to a
// mirror that has no right to the cluster. It is missing while another pause may cover only some topics.
const PausedAll = PausedPrefix + "all"

// DescribePausedAll returns that entry, or none.
func (b *Broker) DescribePausedAll() []Entry {
	if !b.RetentionPaused && (b.Paused(RetentionPaused) || len(b.DescribePaused()) > 0) {
		return nil
	}
	return []Entry{{Name: PausedAll, Value: new(strconv.FormatBool(b.RetentionPaused)), ReadOnly: true, Source: SourceDefault}}
}

// DecidedBy returns the key of topics whose deletion a name of a broker's config decides, also
// if it is misspelt; otherwise "".
func DecidedBy(name string) string {
	meant, _ := meantSetting(name, "0")
	if d := deletionOf(cmp.Or(meant, name)); d != nil {
		return d.topicKey
	}
	return ""
}

// OffsetsExpire tells whether committed offsets may expire.
func (b *Broker) OffsetsExpire() bool {
	return !b.RetentionPaused && !b.Paused(RetentionPaused) && !b.Paused(OffsetsRetention)
}

// TopicInForce is Topic as replicas apply it: without the deletions that are paused.
// The result is usable also with an error.
func (b *Broker) TopicInForce(overrides map[string]string) (Topic, error) {
	t, err := b.Topic(overrides)
	for _, d := range deletions {
		if _, own := overrides[d.topicKey]; !own && d.pause != nil && b.Paused(d.brokerKey) {
			t.hold(d.pause)
		}
	}
	if t.Restoring {
		t.Delete, t.Compact = false, false
		t.Remote.CopyDisable, t.Remote.LocalRetentionBytes = false, 0
	}
	if t.Delay.Target != "" { // a controller that does not know delay topics may have changed them
		t.Compact, t.TimestampType = false, LogAppendTime
	}
	if t.Restoring || t.Delay.Target != "" {
		t.endRetention()
	}
	if b.RetentionPaused {
		t.hold((*Topic).endRetention)
	}
	return t, err
}

// KeepAll pauses retention and compaction.
func (t *Topic) KeepAll() {
	t.hold(func(t *Topic) { t.RetentionMs, t.RetentionBytes, t.CompactionPaused = -1, -1, true })
}

func (t *Topic) endRetention() { t.RetentionMs, t.RetentionBytes = -1, -1 }

// hold applies a pause, and tells whether it stops a deletion that the topic had.
func (t *Topic) hold(pause func(*Topic)) (stops bool) {
	active := func() [3]bool {
		return [...]bool{t.Delete && t.RetentionMs >= 0, t.Delete && t.RetentionBytes >= 0, t.Compact && !t.CompactionPaused}
	}
	before := active()
	pause(t)
	stops = active() != before
	t.Paused = t.Paused || stops
	return stops
}

// keepDespite sets what deletes nothing in the place of an invalid config.
func (t *Topic) keepDespite(name string) {
	if name == RemoteEnable {
		t.Remote.Enable = true
	}
	for _, d := range deletions {
		if d.topicKey == name {
			d.pause(t)
			t.Paused = true // the value that was meant may delete
		}
	}
}

// MissingStateConfig returns the setting, as name=value, that an internal topic needs and
// lacks, or "". Such a topic has no retention.
func MissingStateConfig(topic string, overrides map[string]string) string {
	needed := Internal(topic).Needs
	if _, has := overrides[needed[0]]; has || needed[0] == "" {
		return ""
	}
	return needed[0] + "=" + needed[1]
}

// KeepState keeps the broker's defaults of retention away from an internal topic.
func (t *Topic) KeepState(topic string, overrides map[string]string) {
	if MissingStateConfig(topic, overrides) != "" {
		t.hold(func(t *Topic) { t.Delete = false })
	}
	if _, own := overrides["retention.bytes"]; !own && Internal(topic).Needs[0] != "" {
		t.RetentionBytes = -1
	}
}

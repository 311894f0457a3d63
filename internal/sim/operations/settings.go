package operations

import (
	"cmp"
	"maps"
	"strconv"
	"time"

	"ottla/internal/config"
)

// settings has all that an operator can set: configs, numbers of partitions, ACLs, quotas and subjects.
type settings map[setting]string

type setting struct{ kind, name, key string }

// The kinds of settings that actions change, named as their commands.
const (
	ofTopic  = "topic"
	ofGroup  = "group"
	ofBroker = "broker"
)

const (
	partitionCount  = "partitions"
	retentionMs     = "retention.ms"
	cleanupPolicy   = "cleanup.policy"
	maxMessageBytes = "max.message.bytes"
	storageQuota    = "ottla.quota.storage.bytes"
	validation      = "confluent.value.schema.validation"
	isolationLevel  = "share.isolation.level"
	copyRecord      = "errors.deadletterqueue.copy.record.enable"
)

// smallMessages is a max.message.bytes that no large message fits.
const smallMessages = "1000"

func (s settings) clone() settings { return maps.Clone(s) }

func (s settings) config(topic, key string) string { return s[setting{ofTopic, topic, key}] }

// set deletes the setting if the value is empty.
func (s settings) set(kind, name, key, value string) {
	if value == "" {
		delete(s, setting{kind, name, key})
	} else {
		s[setting{kind, name, key}] = value
	}
}

// of returns the settings of a topic by their keys.
func (s settings) of(topic string) map[string]string {
	own := map[string]string{}
	for at, value := range s {
		if at.kind == ofTopic && at.name == topic {
			own[at.key] = value
		}
	}
	return own
}

// replace gives a topic other settings.
func (s settings) replace(topic string, own map[string]string) {
	maps.DeleteFunc(s, func(at setting, _ string) bool { return at.kind == ofTopic && at.name == topic })
	for key, value := range own {
		s.set(ofTopic, topic, key, value)
	}
}

func (s settings) partitions(topic string) int {
	n, _ := strconv.Atoi(s.config(topic, partitionCount)) // 0 if the topic does not exist
	return n
}

// target is empty unless the topic is a delay topic.
func (s settings) target(topic string) string { return s.config(topic, config.DelayTarget) }

func (s settings) paused(topic string) bool { return s.config(topic, config.DelayPaused) == "true" }

func (s settings) compacted(topic string) bool { return s.config(topic, cleanupPolicy) == "compact" }

func (s settings) takesLetters(topic string) bool {
	return s.config(topic, config.DeadLettersEnable) == "true"
}

func (s settings) readsCommitted(group string) bool {
	return s[setting{ofGroup, group, isolationLevel}] == "read_committed"
}

func (s settings) retentionPaused() bool {
	return s[setting{ofBroker, "", config.RetentionPaused}] == "true"
}

// expired reports whether a timestamp is beyond the retention of a topic, whether or not that is paused.
func (s settings) expired(topic string, timestamp time.Time) bool {
	ms, _ := strconv.ParseInt(cmp.Or(s.config(topic, retentionMs), milliseconds(7*day)), 10, 64)
	return ms >= 0 && !s.compacted(topic) && !timestamp.IsZero() && time.Since(timestamp).Milliseconds() > ms
}

// mayRefuse reports whether a config of the topic stands against a message.
// configChanges sets each limit so low that the sizes need no calculation.
func (s settings) mayRefuse(topic string, m *message) bool {
	return s.config(topic, storageQuota) != "" ||
		m.large && s.config(topic, maxMessageBytes) == smallMessages ||
		m.junk && s.config(topic, validation) == "true"
}

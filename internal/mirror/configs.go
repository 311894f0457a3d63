package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// followed are the configs that say what a topic holds. Those of replication and storage belong to a cluster.
var followed = append([]string{
	"compression.type", "max.compaction.lag.ms", "max.message.bytes", "min.cleanable.dirty.ratio", "segment.bytes", "segment.ms",
	"message.timestamp.type", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "errors.deadletterqueue.group.enable",
	"confluent.key.schema.validation", "confluent.key.subject.name.strategy", "ottla.schema.payload.validation",
	"confluent.value.schema.validation", "confluent.value.subject.name.strategy",
	config.DelayTarget, config.DelayDefault, config.DelayMax,
}, config.Deleting...)

// valueOf returns a config of a topic, or Kafka's default.
func valueOf(configs map[string]string, name string) string {
	if value, set := configs[name]; set {
		return value
	}
	key, _ := config.Lookup(config.ScopeTopic, name)
	return key.Default
}

// toFollow returns what a note keeps of the effective configs of the source, and says what is not copied as it is.
// In place of a value that is unknown, nothing is deleted.
func toFollow(effective map[string]string) (configs map[string]string, notices []string, _ error) {
	if effective == nil {
		return nil, nil, errors.New("the source does not report the topic's configs")
	}
	configs = map[string]string{}
	for _, name := range followed {
		value, known := effective[name]
		keeping, deletes := config.KeepingAll[name]
		switch valid := config.ValidateTopicConfig(name, value) == nil; {
		case !known && (name == "cleanup.policy" || name == "retention.ms"):
			configs[name], notices = keeping, append(notices, fmt.Sprintf("the source does not report its %s, so that is %q here", name, keeping))
		case !known && deletes:
			configs[name] = valueOf(nil, name)
		case !known:
		case valid && (deletes || value != valueOf(nil, name)):
			configs[name] = value
		case valid:
		case name == "delete.retention.ms" && value == "-1": // Redpanda's default: tombstones stay
			configs[name] = config.Century
		case deletes:
			if name == "cleanup.policy" && slices.Contains(policies(value), "compact") {
				keeping = "compact" // so that tombstones are watched
			}
			configs[name], notices = keeping, append(notices, fmt.Sprintf("%s=%.80s is not valid here, and becomes %q", name, value, keeping))
		default:
			notices = append(notices, fmt.Sprintf("%s=%.80s is not valid here, and is not copied", name, value))
		}
	}
	if configs["min.compaction.lag.ms"] == config.Century {
		delete(configs, "max.compaction.lag.ms") // it must not be lower
	}
	return configs, notices, nil
}

func policies(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

func (n *note) compacts() bool {
	return slices.Contains(policies(valueOf(n.Configs, "cleanup.policy")), "compact")
}

// compacts tells whether a topic is compacted here.
func (v view) compacts(topic string) bool {
	policy, set := v.img.Config(metadata.ResourceTopic, topic, "cleanup.policy")
	return slices.Contains(policies(policy), "compact") || !set && v.notes[topic].compacts()
}

func (n *note) number(name string) int64 {
	value, _ := strconv.ParseInt(valueOf(n.Configs, name), 10, 64) // toFollow has checked it
	return value
}

func (n *note) deleteRetentionMs() int64 { return n.number("delete.retention.ms") }

// retention returns the limits of the source. Each is negative if there is none.
func (n *note) retention() (ms, bytes int64) {
	if !slices.Contains(policies(valueOf(n.Configs, "cleanup.policy")), "delete") {
		return -1, -1
	}
	if ms = n.number("retention.ms"); ms == math.MaxInt64 { // as Kafka Streams set it before 2.2
		ms = -1
	}
	return ms, n.number("retention.bytes")
}

// keepsLess tells whether an operator has given a topic here a lower retention than its source has.
func (v view) keepsLess(topic string) bool {
	ms, bytes := v.retention(topic)
	sourceMs, sourceBytes := v.notes[topic].retention()
	lower := func(here, there int64) bool { return here >= 0 && (there < 0 || here < there) }
	return lower(ms, sourceMs) || lower(bytes, sourceBytes)
}

// keepingBoth returns the value of a config by which no record is deleted that one of two values keeps.
func keepingBoth(name, here, there string) string {
	if name == "cleanup.policy" {
		return strings.Join(slices.DeleteFunc(policies(there), func(p string) bool { return !slices.Contains(policies(here), p) }), ",")
	}
	a, _ := strconv.ParseInt(strings.TrimSpace(here), 10, 64)
	b, _ := strconv.ParseInt(there, 10, 64)
	if a < 0 || b >= 0 && a >= b { // -1 is no limit
		return here
	}
	return there
}

// followConfigs returns the changes for a topic whose source had the configs before, and has now.
// What an operator has set here stays, and so do the overrides. No change deletes a record.
func followConfigs(here, before, now, overrides map[string]string) map[string]*string {
	changes := map[string]*string{}
	for _, name := range followed {
		own, value := valueOf(here, name), valueOf(now, name)
		switch _, overridden := overrides[name]; {
		case overridden || value == valueOf(before, name):
			continue
		case slices.Contains(config.Deleting, name):
			value = keepingBoth(name, own, value)
		case own != valueOf(before, name) || name == config.DelayTarget && value == "":
			continue
		}
		if value != own {
			changes[name] = &value
		}
	}
	return changes
}

// differences names the followed configs that have other values here than in the source.
func differences(here, there map[string]string) (text string) {
	var all []string
	for _, name := range slices.Sorted(slices.Values(followed)) {
		if own, value := valueOf(here, name), valueOf(there, name); own != value {
			all = append(all, fmt.Sprintf("%s is %s here and %s in the source", name, cmp.Or(own, "empty"), cmp.Or(value, "empty")))
		}
	}
	return strings.Join(all, ", ")
}

// otherConfigs compares what is in effect on both sides, with the defaults of their brokers.
func (s *Service) otherConfigs(v view, sv *survey, topics []string) map[string]string {
	texts := map[string]string{}
	for _, name := range topics {
		there, _, err := toFollow(sv.effective[name])
		if text := differences(s.effective(v.img, v.img.Configs(metadata.ResourceTopic, name)), there); err == nil && text != "" {
			texts[name] = text
		}
	}
	return texts
}

// firstConfigs returns those of a new topic. defaults are this cluster's.
func firstConfigs(source, overrides, defaults map[string]string) map[string]*string {
	all, configs := maps.Clone(source), map[string]*string{}
	for name, value := range defaults {
		if value != valueOf(source, name) {
			all[name] = valueOf(source, name)
		}
	}
	maps.Copy(all, overrides)
	for name, value := range all {
		configs[name] = &value
	}
	return configs
}

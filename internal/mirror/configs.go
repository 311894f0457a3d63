package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
)

// deleting are the followed configs by which records are deleted. A mirrored topic has them all, so that no default of
// this cluster deletes what the source keeps.
var deleting = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "retention.ms"}

// followed are the configs that say what a topic holds. Those of replication and storage belong to a cluster.
var followed = append([]string{
	"compression.type", "max.compaction.lag.ms", "max.message.bytes", "min.cleanable.dirty.ratio", "segment.bytes", "segment.ms",
	"message.timestamp.type", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "errors.deadletterqueue.group.enable",
	"confluent.key.schema.validation", "confluent.key.subject.name.strategy", "ottla.schema.payload.validation",
	"confluent.value.schema.validation", "confluent.value.subject.name.strategy",
	config.DelayTarget, config.DelayDefault, config.DelayMax,
}, deleting...)

// valueOf returns a config of a topic, or Kafka's default.
func valueOf(configs map[string]string, name string) string {
	if value, set := configs[name]; set {
		return value
	}
	key, _ := config.Lookup(config.ScopeTopic, name)
	return key.Default
}

// toFollow returns what a note keeps of the effective configs of the source, and what is not valid here.
func toFollow(effective map[string]string) (configs map[string]string, invalid []string, _ error) {
	configs = map[string]string{}
	for _, name := range followed {
		value, known := effective[name]
		deletes := slices.Contains(deleting, name)
		switch err := config.ValidateTopicConfig(name, value); {
		case !known && (name == "cleanup.policy" || name == "retention.ms"):
			return nil, nil, fmt.Errorf("the source does not tell the topic's %s", name)
		case !known && deletes:
			configs[name] = valueOf(nil, name)
		case !known:
		case err != nil && deletes:
			return nil, nil, fmt.Errorf("the source's %s is not valid here: %w", name, err)
		case err != nil:
			invalid = append(invalid, name+"="+value)
		case deletes || value != valueOf(nil, name):
			configs[name] = value
		}
	}
	return configs, invalid, nil
}

func policies(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

func (n *note) compacts() bool {
	return slices.Contains(policies(valueOf(n.Configs, "cleanup.policy")), "compact")
}

func (n *note) deleteRetentionMs() int64 {
	ms, _ := strconv.ParseInt(valueOf(n.Configs, "delete.retention.ms"), 10, 64) // toFollow has checked it
	return ms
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
		case slices.Contains(deleting, name):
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

// firstConfigs returns those of a new topic.
func firstConfigs(source, overrides map[string]string) map[string]*string {
	all, configs := maps.Clone(source), map[string]*string{}
	maps.Copy(all, overrides)
	for name, value := range all {
		configs[name] = &value
	}
	return configs
}

package controller

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// FeatureDelay is registered by the brokers that deliver the records of delay topics. It is never finalized.
const FeatureDelay = "ottla.delay"

// DeliversDelays tells whether a broker of a cluster knows delay topics.
func DeliversDelays(b *metadata.Broker) bool { return hasFeature(b, FeatureDelay) }

// impliedByDelay returns the configs that a new delay topic gets unless it names them. A restored
// one is paused, because some of its records may have been delivered after the restore point.
func impliedByDelay(configs map[string]string) (ops []configOp) {
	if _, delays := configs[config.DelayTarget]; !delays {
		return nil
	}
	implied := config.DelayNeeds
	if _, restored := configs[config.RestoreFrom]; restored {
		implied = append(slices.Clip(implied), [2]string{config.DelayPaused, "true"})
	}
	for _, c := range implied {
		if _, named := configs[c[0]]; !named {
			ops = append(ops, configOp{name: c[0], op: kmsg.IncrementalAlterConfigOpSet, value: &c[1]})
		}
	}
	return ops
}

func invalidConfig(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidConfig, format, args...)
}

func isTrue(value string) bool { return strings.EqualFold(trimmed(value), "true") }

// checkDelay refuses new configs of a topic by which a pending record could be lost, or come early.
func checkDelay(v *view, topic string, next map[string]string, created bool) error {
	current := v.img.Configs(metadata.ResourceTopic, topic)
	was, is := current[config.DelayTarget], next[config.DelayTarget]
	_, hasDefault := next[config.DelayDefault]
	switch missing := missingForDelay(next); {
	case was == "" && is == "":
		return checkNoDelay(topic, current, next)
	case was == "" && !created && (missing != "" || !hasDefault):
		return invalidConfig("%s exists, and as a delay topic it would delete each record after moving it to %s. Create a new topic with %s. "+
			"If %s was a delay topic before, also set its %s again, or 0.%s", topic, is, config.DelayTarget, topic, config.DelayDefault, missing)
	case missing != "":
		return invalidConfig("The delay topic %s could lose pending records.%s", topic, missing)
	case is == "" && !isTrue(current[config.DelayPaused]):
		return invalidConfig("Without %s the pending records of %s would never be delivered. If that is meant, set %s=true first.",
			config.DelayTarget, topic, config.DelayPaused)
	case is == "":
		return nil
	case was != "" && defaultDelay(next) < defaultDelay(current) && !isTrue(current[config.DelayPaused]):
		return invalidConfig("A lower %s would deliver pending records of %s early. If that is meant, set %s=true first.", config.DelayDefault, topic, config.DelayPaused)
	case created && next[config.RestoreFrom] != "" && !isTrue(next[config.DelayPaused]):
		return invalidConfig("A restored delay topic needs %s=true, because its records may have been delivered since.", config.DelayPaused)
	}
	for _, name := range []string{config.RemoteEnable, "errors.deadletterqueue.group.enable"} {
		if isTrue(next[name]) {
			return invalidConfig("The delay topic %s cannot have %s=true.", topic, name)
		}
	}
	if is == was {
		return nil
	}
	return checkDelayTarget(v, topic, is, created)
}

func defaultDelay(configs map[string]string) int64 {
	ms, _ := strconv.ParseInt(trimmed(configs[config.DelayDefault]), 10, 64) // 0 if it is not set
	return ms
}

// checkNoDelay refuses a key that would have no effect, because its records would not be delayed.
func checkNoDelay(topic string, current, next map[string]string) error {
	for _, name := range []string{config.DelayDefault, config.DelayMax, config.DelayPaused} {
		if value, set := next[name]; set && value != current[name] && !isDefault(name, value) {
			return invalidConfig("%s is for delay topics, and %s has no %s.", name, topic, config.DelayTarget)
		}
	}
	return nil
}

// isDefault allows for tools that copy all configs of a topic.
func isDefault(name, value string) bool {
	key, _ := config.Lookup(config.ScopeTopic, name)
	return trimmed(value) == key.Default
}

// missingForDelay returns a sentence with the needed configs that are not set, or "".
func missingForDelay(configs map[string]string) string {
	var missing []string
	for _, c := range config.DelayNeeds {
		if !strings.EqualFold(trimmed(configs[c[0]]), c[1]) {
			missing = append(missing, c[0]+"="+c[1])
		}
	}
	if missing == nil {
		return ""
	}
	return " It needs " + strings.Join(missing, ", ") + "."
}

// checkDelayTarget lets a new topic name a target that is created later. Until then it refuses records.
func checkDelayTarget(v *view, topic, target string, created bool) error {
	_, chained := v.img.Config(metadata.ResourceTopic, target, config.DelayTarget)
	switch {
	case ValidTopicName(target) != nil:
		return invalidConfig("%s must be the name of a topic, and %q is none.", config.DelayTarget, target)
	case config.IsInternal(topic) || config.IsInternal(target):
		return invalidConfig("An internal topic can be neither a delay topic nor the target of one.")
	case chained || target == topic:
		return invalidConfig("The target %s would be a delay topic itself. Name the topic that consumers read.", target)
	case !created && v.img.TopicByName(target) == nil:
		return invalidConfig("The target topic %s does not exist. Create it first.", target)
	}
	for at, configs := range v.img.AllConfigs() {
		if at.Type == metadata.ResourceTopic && configs[config.DelayTarget] == topic {
			return invalidConfig("%s is the target of %s, so it cannot be a delay topic.", topic, at.Name)
		}
	}
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !DeliversDelays(b) {
			return invalidConfig("Broker %d runs a release that would ignore %s. Upgrade or unregister it first.", b.ID, config.DelayTarget)
		}
	}
	if t := v.img.TopicByName(topic); t != nil {
		return checkDelayPartitions(v, target, t.NumPartitions())
	}
	return nil
}

func checkDelayPartitions(v *view, target string, partitions int) error {
	if t := v.img.TopicByName(target); t != nil && t.NumPartitions() < partitions {
		return invalidConfig("A record keeps its partition, so the delay topic cannot have more than the %d of its target %s.", t.NumPartitions(), target)
	}
	return nil
}

// likeTarget gives a new delay topic the partitions of its target, so that a key has the same one in both.
func likeTarget(v *view, t *kmsg.CreateTopicsRequestTopic, configs map[string]string) (*kmsg.CreateTopicsRequestTopic, error) {
	target := v.img.TopicByName(configs[config.DelayTarget])
	if target == nil {
		return t, nil
	}
	like := *t
	if len(t.ReplicaAssignment) == 0 && t.NumPartitions == -1 {
		like.NumPartitions = int32(target.NumPartitions())
	}
	n := cmp.Or(len(t.ReplicaAssignment), int(like.NumPartitions))
	if n < target.NumPartitions() && configs[config.RestoreFrom] == "" {
		return nil, invalidConfig("A record keeps its partition, so the delay topic needs the %d of its target %s. With fewer, keys would arrive in wrong ones.",
			target.NumPartitions(), target.Name)
	}
	return &like, checkDelayPartitions(v, target.Name, n)
}

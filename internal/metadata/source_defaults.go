package metadata

import (
	"slices"

	"ottla/internal/config"
)

// The values of the configs of a ResourceConfigOrigins. Each has the name of a topic config.
const (
	// OriginSourceDefault marks a config that a mirror has copied from a default of the source's brokers, and
	// the min.insync.replicas that the controller has given a new topic.
	OriginSourceDefault = "source-default"
	// OriginOwner replaces that mark when a client sets the config, so that no mirror marks it again.
	OriginOwner = "owner"
)

// OriginsKnown is stored beside the origins of a topic, and says how to read a config that has none. With "true" the
// owner has set that config. With "false" an earlier release's mirror may have. Without it, config.MayBeFromMirror decides.
const OriginsKnown = "known"

// OriginsSafeAcks is stored beside the origins of a topic whose min.insync.replicas has got OriginSourceDefault from
// release 0.9.0 or later. A topic without it may have producers that rely on acks=1 with only one replica in sync.
const OriginsSafeAcks = "safe.acks"

// HasDefaultMinISR tells whether a topic has got its min.insync.replicas by default, and from release 0.9.0 or later.
// Only such a topic refuses acks=1 below that minimum. The producers of other topics may rely on Kafka's rule.
func (img *Image) HasDefaultMinISR(topic string) bool {
	origins := img.Configs(ResourceConfigOrigins, topic)
	return origins["min.insync.replicas"] == OriginSourceDefault && origins[OriginsSafeAcks] == "true"
}

// KnowsOrigins is false for a topic that a release before 0.7.0 has promoted, and for most ordinary topics.
func (img *Image) KnowsOrigins(topic string) bool {
	known, _ := img.Config(ResourceConfigOrigins, topic, OriginsKnown)
	return known == "true"
}

// HasUnmarkedDefaults tells whether the mirror of a release before 0.7.0 may have set the configs of a topic.
// Each config without an origin may then be a default of the source's brokers.
func (img *Image) HasUnmarkedDefaults(topic string) bool {
	if known, stored := img.Config(ResourceConfigOrigins, topic, OriginsKnown); stored {
		return known == "false"
	}
	return config.MayBeFromMirror(img.Configs(ResourceTopic, topic))
}

// SourceDefaults returns the sorted names of the configs of a topic that have OriginSourceDefault.
// The owner of the topic has never set them, so no file of a tool lists them.
func (img *Image) SourceDefaults(topic string) (names []string) {
	for name, origin := range img.Configs(ResourceConfigOrigins, topic) {
		if _, set := img.Config(ResourceTopic, topic, name); set && origin == OriginSourceDefault {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// SourceDefaultsOfCopy returns the configs that a mirror or a restore must mark in a copy of a topic. If
// OriginsKnown is missing, told is false: the copy then has the same signs of an earlier mirror as the topic.
func (img *Image) SourceDefaultsOfCopy(topic string) (names []string, told bool) {
	known, told := img.Config(ResourceConfigOrigins, topic, OriginsKnown)
	if known != "false" {
		return img.SourceDefaults(topic), told
	}
	for _, name := range config.Deleting {
		origin, _ := img.Config(ResourceConfigOrigins, topic, name)
		if _, set := img.Config(ResourceTopic, topic, name); set && origin != OriginOwner {
			names = append(names, name)
		}
	}
	return names, true
}

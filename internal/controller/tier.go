package controller

import (
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// A broker registers these features if it has ottla.bucket.url and ottla.backup.enable. They
// are never finalized.
const (
	FeatureBucket = "ottla.bucket"
	FeatureBackup = "ottla.backup"
)

func hasFeature(b *metadata.Broker, name string) bool {
	for _, f := range b.Features {
		if f.Name == name {
			return true
		}
	}
	return false
}

// BackupEnabled tells whether any registered broker has ottla.backup.enable.
func BackupEnabled(img *metadata.Image) bool {
	for b := range img.Brokers() {
		if hasFeature(b, FeatureBackup) {
			return true
		}
	}
	return false
}

// tieringConfigs decide whether a change loses the records in the bucket.
var tieringConfigs = []string{config.RemoteEnable, "cleanup.policy"}

// validateTopic validates the complete new configs of a topic.
func validateTopic(v *view, topic string, configs map[string]string) error {
	cfg := v.cfg
	current := v.img.Configs(metadata.ResourceTopic, topic)
	// A stored value that is invalid blocks no change of another key.
	configs = maps.Clone(configs)
	maps.DeleteFunc(configs, func(name, value string) bool {
		stored, ok := current[name]
		return ok && stored == value && !slices.Contains(tieringConfigs, name) && config.ValidateTopicConfig(name, value) != nil
	})
	if configs[config.RemoteEnable] == "" && current[config.RemoteEnable] == "" {
		return configError(cfg.ValidateTopic(configs))
	}
	cfg = v.configured(v.dynamic())
	// A value that does not parse is reported by ValidateTopic.
	before, _ := cfg.Topic(current)
	after, _ := cfg.Topic(configs)
	if after.Remote.Enable && !before.Remote.Enable {
		if err := checkTierable(v); err != nil {
			return err
		}
	}
	if err := cfg.ValidateTopic(configs); err != nil {
		return configError(err)
	}
	return configError(before.CheckChange(&after))
}

func checkTierable(v *view) error {
	const disabled = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
	switch with, without := BucketBrokers(v.img); {
	case len(with) == 0:
		return protocol.Errorf(protocol.InvalidConfig, disabled)
	case len(without) > 0:
		return protocol.Errorf(protocol.InvalidConfig, disabled+" Start broker %d with ottla.bucket.url, or unregister it.", without[0])
	}
	return nil
}

// harmlessConfigs are the configs of a protected topic that can neither lose nor refuse its records.
var harmlessConfigs = []string{
	minISRKey, config.TargetReplicas, config.TargetMinISR, "leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
	"segment.ms", "min.cleanable.dirty.ratio", "max.compaction.lag.ms", "file.delete.delay.ms", config.TopicBalance,
}

// checkProtectedConfig refuses the change of any other config of a protected topic.
func checkProtectedConfig(at metadata.ConfigResource, name string) error {
	if at.Type != metadata.ResourceTopic || !config.Internal(at.Name).Protected || slices.Contains(harmlessConfigs, name) {
		return nil
	}
	return protocol.Errorf(protocol.InvalidConfig, "%s of %s cannot be changed, because the brokers keep their state in that topic.", name, at.Name)
}

// TieredTopics returns the names of the topics with remote.storage.enable, sorted.
func TieredTopics(img *metadata.Image) (names []string) {
	for at := range img.AllConfigs() {
		if at.Type == metadata.ResourceTopic && Tiered(img, at.Name) {
			names = append(names, at.Name)
		}
	}
	slices.Sort(names)
	return names
}

// BucketBrokers returns the registered brokers with and without ottla.bucket.url.
func BucketBrokers(img *metadata.Image) (with, without []int32) {
	for b := range img.Brokers() {
		if hasFeature(b, FeatureBucket) {
			with = append(with, b.ID)
		} else {
			without = append(without, b.ID)
		}
	}
	return with, without
}

// checkDeletable keeps the catalog while the cluster uses a bucket.
func checkDeletable(v *view, topic string) error {
	if topic != metadata.TierTopic {
		return nil
	}
	if with, _ := BucketBrokers(v.img); len(with)+len(TieredTopics(v.img)) == 0 {
		return nil
	}
	return protocol.Errorf(protocol.InvalidRequest, "%s lists the records in the bucket. It can be deleted when no topic is tiered and no broker has ottla.bucket.url.", topic)
}

// Tiered reads remote.storage.enable from the metadata. An invalid value counts as true,
// because false deletes the records in the bucket.
func Tiered(img *metadata.Image, topic string) bool {
	value, set := img.Config(metadata.ResourceTopic, topic, config.RemoteEnable)
	return set && !strings.EqualFold(trimmed(value), "false")
}

package controller

import (
	"slices"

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

// neverTiered are the topics that a node loads as a whole, which must not wait for the bucket.
var neverTiered = []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "_schemas", metadata.TierTopic}

// validateTopic validates the complete new configs of a topic.
func validateTopic(v *view, topic string, configs map[string]string) error {
	cfg := v.cfg
	current := v.img.Configs(metadata.ResourceTopic, topic)
	if configs[config.RemoteEnable] == "" && current[config.RemoteEnable] == "" {
		return configError(cfg.ValidateTopic(configs))
	}
	cfg = v.configured(v.dynamic())
	// A value that does not parse is reported by ValidateTopic.
	before, _ := cfg.Topic(current)
	after, _ := cfg.Topic(configs)
	if after.Remote.Enable && !before.Remote.Enable {
		if err := checkTierable(v, topic); err != nil {
			return err
		}
	}
	if err := cfg.ValidateTopic(configs); err != nil {
		return configError(err)
	}
	return configError(before.CheckChange(&after))
}

func checkTierable(v *view, topic string) error {
	const disabled = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
	brokers := slices.Collect(v.img.Brokers())
	without := slices.DeleteFunc(slices.Clone(brokers), func(b *metadata.Broker) bool { return hasFeature(b, FeatureBucket) })
	switch {
	case len(without) == len(brokers):
		return protocol.Errorf(protocol.InvalidConfig, disabled)
	case len(without) > 0:
		return protocol.Errorf(protocol.InvalidConfig, disabled+" Start broker %d with ottla.bucket.url, or unregister it.", without[0].ID)
	case slices.Contains(neverTiered, topic):
		return protocol.Errorf(protocol.InvalidConfig, "The internal topic %s cannot be configured with remote log storage.", topic)
	}
	return nil
}

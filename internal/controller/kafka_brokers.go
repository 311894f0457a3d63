package controller

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
)

// runsKafka tells the node self whether a broker, which may be nil, is Apache Kafka.
func runsKafka(b *metadata.Broker, self int32) bool {
	if b == nil || b.ID == self {
		return false
	}
	_, told := registeredMode(b)
	return !told
}

// KafkaBrokers returns the brokers beside the node self that Apache Kafka has registered,
// fenced ones too.
func KafkaBrokers(img *metadata.Image, self int32) (ids []int32) {
	for b := range img.Brokers() {
		if runsKafka(b, self) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// HasKafkaController tells whether Apache Kafka has registered a controller. It may have been removed since.
func HasKafkaController(img *metadata.Image) bool {
	for _, c := range img.Controllers() {
		if !slices.ContainsFunc(c.Features, func(f metadata.ControllerFeature) bool { return f.Name == FeatureTopicDurability }) {
			return true
		}
	}
	return false
}

// sessionTimeout is longer for Apache Kafka, whose heartbeats are by default as far apart as
// Ottla's sessions are long.
func (c *Controller) sessionTimeout(broker int32) time.Duration {
	if runsKafka(c.Image().Broker(broker), c.o.NodeID) {
		return c.o.Config.Metadata.KafkaSessionTimeout
	}
	return c.o.Config.Metadata.BrokerSessionTimeout
}

var configScopes = map[metadata.ResourceType]config.Scope{
	metadata.ResourceBroker: config.ScopeBroker, metadata.ResourceTopic: config.ScopeTopic, metadata.ResourceGroup: config.ScopeGroup,
}

// isExtension reports whether Apache Kafka would ignore a config in this cluster.
func isExtension(img *metadata.Image, at metadata.ConfigResource, name string) bool {
	scope, ok := configScopes[at.Type]
	key, known := config.Lookup(scope, name)
	return ok && known && (key.Extension || config.IsDeadLetterKey(name) && img.Feature(metadata.FeatureShareVersion) < metadata.DeadLettersVersion)
}

// checkExtension refuses a config that some broker would ignore. The targets of an internal
// topic need only the controller.
func checkExtension(v *view, at metadata.ConfigResource, name string) error {
	switch {
	case name == config.MaxDecompressedKey:
		return checkOnly44(v, name)
	case !isExtension(v.img, at, name), name == config.TargetReplicas, name == config.TargetMinISR:
		return nil
	case config.IsDeadLetterKey(name):
		name += " below share.version 2"
	}
	return checkOnlyOttla(v, protocol.InvalidConfig, name)
}

// checkOnly44 refuses a config while a broker of either program does not know Kafka 4.4's.
func checkOnly44(v *view, name string) error {
	knows := func(f metadata.BrokerFeature) bool {
		return f.Name == metadata.FeatureMetadataVersion && f.MaxSupportedVersion >= metadata.Kafka44Level
	}
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !slices.ContainsFunc(b.Features, knows) {
			return protocol.Errorf(protocol.InvalidConfig, "Broker %d runs a release that would ignore %s. Upgrade or unregister it first.", b.ID, name)
		}
	}
	return nil
}

func checkOnlyOttla(v *view, refusal protocol.Code, name string) error {
	if ids := KafkaBrokers(v.img, v.nodeID); len(ids) > 0 {
		return protocol.Errorf(refusal, "Broker %d runs Apache Kafka, which would ignore %s. Replace or unregister it first.", ids[0], name)
	}
	return nil
}

// Extensions returns the names of the configs and quotas in use that Apache Kafka lacks.
func Extensions(img *metadata.Image) []string {
	used := map[string]bool{}
	for at, configs := range img.AllConfigs() {
		for name := range configs {
			if isExtension(img, at, name) && name != config.FormerTopics && name != config.PruneKeep { // no broker acts on those
				used[name] = true
			}
		}
	}
	if len(Policies(img)) > 0 {
		used[config.TopicPolicies] = true
	}
	for q := range img.ClientQuotas() {
		for _, name := range []string{quota.StorageKey, quota.PartitionsKey, quota.ConnectionsKey} {
			if _, ok := q.Values[name]; ok {
				used[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(used))
}

// warnOfExtensions does not refuse the broker: the way back must stay open in an emergency.
func (c *Controller) warnOfExtensions(broker int32) {
	if img := c.Image(); runsKafka(img.Broker(broker), c.o.NodeID) {
		if names := Extensions(img); len(names) > 0 {
			c.o.Log.Warn("a broker runs Apache Kafka, which ignores settings that are in use", "broker", broker, "settings", names)
		}
	}
}

package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/topicrule"
)

// FeatureDelay is registered by the brokers that deliver the records of delay topics. It is never finalized.
const FeatureDelay = "ottla.delay"

// DeliversDelays tells whether a broker of a cluster knows delay topics.
func DeliversDelays(b *metadata.Broker) bool { return hasFeature(b, FeatureDelay) }

// checkNewTarget refuses a target that is no name, or that a broker would ignore. now may be nil.
func checkNewTarget(v *view, now, next *topicrule.Topic) error {
	target := next.Target()
	if target == "" || now != nil && now.Target() == target {
		return nil
	}
	if ValidTopicName(target) != nil {
		return invalidConfig("%s must be the name of a topic, and %q is none.", config.DelayTarget, target)
	}
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !DeliversDelays(b) {
			return invalidConfig("Broker %d runs a release that would ignore %s. Upgrade or unregister it first.", b.ID, config.DelayTarget)
		}
	}
	return nil
}

// likeTarget gives a new delay topic the partitions of its target, so that a key has the same one in both.
func likeTarget(v *view, t *kmsg.CreateTopicsRequestTopic, configs map[string]string) *kmsg.CreateTopicsRequestTopic {
	target := v.topicState(configs[config.DelayTarget])
	if target == nil || len(t.ReplicaAssignment) > 0 || t.NumPartitions != -1 {
		return t
	}
	like := *t
	like.NumPartitions = int32(target.Partitions)
	return &like
}

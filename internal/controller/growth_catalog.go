package controller

import (
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// The catalog of the bucket grows whatever factor it was created with. So no target means
// three, and an operator's choice of fewer replicas is kept as its target.

// smallCatalog tells whether a topic is the catalog, has no target, and could grow.
func smallCatalog(img *metadata.Image, topic string) bool {
	if topic != metadata.TierTopic {
		return false
	}
	t := img.TopicByName(topic)
	if _, set := img.Config(metadata.ResourceTopic, topic, config.TargetReplicas); set || t == nil {
		return false
	}
	_, active := countBrokers(img)
	return len(t.Partition(0).Replicas) < min(active, safeReplicas)
}

// catalogTargets leaves a min.insync.replicas of the topic as it is.
func catalogTargets(v *view) []metadata.Message {
	records := setNumber(metadata.TierTopic, config.TargetReplicas, safeReplicas)
	if _, own := v.img.Config(metadata.ResourceTopic, metadata.TierTopic, minISRKey); own {
		return records
	}
	return append(records, setNumber(metadata.TierTopic, config.TargetMinISR, safeMinISR)...)
}

// yieldCatalog notes the size that an operator gives the catalog. nil is a cancellation.
func yieldCatalog(p *metadata.Partition, replicas []int32) []metadata.Message {
	if replicas == nil {
		replicas = without(p.Replicas, p.Adding)
	}
	if len(replicas) >= safeReplicas {
		return nil
	}
	return setNumber(metadata.TierTopic, config.TargetReplicas, len(replicas))
}

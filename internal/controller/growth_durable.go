package controller

import (
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// A durable internal topic grows whatever factor it was created with. So no target means
// three, and an operator's choice of fewer replicas is kept as its target.

// smallDurable tells whether a topic is durable, has no target, and could grow.
func smallDurable(img *metadata.Image, topic string) bool {
	if !config.Internal(topic).Durable {
		return false
	}
	t := img.TopicByName(topic)
	if _, set := img.Config(metadata.ResourceTopic, topic, config.TargetReplicas); set || t == nil {
		return false
	}
	_, active := countBrokers(img)
	return len(t.Partition(0).Replicas) < min(active, safeReplicas)
}

// durableTargets leaves a min.insync.replicas of the topic as it is.
func durableTargets(v *view, topic string) []metadata.Message {
	records := setNumber(topic, config.TargetReplicas, safeReplicas)
	if _, own := v.img.Config(metadata.ResourceTopic, topic, minISRKey); own {
		return records
	}
	return append(records, setNumber(topic, config.TargetMinISR, safeMinISR)...)
}

// yieldDurable notes the size that an operator gives the topic. nil is a cancellation.
func yieldDurable(topic string, p *metadata.Partition, replicas []int32) []metadata.Message {
	if replicas == nil {
		replicas = without(p.Replicas, p.Adding)
	}
	if len(replicas) >= safeReplicas {
		return nil
	}
	return setNumber(topic, config.TargetReplicas, len(replicas))
}

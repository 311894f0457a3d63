package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// withSafeReplicas returns a new topic with the replication that nobody has chosen: three replicas, of which
// it requires two. With fewer brokers it gets the targets by which it grows (growth.go).
//
// min.insync.replicas is a config of the topic, because a default of the cluster would also change the
// existing topics, and would stop the writes to a topic with two replicas whenever one is down.
// ownMinISR is false if the topic's min.insync.replicas comes from here.
func withSafeReplicas(v *view, asked *kmsg.CreateTopicsRequestTopic) (_ *kmsg.CreateTopicsRequestTopic, ownMinISR bool) {
	if v.isInternal(asked.Topic) { // the broker has sized it
		return asked, true
	}
	t := *asked
	t.Configs = slices.Clone(t.Configs)
	grows := false
	if t.ReplicationFactor == -1 && len(t.ReplicaAssignment) == 0 && !v.cfg.Topics.FactorSet {
		placeable, _ := countBrokers(v.img)
		t.ReplicationFactor = int16(min(max(placeable, 1), safeReplicas))
		grows = t.ReplicationFactor < safeReplicas && !v.isAlone()
	}
	minISR, chosen := v.chosenMinISR(&t)
	if grows {
		addConfig(&t, config.TargetReplicas, safeReplicas)
		if !chosen || minISR == safeMinISR {
			addConfig(&t, config.TargetMinISR, safeMinISR)
		}
	} else if !chosen && replicasOfNew(v, &t) >= safeReplicas {
		addConfig(&t, minISRKey, safeMinISR)
	}
	return &t, findConfig(asked, minISRKey) != nil || findConfig(&t, minISRKey) == nil && findConfig(&t, config.TargetMinISR) == nil
}

// isAlone tells whether nothing shows that this node has others, or will have. Its topics then need no targets.
func (v *view) isAlone() bool {
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID {
			return false
		}
	}
	return len(v.cfg.Controllers) <= 1 && (v.voters == nil || len(v.voters()) <= 1)
}

// chosenMinISR returns the min.insync.replicas that somebody has set for a new topic. Without eligible
// leader replicas, each broker may have its own default, which a dedicated controller cannot know.
func (v *view) chosenMinISR(t *kmsg.CreateTopicsRequestTopic) (n int, chosen bool) {
	if value := findConfig(t, minISRKey); value != nil {
		n, _ = strconv.Atoi(trimmed(*value)) // an invalid value is refused later
		return n, true
	}
	n, chosen = v.configured(v.dynamic()).MinInsyncReplicas()
	return n, chosen || !v.elrEnabled() && !v.cfg.BrokerRole
}

func replicasOfNew(v *view, t *kmsg.CreateTopicsRequestTopic) int {
	switch {
	case len(t.ReplicaAssignment) > 0:
		return len(t.ReplicaAssignment[0].Replicas)
	case t.ReplicationFactor == -1:
		return int(v.cfg.Topics.ReplicationFactor)
	}
	return int(t.ReplicationFactor)
}

// findConfig returns the last value that a request gives a config, or nil.
func findConfig(t *kmsg.CreateTopicsRequestTopic, name string) (value *string) {
	for _, c := range t.Configs {
		if c.Name == name {
			value = c.Value
		}
	}
	return value
}

// addConfig sets a config unless the request has it.
func addConfig(t *kmsg.CreateTopicsRequestTopic, name string, value int) {
	if findConfig(t, name) == nil {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(strconv.Itoa(value))})
	}
}

package manifest

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/topicrule"
)

// This file judges the topics of a manifest together. A cluster validates each change alone, on
// the state before the plan.

// refusals returns the rules by which an empty cluster refuses topics. It leaves out the partitions:
// a delay topic that is created before its target may have any number.
func refusals(topics []Topic) []topicrule.Violation {
	state := topicrule.State{}
	for _, t := range topics {
		configs := maps.Clone(t.Configs)
		_ = configs.resolve() // an export has its values in words, and they are valid
		state[t.Name] = (&topicrule.Topic{Name: t.Name, Configs: configs}).AsCreated()
	}
	return slices.DeleteFunc(topicrule.Cluster{}.CheckAll(state), func(v topicrule.Violation) bool { return v.Refuses&topicrule.Creation == 0 })
}

// targetChange is what a plan does to the target of a delay topic.
type targetChange struct {
	created, grows bool
	// partitions is their number afterwards; 0 is the default of the cluster.
	partitions int32
	// refusal is set if the manifest gives the delay topic a target that it cannot have.
	refusal error
}

// targetChanges returns them by delay topic.
func targetChanges(listed []Topic, current map[string]Topic) map[string]targetChange {
	ofTopic, changes := map[string]targetChange{}, map[string]targetChange{}
	for _, t := range listed {
		if now, exists := current[t.Name]; t.unmanaged == "" && (!exists || t.Partitions > now.Partitions) {
			ofTopic[t.Name] = targetChange{created: !exists, grows: exists, partitions: t.Partitions}
		}
	}
	for _, t := range listed {
		if target := t.Configs[config.DelayTarget]; target != "" {
			changes[t.Name] = ofTopic[target]
		}
	}
	for _, v := range refusals(listed) {
		if v.Config == config.DelayTarget {
			changes[v.Topic] = targetChange{refusal: errors.New(v.String())}
		}
	}
	return changes
}

// creation returns when a new topic is created, and its partitions.
func (c targetChange) creation(t Topic) (phase, int32) {
	partitions := cmp.Or(t.Partitions, c.partitions)
	switch {
	case c.created:
		return precedingTargets, partitions
	case c.grows && partitions == c.partitions:
		return followingTargets, partitions
	}
	return building, partitions
}

// awaitedBy tells whether the plan makes the target fit for a delay topic that exists.
func (c targetChange) awaitedBy(t Topic) bool {
	return (c.created || c.grows) && cmp.Or(c.partitions, t.Partitions) >= t.Partitions
}

// tieringLimits are the configs that a cluster checks against each other, also where a topic inherits them.
var tieringLimits = []string{"cleanup.policy", "retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes"}

// withFutureLimits returns the configs of a new topic, and those of tieringLimits that it inherits after the plan.
func (p *Plan) withFutureLimits(t Topic) Configs {
	all := maps.Clone(t.Configs)
	for _, name := range tieringLimits {
		if values := p.futureValues(t, resource{}, name); len(values) > 0 {
			all[name] = values[0]
		}
	}
	return all
}

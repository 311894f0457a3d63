package controller

import (
	"cmp"
	"maps"
	"strings"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/topicrule"
)

// This file applies package topicrule to the metadata.

// stateOf returns a topic as the rules see it, or nil.
func stateOf(img *metadata.Image, name string) *topicrule.Topic {
	t := img.TopicByName(name)
	if t == nil {
		return nil
	}
	return &topicrule.Topic{Name: name, Partitions: t.NumPartitions(), Configs: img.Configs(metadata.ResourceTopic, name)}
}

// topicState is stateOf after the earlier parts of the request.
func (v *view) topicState(name string) *topicrule.Topic {
	return cmp.Or(v.changed[name], stateOf(v.img, name))
}

// checkTopic refuses the next state of a topic. Every decision that creates a topic, or changes its
// configs or partitions for a user, asks it, and calls noteTopic when nothing else can refuse. replicas
// is that of a new topic, and otherwise 0.
func (v *view) checkTopic(next *topicrule.Topic, replicas int) error {
	now := v.topicState(next.Name)
	if err := checkNewTarget(v, now, next); err != nil {
		return err
	}
	rules := topicrule.Cluster{Find: v.topicState} // the settings of brokers lead only to warnings
	err := rules.CheckChange(now, next, v.delayTopicOf)
	if err == nil && now != nil {
		err = topicrule.CheckProtected(now, next, v.inherited)
	}
	return cmp.Or(err, v.checkPolicy(now, next, replicas))
}

func (v *view) noteTopic(t *topicrule.Topic) {
	if v.changed == nil {
		v.changed = topicrule.State{}
	}
	v.changed[t.Name] = t
}

// delayTopicOf is topicrule.State.DelayTopicOf, for an error that the sender reads.
func (v *view) delayTopicOf(target string) (name string) {
	for at, configs := range v.img.AllConfigs() {
		if at.Type == metadata.ResourceTopic && configs[config.DelayTarget] == target && v.changed[at.Name] == nil {
			name = at.Name
		}
	}
	return v.sender.nameOf(max(name, v.changed.DelayTopicOf(target)))
}

// mirroredBy returns a topic as that of a mirror, unless the name is empty.
func mirroredBy(t topicrule.Topic, mirror string) *topicrule.Topic {
	if own := t.Configs; mirror != "" {
		t.Configs = map[string]string{config.MirrorName: mirror}
		maps.Copy(t.Configs, own)
	}
	return &t
}

// maxRuleWarnings limits the findings. The last one names all further topics.
const maxRuleWarnings = 20

// RuleWarnings names the stored topics that break a rule on a node with the given settings.
func RuleWarnings(img *metadata.Image, cfg *config.Broker) (warnings []health.Finding) {
	find := func(name string) *topicrule.Topic { return stateOf(img, name) }
	defaults, _ := cfg.Topic(nil) // a conflict of other defaults does not matter here
	rules := topicrule.Cluster{Find: find, AuditTopic: cfg.Security.AuditTopic, Compacts: defaults.Compact}
	for t := range img.Topics() {
		if img.Configs(metadata.ResourceTopic, t.Name) == nil && t.Name != rules.AuditTopic {
			continue // nothing conflicts with its name alone
		}
		var broken []string
		for _, v := range rules.Check(find(t.Name)) {
			broken = append(broken, v.String())
		}
		switch {
		case broken == nil:
		case len(warnings) == maxRuleWarnings:
			last := &warnings[maxRuleWarnings-1]
			last.Topics = append(last.Topics, t.Name)
		default:
			warnings = append(warnings, health.Finding{
				Code: health.TopicRuleBroken, Message: "a topic breaks a rule for its roles", Topics: []string{t.Name}, Detail: strings.Join(broken, " "),
			})
		}
	}
	return warnings
}

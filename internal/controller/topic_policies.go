package controller

import (
	"slices"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/topicrule"
)

// This file applies topic policies and the protection of topics to the metadata.

// FeaturePolicies is registered by the brokers and controllers that enforce topic policies, the
// protection of topics and the quotas of partitions and connections. It is never finalized.
const FeaturePolicies = "ottla.policies"

// maxPolicies is a limit because one response lists them all.
const maxPolicies = 2000

// Policies returns the topic policies. The map must not be changed.
func Policies(img *metadata.Image) topicrule.Policies {
	return img.Configs(metadata.ResourceTopicPolicies, "")
}

// CheckUnprotected refuses a deletion in a protected topic; see topicrule.Protection.
func CheckUnprotected(img *metadata.Image, topic, consequence string) error {
	if topicrule.IsProtected(img.Configs(metadata.ResourceTopic, topic)) {
		return topicrule.Protection(topic, consequence)
	}
	return nil
}

// checkPolicySupport refuses a limit that a node would ignore.
func (v *view) checkPolicySupport(code protocol.Code, what string) error {
	if node := v.nodeWithout(FeaturePolicies); node != "" {
		return protocol.Errorf(code, "%s runs Apache Kafka or a release before 0.8.0, which would ignore %s. Upgrade or unregister it first.", node, what)
	}
	return nil
}

// checkNewLimit checks a policy or a protection that is being set. Removing one is always possible.
func checkNewLimit(v *view, at metadata.ConfigResource, name, value string) error {
	switch {
	case at.Type == metadata.ResourceTopicPolicies:
		if _, err := topicrule.ParsePolicy(name, value); err != nil {
			return invalidConfig("%v", err)
		}
		return v.checkPolicySupport(protocol.InvalidConfig, config.TopicPolicies)
	case at.Type == metadata.ResourceTopic && topicrule.IsProtected(map[string]string{name: value}):
		return v.checkPolicySupport(protocol.InvalidConfig, name)
	}
	return nil
}

func validatePolicies(resource string, all map[string]string) error {
	switch {
	case resource != "":
		return protocol.Errorf(protocol.InvalidRequest, "The resource of the topic policies has an empty name.")
	case len(all) > maxPolicies:
		return invalidConfig("A cluster can have %d topic policies. Delete some, or join them under a shorter prefix.", maxPolicies)
	}
	return nil
}

// checkProtectionStays refuses to delete the config of a protection. Tools delete the configs that their files do not list.
func checkProtectionStays(v *view, at metadata.ConfigResource, name string, value *string) error {
	if at.Type != metadata.ResourceTopic || name != config.TopicProtected || value != nil {
		return nil
	}
	return CheckUnprotected(v.img, at.Name, name+" cannot be deleted, and a tool that manages its configs must list "+name+"=true")
}

// checkDefaults refuses the next configs of a broker, or of all brokers, if a protected topic may then keep less.
func checkDefaults(v *view, broker string, next map[string]string) error {
	all := v.dynamic().ClusterWide
	before, after := config.DynamicValues{ClusterWide: all}, config.DynamicValues{ClusterWide: next}
	if broker != "" {
		before.PerNode, after = v.img.Configs(metadata.ResourceBroker, broker), config.DynamicValues{PerNode: next, ClusterWide: all}
	}
	from, to := v.defaults(before), v.defaults(after)
	var protected []string
	for at, configs := range v.img.AllConfigs() {
		if at.Type == metadata.ResourceTopic && topicrule.CheckDefaults(configs, from, to) != "" {
			protected = append(protected, at.Name)
		}
	}
	if protected == nil {
		return nil
	}
	topic := slices.Min(protected)
	name := topicrule.CheckDefaults(v.img.Configs(metadata.ResourceTopic, topic), from, to)
	return protocol.Errorf(protocol.PolicyViolation, "Topic %s is protected, and may keep less with the new default of %s. Set %[2]s on each protected topic first.",
		v.sender.nameOf(topic), name)
}

// inherited returns the default of a topic config.
func (v *view) inherited(name string) (value string, certain bool) {
	return v.defaults(v.dynamic())(name)
}

// defaults returns the defaults of topic configs with some altered configs. The brokers may have other ones
// in their files than a node that is only a controller.
func (v *view) defaults(altered config.DynamicValues) topicrule.Defaults {
	cfg := v.configured(altered)
	return func(name string) (string, bool) {
		value, source := cfg.TopicDefault(name)
		return value, v.cfg.BrokerRole || source == config.SourceDynamicDefaultBroker || source == config.SourceDynamicBroker
	}
}

func (v *view) shapeOf(t *topicrule.Topic, replicas int) *topicrule.Shape {
	if t == nil {
		return nil
	}
	return &topicrule.Shape{Partitions: t.Partitions, Replicas: replicas, Config: func(name string) (string, bool) {
		value, own := t.Configs[name]
		if !own {
			value, _ = v.inherited(name)
		}
		return value, own
	}}
}

// checkPolicy refuses the next state of a topic by its policy. now is nil for a new topic, and replicas
// is 0 unless that number changes.
//
// The cluster needs its internal topics, and a mirror or a restore must give a topic the settings that it
// had. Only who may alter the cluster starts those.
func (v *view) checkPolicy(now, next *topicrule.Topic, replicas int) error {
	if _, restored := next.Configs[config.RestoreFrom]; v.isInternal(next.Name) || v.forMirror || restored && now == nil {
		return nil
	}
	return Policies(v.img).Check(next.Name, v.shapeOf(now, 0), v.shapeOf(next, replicas))
}

// checkFactor is checkPolicy for a reassignment. A move that keeps the number of replicas is always allowed.
func (v *view) checkFactor(topic string, p *metadata.Partition, replicas int) error {
	if len(staying(p)) == replicas {
		return nil
	}
	state := v.topicState(topic)
	return v.checkPolicy(state, state, replicas)
}

// PolicyWarnings tells when a node ignores policies or protections. Such a node is not refused when it
// joins later, because the way back to Kafka must stay open.
func (c *Controller) PolicyWarnings() []health.Finding { return policyWarnings(c.viewOfNodes()) }

func policyWarnings(v *view) []health.Finding {
	node := v.nodeWithout(FeaturePolicies)
	if node == "" || !usesPolicies(v.img) {
		return nil
	}
	return []health.Finding{{
		Code:    health.PoliciesIgnored,
		Message: node + " runs Apache Kafka or a release before 0.8.0, which ignores topic policies, " + config.TopicProtected + " and quotas of partitions and connections",
		Remedy:  "upgrade or unregister that node, or remove those settings",
	}}
}

func usesPolicies(img *metadata.Image) bool {
	for q := range img.ClientQuotas() {
		if q.Values[quota.PartitionsKey]+q.Values[quota.ConnectionsKey] > 0 {
			return true
		}
	}
	for at, configs := range img.AllConfigs() {
		if at.Type == metadata.ResourceTopicPolicies || at.Type == metadata.ResourceTopic && topicrule.IsProtected(configs) {
			return true
		}
	}
	return false
}

package manifest

import (
	"maps"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/config"
)

// This file finds the entries that a cluster accepts although they can have no effect.

// effectiveClusterConfigs returns the cluster's configs of the manifest without those that it refuses.
// A cluster stores any name for its brokers, because a plug-in may read it.
func (p *Plan) effectiveClusterConfigs(cluster resource) Configs {
	want := maps.Clone(p.manifest.Cluster.Configs)
	for _, name := range want.names() {
		key, inTable := config.Lookup(config.ScopeBroker, name)
		topicKey, _ := config.Lookup(config.ScopeTopic, name)
		stored := cluster.find(name).Name != ""
		switch b := p.brokers(); {
		case len(b) == 0, strings.HasPrefix(name, "listener.name."), key.DynamicOnly:
		case !inTable && !stored && b.know("log."+name):
			p.refuse(updateCluster, name+" would have no effect on brokers: write log."+name)
			delete(want, name)
		case !inTable && len(topicKey.BrokerSynonyms) > 0:
			p.skipf("%s has no effect on brokers: write %s", name, topicKey.BrokerSynonyms[0].Name)
		case !inTable && !b.know(name), (key.Extension || key.Since44 && !b.know(name)) && !b.runOttla():
			p.skipf("the brokers do not know %s, so it may have no effect: check its spelling", name)
		case inTable && !key.Used && b.runOttla():
			p.warnf("%s has no effect in Ottla", name)
		default:
			p.warnOfOverrides(name)
		}
	}
	return want
}

func (p *Plan) warnOfOverrides(name string) {
	for _, broker := range p.brokers() {
		if broker.find(name).Source == "broker" {
			p.warnf("%[1]s has no effect on broker %[2]s, which has its own value: run 'ottla config broker %[2]s --delete %[1]s'",
				name, broker.name)
		}
	}
}

// prerequisites has the topic configs that work only while another config includes a value.
var prerequisites = map[string]struct{ name, value string }{
	"retention.ms":              {"cleanup.policy", "delete"},
	"retention.bytes":           {"cleanup.policy", "delete"},
	"delete.retention.ms":       {"cleanup.policy", "compact"},
	"min.compaction.lag.ms":     {"cleanup.policy", "compact"},
	"max.compaction.lag.ms":     {"cleanup.policy", "compact"},
	"min.cleanable.dirty.ratio": {"cleanup.policy", "compact"},
	"local.retention.ms":        {config.RemoteEnable, "true"},
	"local.retention.bytes":     {config.RemoteEnable, "true"},
}

// checkTopicEffect takes the topic's current configs and its future replicas, 0 for the default.
func (p *Plan) checkTopicEffect(t Topic, now resource, replicas int) {
	for _, name := range t.Configs.names() {
		if key, known := config.Lookup(config.ScopeTopic, name); known && !key.Used && p.brokers().runOttla() {
			p.warnf("topic %s: %s has no effect in Ottla", t.Name, name)
		}
		needed, depends := prerequisites[name]
		if !depends || strings.HasPrefix(t.Configs[name], "-") { // no limit asks for no effect
			continue
		}
		values := p.futureValues(t, now, needed.name)
		if len(values) > 0 && !strings.Contains(strings.ToLower(strings.Join(values, ",")), needed.value) {
			p.warnf("topic %s: %s has no effect without %s=%s", t.Name, name, needed.name, needed.value)
		}
	}
	wanted := highest([]string{t.Configs[minISR]})
	if replicas == 0 && wanted > 1 {
		factors := p.futureValues(t, now, defaultReplicas) // one for each broker
		replicas = highest(factors)
		if replicas == 1 && len(factors) > 1 {
			return // the brokers show 1 also if nobody has set it, and the topic then gets more
		}
	}
	if replicas > 0 && wanted > replicas {
		p.warnf("topic %s: %s=%d has no effect beyond its replication factor of %d", t.Name, minISR, wanted, replicas)
	}
}

// futureValues returns what applies to a topic after the plan; nothing if that is not known.
func (p *Plan) futureValues(t Topic, now resource, name string) []string {
	if value, listed := t.Configs[name]; listed {
		return []string{value}
	}
	if c := now.find(name); now.sets(c) && !p.options.Prune {
		return []string{c.ValueText()}
	}
	defaults, _ := p.defaults() // the owner of a topic may lack the right
	return defaults.With("", client.ConfigChange{Set: p.manifest.Cluster.Configs}).Values(name)
}

// operationsOn returns the operations that requests ask for on a type of resource.
func operationsOn(t acl.ResourceType) acl.Operations {
	switch t {
	case acl.TransactionalID:
		return 1<<acl.Describe | 1<<acl.Write | 1<<acl.TwoPhaseCommit
	case acl.DelegationToken:
		return 1 << acl.Describe
	case acl.User:
		return 1<<acl.CreateTokens | 1<<acl.DescribeTokens
	case acl.Cluster:
		return acl.Supported(t) | 1<<acl.Delete // of any topic
	}
	return acl.Supported(t)
}

// checkACLEffect takes all ACLs of the manifest.
func (p *Plan) checkACLEffect(b acl.Binding, listed map[acl.Binding]bool) {
	denial, fullDenial := b, b
	denial.Permission = acl.Deny
	fullDenial.Permission, fullDenial.Operation = acl.Deny, acl.All
	nobody := p.whyNobody(b)
	var reason string
	switch {
	case b.Operation != acl.All && operationsOn(b.Type)&(1<<b.Operation) == 0:
		reason = "this type of resource has no such operation"
	case b.NamesNoTopic():
		reason = "no topic can have this name, so it covers at most a subject. A * is a wildcard only at the end"
	case nobody != "":
		reason = nobody
	case b.Permission == acl.Allow && (listed[denial] || listed[fullDenial]):
		reason = "the file also denies it"
	case b.Permission == acl.Deny && p.brokers().isSuperUser(b.Principal):
		reason = "a super user may do everything"
	default:
		return
	}
	p.skipf("the ACL %s has no effect: %s", b, reason)
}

// whyNobody judges other types of principals only for Ottla. A plugin of Apache Kafka may have any.
func (p *Plan) whyNobody(b acl.Binding) string {
	b.Host = acl.Wildcard // a wrong one is refused
	if kind, _, _ := strings.Cut(b.Principal, ":"); strings.EqualFold(kind, "User") {
		return b.WhyNobody(false)
	}
	if !p.brokers().runOttla() {
		return ""
	}
	return b.WhyNobody(p.brokers().readGroups())
}

func (p *Plan) checkUserEffect(u User) {
	for _, broker := range p.brokers() {
		for _, c := range broker.configs {
			enabled := func(mechanism string) bool { return c.Sensitive || strings.Contains(c.ValueText(), mechanism) }
			if strings.HasSuffix(c.Name, "sasl.enabled.mechanisms") && slices.ContainsFunc(u.Mechanisms, enabled) {
				return
			}
		}
	}
	if len(p.brokers()) > 0 {
		p.warnf("user %s cannot log in: no broker has %s in sasl.enabled.mechanisms", u.Name, strings.Join(u.Mechanisms, " or "))
	}
}

func (p *Plan) checkQuotaEffect(q Quota) {
	entity, _ := q.entity()
	for _, w := range client.IneffectiveQuota(entity) {
		p.warnf("%s", w.Message)
	}
}

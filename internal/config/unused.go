package config

import (
	"slices"
	"strings"
)

// defaultReplicaSelector is what Kafka and Ottla do without replica.selector.class.
const defaultReplicaSelector = "org.apache.kafka.common.replica.LeaderSelector"

// Unused lists the known keys that were set at the start but that Ottla does
// not use, sorted. Unknown keys are in Warnings.
func (b *Broker) Unused() []string {
	var names []string
	for _, s := range b.Settings() {
		if s.Known && !s.Used {
			names = append(names, s.Name)
		}
	}
	return names
}

// UnusedDynamic lists the dynamic configs that Ottla does not use, sorted. It leaves out what
// Ignored and Unknown have.
func (b *Broker) UnusedDynamic() (names []string) {
	named := slices.Concat(b.Ignored(), b.Unknown())
	for _, source := range dynamicSources {
		for name, value := range b.stored.at(source) {
			if !isUsed(name, value) && !slices.ContainsFunc(named, func(i Ignored) bool { return i.Name == name }) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// UnusedByTopics tells whether a stored config of a topic has no effect. An earlier Kafka may have accepted it.
func UnusedByTopics(name string) bool {
	k := lookup(ScopeTopic, name)
	return k == nil || !k.Used
}

// isUsed tells whether a setting of a broker has an effect.
func isUsed(name, value string) bool {
	k := lookup(ScopeBroker, listenerBase(name))
	switch {
	case k == nil:
		return strings.HasPrefix(name, "config.providers.")
	case name == "replica.selector.class":
		return slices.Contains([]string{"", RackAwareReplicaSelector, defaultReplicaSelector}, trim(value))
	}
	return k.Used && (k.Name == name || k.Subject == "TLS" || k.Subject == "SASL" || k.Name == proxyNetworks || slices.Contains(listenerLimits, k.Name))
}

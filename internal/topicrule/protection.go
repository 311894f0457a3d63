package topicrule

import (
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/protocol"
)

// IsProtected tells whether the own configs of a topic protect it.
func IsProtected(configs map[string]string) bool { return isTrue(configs[config.TopicProtected]) }

// The consequences of a protection that brokers and commands both name.
const (
	NotDeleted = "it cannot be deleted"
	NotTrimmed = "its records cannot be deleted"
)

// Protection returns the refusal of an action on a protected topic. consequence continues the sentence after "so".
func Protection(topic, consequence string) error {
	return protocol.Errorf(protocol.PolicyViolation, "Topic %s is protected, so %s. To remove the protection, set %s=false in a request that changes nothing else.",
		topic, consequence, config.TopicProtected)
}

// Defaults returns the default of a topic config. certain is false if the brokers may have another one.
type Defaults func(name string) (value string, certain bool)

// CheckDefaults returns a config by whose new default a protected topic may keep less, or "".
func CheckDefaults(configs map[string]string, before, after Defaults) string {
	if !IsProtected(configs) {
		return ""
	}
	for _, name := range append(slices.Clone(config.Deleting), "unclean.leader.election.enable") {
		from, knownFrom := before(name)
		to, knownTo := after(name)
		keepsAll, decides := config.KeepingAll[name]
		switch _, own := configs[name]; {
		case own, from == to && knownFrom == knownTo:
		case decides && knownTo && !config.DeletesRecords(name, keepsAll, to):
		case decides && (!knownFrom || !knownTo), config.DeletesRecords(name, from, to):
			return name
		}
	}
	return ""
}

// CheckProtected refuses a change by which a protected topic may keep less.
func CheckProtected(before, after *Topic, inherited Defaults) error {
	if !IsProtected(before.Configs) {
		return nil
	}
	inForce := func(t *Topic, name string) (string, bool) {
		if t.sets(name) {
			return trim(t.Configs[name]), true
		}
		return inherited(name)
	}
	both := maps.Clone(before.Configs)
	maps.Copy(both, after.Configs)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if name == config.TopicProtected || before.sets(name) == after.sets(name) && before.Configs[name] == after.Configs[name] {
			continue
		}
		from, knownFrom := inForce(before, name)
		to, knownTo := inForce(after, name)
		keepsAll, decides := config.KeepingAll[name]
		switch {
		case !IsProtected(after.Configs):
			return Protection(before.Name, name+" cannot change together with "+config.TopicProtected)
		case decides && knownTo && !config.DeletesRecords(name, keepsAll, to):
		case decides && (!knownFrom || !knownTo):
			return Protection(before.Name, name+" cannot change to or from a default that only the brokers know, because the topic might keep less")
		case config.DeletesRecords(name, from, to), name == config.DelayTarget && from == "":
			return Protection(before.Name, name+" cannot change from "+show(name, from)+" to "+show(name, to)+", by which the topic may keep less")
		}
	}
	return nil
}

package topicrule

import (
	"fmt"

	"ottla/internal/config"
)

// missingForDelay returns one violation for each config of config.DelayNeeds that a topic lacks.
func missingForDelay(t *Topic) (found []Violation) {
	for _, needed := range config.DelayNeeds {
		name, value := needed[0], needed[1]
		if t.has(name, value) {
			continue
		}
		cause := "without " + name
		if t.sets(name) {
			cause = fmt.Sprintf("with %s=%s", name, t.Configs[name])
		}
		problem := fmt.Sprintf("The delay topic %s could lose pending records %s.", t.Name, cause)
		found = append(found, Violation{t.Name, name, problem, fmt.Sprintf("It needs %s=%s.", name, value), AnyChange})
	}
	return found
}

// delayKeysWithoutTarget finds the keys that promise a delay which no record gets.
func delayKeysWithoutTarget(t *Topic) (found []Violation) {
	for _, name := range []string{config.DelayDefault, config.DelayMax, config.DelayPaused} {
		if !t.sets(name) {
			continue
		}
		// Some tools copy all configs of a topic, also the defaults.
		if key, _ := config.Lookup(config.ScopeTopic, name); !t.has(name, key.Default) {
			problem := fmt.Sprintf("%s=%s is for delay topics, and %s has no %s.", name, t.Configs[name], t.Name, config.DelayTarget)
			found = append(found, Violation{t.Name, name, problem, "Set a target, or delete that config.", t.unlessCopy(AnyChange)})
		}
	}
	return found
}

// checkTarget returns how a delay topic does not fit its target.
func (c *Cluster) checkTarget(t *Topic, traits Traits) (found []Violation) {
	name, target := t.Target(), c.Find(t.Target())
	add := func(refuses Changes, problem, remedy string) {
		problem = fmt.Sprintf("The target %s of the delay topic %s %s.", name, t.Name, problem)
		found = append(found, Violation{t.Name, config.DelayTarget, problem, remedy, refuses})
	}
	switch {
	case config.IsInternal(name):
		add(AnyChange, "is an internal topic", "Name the topic that consumers read.")
	case name == t.Name || target != nil && target.Target() != "":
		add(AnyChange, "is a delay topic itself", "Name the topic that consumers read.")
	case target == nil:
		add(t.unlessCopy(Alteration), "does not exist, so no record is accepted or delivered", fmt.Sprintf("Create it with a partition count of %d.", t.Partitions))
	case target.Partitions < t.Partitions:
		add(t.unlessCopy(AnyChange),
			fmt.Sprintf("has only %d of the %d partitions that it needs. A record keeps its partition, so some records are refused", target.Partitions, t.Partitions),
			"Give both the same number.")
	case target.Partitions > t.Partitions:
		add(t.unlessCopy(Creation),
			fmt.Sprintf("has %d partitions, not %d. A record keeps its partition, so keys arrive in the wrong partitions", target.Partitions, t.Partitions),
			fmt.Sprintf("Send to a new delay topic with %d partitions, and delete an old one when it has no pending records.", target.Partitions))
	}
	if target != nil && traits&Mirrored == 0 && c.TraitsOf(target)&Mirrored != 0 {
		add(warned, "is mirrored, so nothing can be delivered to it", "Promote it, or name another target.")
	}
	return found
}

// unlessCopy refuses nothing to a mirror or a restore, which must give a topic the shape of its original.
func (t *Topic) unlessCopy(refuses Changes) Changes {
	if t.sets(config.MirrorName) || t.sets(config.RestoreFrom) {
		return warned
	}
	return refuses
}

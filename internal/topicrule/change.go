package topicrule

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
	"ottla/internal/protocol"
)

// CheckChange returns why a topic may not get a new state, as a *protocol.Error. before is nil for a
// new topic. delayTopicOf returns any topic with the given target, or "".
//
// A rule that the topic broke before refuses nothing. Apache Kafka or an earlier release may have
// stored such a state, and it must be repairable step by step.
func (c *Cluster) CheckChange(before, after *Topic, delayTopicOf func(target string) string) error {
	change, known, err := Creation, []Violation(nil), checkCreation(after)
	if before != nil {
		// A topic that loses its target may keep the other keys, and get a target again.
		change, known = Alteration, append(c.Check(before), delayKeysWithoutTarget(before)...)
		err = cmp.Or(checkGrowth(before, after), checkPending(before, after))
	}
	if err != nil {
		return err
	}
	for _, v := range c.Check(after) {
		if v.Refuses&change != 0 && !slices.Contains(known, v) {
			return invalidConfig("%s", v)
		}
	}
	if after.Target() == "" || before != nil && before.Target() != "" {
		return nil
	}
	if source := delayTopicOf(after.Name); source != "" {
		return invalidConfig("%s is the target of %s, so it cannot be a delay topic.", after.Name, source)
	}
	return nil
}

func invalidConfig(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidConfig, format, args...)
}

// Implied returns the configs that a new topic gets unless it names them.
func Implied(t *Topic) (configs [][2]string) {
	if !t.sets(config.DelayTarget) {
		return nil
	}
	configs = slices.Clone(config.DelayNeeds)
	if t.sets(config.RestoreFrom) {
		configs = append(configs, [2]string{config.DelayPaused, "true"})
	}
	return slices.DeleteFunc(configs, func(c [2]string) bool { return t.sets(c[0]) })
}

// AsCreated returns a new topic with the configs that are Implied.
func (t *Topic) AsCreated() *Topic {
	created := &Topic{t.Name, t.Partitions, maps.Clone(t.Configs)}
	for _, c := range Implied(t) {
		created.Configs[c[0]] = c[1]
	}
	return created
}

func checkCreation(t *Topic) error {
	if t.Target() != "" && t.sets(config.RestoreFrom) && !t.has(config.DelayPaused, "true") {
		return invalidConfig("A restored delay topic needs %s=true, because its records may have been delivered since.", config.DelayPaused)
	}
	return nil
}

func checkGrowth(before, after *Topic) error {
	switch {
	case after.Partitions == before.Partitions:
	case config.Internal(before.Name).Protected:
		return protocol.Errorf(protocol.InvalidPartitions, "The number of partitions of the internal topic %s must stay %d.", before.Name, before.Partitions)
	case before.Target() != "":
		return protocol.Errorf(protocol.InvalidPartitions,
			"The number of partitions of the delay topic %s must stay %d, or a cancel would miss its record. Create a second delay topic with the same target.",
			before.Name, before.Partitions)
	}
	return nil
}

// checkPending refuses a change by which the records in a topic would be lost, or come early.
func checkPending(before, after *Topic) error {
	name, was, is := before.Name, before.Target(), after.Target()
	if was == "" && is == "" {
		return nil
	}
	missing, paused := missingForDelay(after), before.has(config.DelayPaused, "true")
	switch {
	case was == "" && (missing != nil || !after.sets(config.DelayDefault)):
		return invalidConfig("%s exists, and as a delay topic it would delete each record after moving it to %s. Create a new topic with %s. "+
			"If %s was a delay topic before, also set its %s again, or 0.%s", name, is, config.DelayTarget, name, config.DelayDefault, remedies(missing))
	case is == "" && missing != nil:
		return invalidConfig("The delay topic %s could lose pending records.%s", name, remedies(missing))
	case is == "" && !paused:
		return invalidConfig("Without %s the pending records of %s would never be delivered. If you want that, set %s=true first.",
			config.DelayTarget, name, config.DelayPaused)
	case was != "" && defaultDelay(after) < defaultDelay(before) && !paused:
		return invalidConfig("A lower %s would deliver pending records of %s early. If you want that, set %s=true first.",
			config.DelayDefault, name, config.DelayPaused)
	}
	return nil
}

func remedies(all []Violation) string {
	var text strings.Builder
	for _, v := range all {
		text.WriteString(" " + v.Remedy)
	}
	return text.String()
}

func defaultDelay(t *Topic) int64 {
	ms, _ := strconv.ParseInt(trim(t.Configs[config.DelayDefault]), 10, 64) // 0 if it is not set
	return ms
}

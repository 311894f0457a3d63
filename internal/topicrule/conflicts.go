package topicrule

import (
	"fmt"
	"slices"

	"ottla/internal/config"
)

// Conflict is a pair of traits that do not go together. The second one is blamed.
type Conflict struct {
	First, Second Traits
	Refuses       Changes
	// Problem has a %s for the name of the topic.
	Problem, Remedy string
}

// warned is for a pair that a release has allowed, or that the settings of a broker can cause.
const warned Changes = 0

// Conflicts lists them. All other pairs go together, except that config.DelayNeeds keeps
// compaction from delay topics.
var Conflicts = []Conflict{
	{
		Internal, Restoring, AnyChange,
		"%s can be restored only with the whole cluster.", "Restore it under another name.",
	},
	{
		Internal, Delay, AnyChange,
		"The internal topic %s cannot be a delay topic.", "Create a new topic with ottla.delay.target.",
	},
	{
		Internal, Tiered, AnyChange,
		"The internal topic %s cannot be configured with remote log storage.", "Leave out remote.storage.enable.",
	},
	{
		Internal, DeadLetter, AnyChange,
		"The internal topic %s cannot take dead letters.", "Leave out errors.deadletterqueue.group.enable.",
	},
	{
		Internal, PageCache, AnyChange,
		"The internal topic %s cannot have ottla.durability=page-cache, because other topics depend on its records.", "Leave that config out.",
	},
	{
		Audit, Mirrored, warned,
		"The audit topic %s is mirrored, so the events of this cluster are dropped.", "Give ottla.audit.topic a name that no mirror copies.",
	},
	{
		Audit, Restoring, warned,
		"The audit topic %s takes no events while it is restored.", "Wait for the restore, or restore it under another name.",
	},
	{
		Audit, Delay, warned,
		"The audit topic %s is a delay topic, so it does not keep its events.", "Give ottla.audit.topic the name of another topic.",
	},
	{
		Audit, DeadLetter, warned,
		"The audit topic %s takes dead letters, so share groups can write to it.", "Delete its errors.deadletterqueue.group.enable.",
	},
	{
		Audit, Compacted, warned,
		"The audit topic %s is compacted, so it keeps only the newest event of each user.", "Set its cleanup.policy=delete.",
	},
	{
		Mirrored, Restoring, AnyChange,
		"%s cannot be written by both a mirror and a restore.", "Wait for the restore, or restore it under another name.",
	},
	{
		Mirrored, Protected, AnyChange,
		"%s cannot be both protected and written by a mirror, which deletes the records that its source lacks.",
		"Set ottla.protected=false while a mirror writes the topic, and protect it after a promotion.",
	},
	{
		Delay, Tiered, AnyChange,
		"The delay topic %s cannot have remote.storage.enable=true.", "Set that on its target.",
	},
	{
		Delay, DeadLetter, AnyChange,
		"The delay topic %s cannot have errors.deadletterqueue.group.enable=true.", "Send the letters to another topic.",
	},
	{
		Delay, PageCache, warned,
		"The delay topic %s is not flushed, so a power loss can lose pending records and repeat delivered ones.", "Set its ottla.durability=fsync.",
	},
	{
		DeadLetter, Compacted, warned,
		"The dead-letter topic %s is compacted, so letters with the same key replace each other, and one without a key stops its group.",
		"Set its cleanup.policy=delete.",
	},
}

func conflictsOf(t *Topic, traits Traits) (found []Violation) {
	for _, c := range Conflicts {
		if traits&c.First != 0 && traits&c.Second != 0 {
			found = append(found, Violation{t.Name, c.Second.Trait().Config, fmt.Sprintf(c.Problem, t.Name), c.Remedy, c.Refuses})
		}
	}
	return found
}

// cleanupOfState finds the configs by which an internal topic loses its state. Kafka allows them, so
// they only warn. Without such a config the topic's retention pauses, which health names apart.
func cleanupOfState(t *Topic) (found []Violation) {
	row := config.Internal(t.Name)
	needed := [][2]string{row.Needs}
	if uncompacted := [2]string{"cleanup.policy", "delete"}; slices.Contains(row.Configs, uncompacted) {
		needed = append(needed, uncompacted)
	}
	for _, c := range needed {
		if name, value := c[0], c[1]; t.Configs[name] != "" && !t.has(name, value) {
			problem := fmt.Sprintf("With %s=%s, the internal topic %s loses state that is still needed.", name, t.Configs[name], t.Name)
			found = append(found, Violation{t.Name, name, problem, fmt.Sprintf("Set %s=%s.", name, value), warned})
		}
	}
	return found
}

// Trait describes a set of one.
func (s Traits) Trait() Trait {
	return All[slices.IndexFunc(All, func(t Trait) bool { return t.Traits == s })]
}

package operations

import (
	"slices"
	"time"

	"ottla/internal/client"
	"ottla/internal/config"
)

// configChange sets a config, or deletes it if it is set.
type configChange struct {
	kind, key, value string
	// names are the topics or groups that may get it.
	names []string
	// warn notes the risks. It is called after the change.
	warn func(w *world, name string, set bool)
}

var configChanges = []configChange{
	{ofTopic, retentionMs, milliseconds(time.Hour), []string{payments, ledger, jobs, "dlq." + jobs, "dlq." + users}, (*world).warnOfRetention},
	{ofTopic, cleanupPolicy, "compact", []string{"dlq." + jobs, "dlq." + users}, (*world).warnOfCompactedLetters},
	{ofTopic, config.TopicDurability, "page-cache", []string{payments, ledger, users}, (*world).warnOfDurability},
	{ofTopic, validation, "true", []string{jobs}, nil},
	{ofTopic, maxMessageBytes, smallMessages, []string{jobs}, nil},
	{ofTopic, storageQuota, "1", []string{jobsLater}, nil},
	{ofTopic, config.DelayPaused, "true", []string{jobsLater, usersLater}, nil},
	{ofGroup, isolationLevel, "read_committed", []string{"shop.workers", "shop.indexer"}, (*world).warnOfIsolation},
	{ofGroup, copyRecord, "true", []string{"shop.workers", "shop.indexer"}, nil},
}

// changeConfig changes the chosen topic, or the group of its part.
func (w *world) changeConfig(c choice) bool {
	names := map[string]string{ofTopic: c.topic, ofGroup: queueFor(c).group}
	fitting := slices.DeleteFunc(slices.Clone(configChanges), func(change configChange) bool {
		return !slices.Contains(change.names, names[change.kind]) || change.kind == ofGroup && c.IntN(2) == 0
	})
	change := pick(c.Rand, fitting)
	if change.key == cleanupPolicy && w.standby != nil {
		return false // jobs whose letters are refused come again on the other site, and the model has them as finished
	}
	w.toggle(change, names[change.kind])
	return true
}

func (w *world) toggle(change configChange, name string) {
	set := w.settings[setting{change.kind, name, change.key}] != change.value
	switch {
	case set:
		w.ottla("%s config %s --set %s=%s", change.kind, name, change.key, change.value)
		w.settings.set(change.kind, name, change.key, change.value)
	case change.key == config.DelayPaused:
		w.startDelays(name)
	default:
		w.ottla("%s config %s --delete %s", change.kind, name, change.key)
		w.settings.set(change.kind, name, change.key, "")
	}
	if change.warn != nil {
		change.warn(w, name, set)
	}
}

func (w *world) warnOfRetention(name string, set bool) {
	if set {
		w.warnOfExpiry(w.topics[name])
	}
}

func (w *world) warnOfCompactedLetters(name string, set bool) {
	t := w.topics[name]
	if !set {
		w.warnOfExpiry(t)
		return
	}
	w.mustWarn(true, client.TopicRuleBroken, name)
	w.mustWarn(len(t.stored()) > 0, client.RecordsCompacted, name)
	w.mayWarn(t.offsets > 0, client.RecordsCompacted, name)
}

func (w *world) warnOfDurability(name string, set bool) {
	w.mustWarn(set, client.DurabilityLowered, name)
}

func (w *world) warnOfIsolation(_ string, set bool) {
	w.mustWarn(!set, client.AbortedRecordsExposed, "")
}

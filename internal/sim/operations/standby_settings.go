package operations

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
)

// standbySettings says which settings the standby must have when the application moves there.
type standbySettings struct {
	settings settings
	// others has further values that a setting may have, because a mirror may or may not have followed them.
	others map[setting][]string
	// source has those of the application's site, as they were last followed.
	source settings
	// ownTopics are those that it had when the application left. They keep their settings if they are copied anew.
	ownTopics []string
	// asLeft has the settings of that time.
	asLeft settings
	// changed is set until the mirror has had the time to follow.
	changed bool
}

// settingsInterval is the time in which a mirror follows all settings.
const settingsInterval = 11 * time.Second

func newStandbySettings(own, source settings) standbySettings {
	return standbySettings{settings: own, others: map[setting][]string{}, source: source.clone()}
}

// siteConfigs are those of a topic that no mirror copies.
var siteConfigs = []string{"remote.storage.enable", "local.retention.ms", config.TopicDurability, storageQuota, config.DelayPaused}

// deletingConfigs are set on each new copy, so that no default of the standby deletes what the source keeps.
var deletingConfigs = []string{cleanupPolicy, retentionMs, "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms"}

func (at setting) belongsToSite() bool {
	return at.kind == ofBroker || at.kind == ofTopic && slices.Contains(siteConfigs, at.key)
}

// followSettings notes what the last action means for the standby.
func (w *world) followSettings() {
	b := w.standby
	if b == nil {
		return
	}
	for _, name := range w.topicNames() {
		if b.settings.partitions(name) == 0 {
			b.copyTopic(name, w.settings)
		}
	}
	all := b.source.clone()
	maps.Copy(all, w.settings)
	for at := range all {
		if value := w.settings[at]; value != b.source[at] && !at.belongsToSite() {
			b.follow(at, value)
		}
	}
	b.source = w.settings.clone()
}

func (b *standby) follow(at setting, value string) {
	b.changed = true
	if key, known := config.Lookup(config.ScopeTopic, at.key); known && value == "" {
		b.others[at] = append(b.others[at], key.Default) // a mirror deletes no config of a topic
	}
	switch deletes := slices.Contains(deletingConfigs, at.key); {
	case deletes && value != "": // it would delete more
	case deletes, at.kind == ofGroup && (!b.follows() || len(b.others[at]) > 0): // a reversal keeps a group's own config
		b.others[at] = append(b.others[at], value)
	default:
		b.settings.set(at.kind, at.name, at.key, value)
	}
}

// copyTopic gives a new copy the settings of its source.
func (b *standbySettings) copyTopic(name string, source settings) {
	own := source.of(name)
	maps.DeleteFunc(own, func(key, _ string) bool { return slices.Contains(siteConfigs, key) })
	for key, value := range b.settings.of(name) {
		if slices.Contains(b.ownTopics, name) && slices.Contains(siteConfigs, key) {
			own[key] = value
		}
	}
	b.settings.replace(name, own)
	for _, key := range deletingConfigs {
		if known, _ := config.Lookup(config.ScopeTopic, key); own[key] == "" || own[key] == known.Default {
			at := setting{ofTopic, name, key}
			b.others[at] = append(b.others[at], "", known.Default)
		}
	}
	b.changed = true
}

// takeSettings checks those of the site to which the application has just moved.
func (w *world) takeSettings() {
	b, found := w.standby, w.readSettings()
	left := w.settings
	w.settings = b.settings
	for at, values := range b.others {
		if slices.Contains(values, found[at]) {
			w.settings.set(at.kind, at.name, at.key, found[at])
		}
	}
	for _, name := range w.topicNames() {
		if w.settings.target(name) != "" {
			w.settings.set(ofTopic, name, config.DelayPaused, "true")
		}
	}
	w.compareSettings(found)
	b.standbySettings = newStandbySettings(left, w.settings)
	b.ownTopics, b.asLeft = w.topicNames(), left.clone()
}

package config

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// This file notices that a start lacks a setting that keeps data, which an earlier start had.

var defaults = sync.OnceValue(func() *Broker {
	b, _ := Load(Sources{}) // the defaults are valid
	return b
})

// Keeping returns the settings of this start that keep data longer than the defaults.
func (b *Broker) Keeping() map[string]string {
	keeping := map[string]string{}
	for _, d := range deletions {
		names := synonymsOf(d.brokerKey)
		i := slices.IndexFunc(names, b.values.isChosen)
		if i < 0 || d.brokerKey == RetentionPaused { // removing that key is how its pause ends
			continue
		}
		if value := b.values.static[names[i]].value; defaults().wouldKeepMore(names[i], value) {
			keeping[names[i]] = value
		}
	}
	return keeping
}

// isChosen tells whether an operator has set a key at the start. The file of a container image does not count.
func (v *values) isChosen(name string) bool { return v.static[name].origin > FromDefaultsFile }

func (v *values) isAltered(name string) bool {
	_, perNode := v.perNode[name]
	_, clusterWide := v.clusterWide[name]
	return perNode || clusterWide
}

// After returns the snapshot of a start that follows one with the given ForNextStart.
func (b *Broker) After(earlier map[string]string) *Broker {
	next := *b
	next.earlier, next.keeping = earlier, b.Keeping()
	next.ignored = slices.Concat(b.ignored, next.missing())
	return &next
}

// ForNextStart returns Keeping, and the settings of earlier starts that are still missing.
// b must come from After.
func (b *Broker) ForNextStart() map[string]string {
	settings := maps.Clone(b.keeping)
	for _, c := range b.ignored {
		if value, had := b.earlier[c.Name]; had && c.Source == SourceDefault {
			settings[c.Name] = value
		}
	}
	return settings
}

// missing finds the settings of an earlier start whose place a default or a weaker synonym has taken.
func (b *Broker) missing() (found []Ignored) {
	for _, name := range sortedNames(b.earlier) {
		names, value := synonymsOf(name), b.earlier[name]
		replaced := slices.ContainsFunc(names[:slices.Index(names, name)+1], b.values.isChosen)
		if !replaced && b.lacks(name, value) {
			reason := fmt.Sprintf("an earlier start had %s=%s, and this one keeps less", name, value)
			found = append(found, Ignored{name, SourceDefault, reason, name})
		}
	}
	return found
}

// lacks tells whether a setting of the start would take effect and keep more.
func (b *Broker) lacks(name, value string) bool {
	return deletionOf(name) != nil && !slices.ContainsFunc(synonymsOf(name), b.values.isAltered) && b.wouldKeepMore(name, value)
}

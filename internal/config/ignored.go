package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Ignored is a setting of a broker that is not in force.
type Ignored struct {
	Name string
	// Source is the level of the setting. SourceDefault: it is missing.
	Source Source
	Reason string
	// key is the key that the setting has, or probably means.
	key string
}

// Ignored lists the dynamic configs that are invalid on this broker, and the misspelt or
// missing settings that would keep data longer.
func (b *Broker) Ignored() []Ignored { return b.ignored }

// validAlone returns the alterations of one level whose name, type and range are right.
func (b *Broker) validAlone(changes map[string]string, source Source) (valid map[string]string, ignored []Ignored) {
	valid = make(map[string]string, len(changes))
	for _, name := range sortedNames(changes) {
		one := map[string]string{name: changes[name]}
		if fail := cmp.Or(checkAlterations(one, source == SourceDynamicBroker), b.values.checkLiteral(name, changes)); fail != nil {
			ignored = append(ignored, Ignored{name, source, fail.Error(), name})
		} else {
			valid[name] = changes[name]
		}
	}
	return valid, ignored
}

// validTogether returns the snapshot with as many of the alterations as fit. After a conflict
// it adds them one by one, those of the node first. It repeats that, because a value may fit
// only after another one.
func (b *Broker) validTogether(all DynamicValues) (*Broker, []Ignored) {
	build := func(d DynamicValues) (*Broker, *Error) {
		return newBroker(newValues(b.values.static, d.PerNode, d.ClusterWide))
	}
	if next, fail := build(all); fail == nil {
		return next, nil
	}
	taken := DynamicValues{maps.Clone(all.PerNode), maps.Clone(all.ClusterWide)}
	var left []Ignored
	for _, source := range dynamicSources {
		for _, name := range sortedNames(all.at(source)) {
			if lookup(ScopeBroker, listenerBase(name)) != nil {
				delete(taken.at(source), name)
				left = append(left, Ignored{Name: name, Source: source, key: name})
			}
		}
	}
	for progress := true; progress; {
		var refused []Ignored
		for _, c := range left {
			taken.at(c.Source)[c.Name] = all.at(c.Source)[c.Name]
			if _, fail := build(taken); fail != nil {
				delete(taken.at(c.Source), c.Name)
				c.Reason = fail.Error()
				refused = append(refused, c)
			}
		}
		left, progress = refused, len(refused) < len(left)
	}
	next, _ := build(taken) // each addition was valid, and unknown names have no effect
	return next, left
}

var dynamicSources = []Source{SourceDynamicBroker, SourceDynamicDefaultBroker}

func (d DynamicValues) at(source Source) map[string]string {
	if source == SourceDynamicBroker {
		return d.PerNode
	}
	return d.ClusterWide
}

// maxMisspelt limits the names of one level for which another snapshot is built.
const maxMisspelt = 32

// misspelt finds the unknown names that would keep data longer if they were spelt right.
func (b *Broker) misspelt() []Ignored {
	v := b.values
	static := make(map[string]string, len(v.static))
	for name, s := range v.static {
		static[name] = s.value
	}
	return slices.Concat(
		b.misspeltIn(v.perNode, SourceDynamicBroker),
		b.misspeltIn(v.clusterWide, SourceDynamicDefaultBroker),
		b.misspeltIn(static, SourceStaticBroker))
}

func (b *Broker) misspeltIn(settings map[string]string, source Source) (found []Ignored) {
	tried := 0
	for _, name := range sortedNames(settings) {
		key, value := meantSetting(name, settings[name])
		if key == "" {
			continue
		}
		if b.wouldKeepMore(key, value) {
			found = append(found, Ignored{name, source, name + " is no key of a broker; is " + key + "=" + value + " meant?", key})
		}
		if tried++; tried == maxMisspelt {
			break
		}
	}
	return found
}

// shortNames are too far from the key that they mean, or nearer to another one.
var shortNames = map[string]string{
	"log.retention":      "log.retention.hours",
	"log.retention.hr":   "log.retention.hours",
	"log.retention.min":  "log.retention.minutes",
	"log.retention.mins": "log.retention.minutes",
}

// meantSetting returns the setting of a deletion that an unknown name resembles. Otherwise key is "".
func meantSetting(name, text string) (key, value string) {
	if lookup(ScopeBroker, name) != nil {
		return "", ""
	}
	name = strings.TrimPrefix(strings.ToLower(name), "cfg.") // KAFKA_CFG_… of another image
	if key := shortNames[name]; key != "" {
		return key, text
	}
	if days, err := strconv.ParseInt(trim(text), 10, 32); err == nil && name == "log.retention.days" {
		return "log.retention.hours", strconv.FormatInt(24*days, 10)
	}
	nearest := 3 // edits; of two names that are as near, the larger unit wins
	for _, d := range deletions {
		if d.topicKey != "" && name == d.topicKey {
			return d.brokerKey, text
		}
		for _, candidate := range synonymsOf(d.brokerKey) {
			if edits := distance(name, candidate, nearest+1); edits <= nearest {
				key, nearest = candidate, edits
			}
		}
	}
	return key, text
}

// wouldKeepMore tells whether a setting of a deletion keeps something that b gives up. An invalid one may.
func (b *Broker) wouldKeepMore(key, value string) bool {
	if checkBrokerType(key, value) != nil {
		return true
	}
	other, fail := newBroker(newValues(b.values.static, map[string]string{key: value}, nil))
	return fail != nil || deletionOf(key).keepsMore(other, b)
}

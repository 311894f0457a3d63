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

// Unknown lists the dynamic configs that begin with "ottla." and are no keys, unless Ignored has
// them. Other names may be those of Apache Kafka's plugins.
func (b *Broker) Unknown() (found []Ignored) {
	for _, source := range dynamicSources {
		for _, name := range sortedNames(b.stored.at(source)) {
			if !strings.HasPrefix(name, "ottla.") || slices.ContainsFunc(b.ignored, func(i Ignored) bool { return i.Name == name }) {
				continue
			}
			if reason := WhyUnknown(name); reason != "" {
				found = append(found, Ignored{Name: name, Source: source, Reason: reason})
			}
			if len(found) == maxMisspelt {
				return found
			}
		}
	}
	return found
}

// WhyUnknown says that a name is no key of a broker, and what may be meant. For a key it returns "".
func WhyUnknown(name string) string {
	if lookup(ScopeBroker, listenerBase(name)) != nil || isKnown(name) {
		return ""
	}
	hint := resembles(name)
	if hint == "" && lookup(ScopeTopic, name) != nil {
		hint = "it configures a topic"
	}
	return name + " is not a broker config, so its value has no effect; " + cmp.Or(hint, "see 'ottla config list'")
}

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
		return newBroker(b.values.altered(d.PerNode, d.ClusterWide))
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
			found = append(found, Ignored{name, source, name + " is not a broker config; is " + suggestion(key, value, source) + " meant?", key})
		}
		tried++
		if tried == maxMisspelt {
			break
		}
	}
	return found
}

// suggestion returns a setting in a form that its level accepts, or only the key.
func suggestion(key, value string, source Source) string {
	ms := synonymsOf(key)[0]
	if _, err := strconv.ParseInt(trim(value), 10, 64); err != nil && UnitOf(key) != "" { // it has a unit of its own
		if number, err := WithoutUnit(key, value); err == nil {
			value = number
		} else if number, err := WithoutUnit(ms, value); err == nil {
			key, value = ms, number
		}
	}
	if key != ms && source != SourceStaticBroker { // only the synonym in ms is dynamic
		if strings.HasPrefix(trim(value), "-") {
			value = "-1"
		} else if number, err := WithoutUnit(ms, trim(value)+UnitOf(key)); err == nil {
			value = number
		}
		key = ms
	}
	if checkBrokerType(key, value) != nil {
		return key
	}
	return key + "=" + value
}

// NeedsRestart tells whether a dynamic config means a deletion that only the start can set.
func (i Ignored) NeedsRestart() bool {
	d := deletionOf(i.key)
	return d != nil && isReadOnly(d.brokerKey)
}

// otherUnits are names with a unit that no key has, with a key and what one unit is there.
var otherUnits = map[string]struct {
	key    string
	factor int64
}{
	"log.retention.days":    {"log.retention.hours", 24},
	"log.retention.day":     {"log.retention.hours", 24},
	"log.retention.weeks":   {"log.retention.hours", 7 * 24},
	"log.retention.seconds": {"log.retention.ms", 1000},
	"log.retention.second":  {"log.retention.ms", 1000},
	"log.retention.secs":    {"log.retention.ms", 1000},
	"log.retention.sec":     {"log.retention.ms", 1000},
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
	// The prefixes of KAFKA_… and of KAFKA_CFG_… of another image.
	name = strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(name), "kafka."), "cfg.")
	if key := shortNames[name]; key != "" {
		return key, text
	}
	if unit, ok := otherUnits[name]; ok {
		if n, err := strconv.ParseInt(trim(text), 10, 48); err == nil {
			text = strconv.FormatInt(max(n*unit.factor, -1), 10)
		}
		return unit.key, text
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
	other, fail := newBroker(b.values.altered(map[string]string{key: value}, nil))
	return fail != nil || deletionOf(key).keepsMore(other, b)
}

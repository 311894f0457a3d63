package manifest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/security"
)

func (m *Manifest) exportTopics(ctx context.Context, o Options) error {
	topics, err := readTopics(ctx, o)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(topics))
	configs, err := readConfigs(ctx, o, kmsg.ConfigResourceTypeTopic, names...)
	if err != nil {
		return err
	}
	validator, err := config.Load(config.Sources{})
	if err != nil {
		return err
	}
	m.Topics = section[Topic]{}
	for _, name := range names {
		if configs[name].mirror() != "" { // another cluster would create it in the mirror's way
			continue
		}
		t := topics[name]
		own := configs[name].declared()
		configs[name].addUser(own, o.Self)
		delete(own, config.PruneKeep)
		if len(own) > 0 {
			t.Configs = own
		}
		if t.Configs != nil && configs[name].find(config.TopicDurability).Value != nil { // Apache Kafka has other rules
			m.replaceInvalid(t.Configs, configs[name], validator)
		}
		m.Topics = append(m.Topics, t)
	}
	if mirrored := len(names) - len(m.Topics); mirrored > 0 {
		m.notef("the topics that a mirror copies are left out, with their configs: %d", mirrored)
	}
	m.omitRefused()
	return nil
}

// addUser adds the user of a delay topic that somebody else has set up. Whoever applies the file would take that place.
func (r resource) addUser(own Configs, self string) {
	text := r.find(config.RunAs).ValueText()
	if user, err := acl.ParseCaller(text); err == nil && !slices.Contains([]string{"User:" + self, security.Anonymous, acl.Internal}, user.Principal) {
		own[config.RunAs] = text
	}
}

// omitRefused leaves out what a cluster may hold, but does not take for a new topic.
func (m *Manifest) omitRefused() {
	byName := map[string]Configs{}
	for _, t := range m.Topics {
		byName[t.Name] = t.Configs
	}
	for range 2 { // without its target, a topic's other keys for delays are refused
		for _, v := range refusals(m.Topics) {
			delete(byName[v.Topic], v.Config)
			if v.Config == config.DelayTarget {
				delete(byName[v.Topic], config.RunAs)
			}
			m.notef("%s of topic %s is left out: %s", v.Config, v.Topic, v.Problem)
		}
	}
}

// replaceInvalid is omitRefused for the values of one topic. Apache Kafka 3 has stored some that are
// invalid now, and a later default of the brokers may contradict others.
func (m *Manifest) replaceInvalid(own Configs, stored resource, validator *config.Broker) {
	values := Configs{}
	for _, name := range slices.Concat(own.names(), tieringLimits) {
		if _, known := config.Lookup(config.ScopeTopic, name); known && stored.find(name).Value != nil {
			values[name] = stored.find(name).ValueText()
		}
	}
	for range len(values) {
		switch invalid, is := errors.AsType[*config.Error](validator.ValidateTopic(values)); {
		case !is:
			return
		case strings.HasPrefix(invalid.Name, "local.retention."):
			own[invalid.Name], values[invalid.Name] = "-2", "-2"
			m.notef("%s of topic %s is written as -2, which stands for its whole retention: %s", invalid.Name, stored.name, invalid.Message)
		case decidesRetention(invalid.Name): // the default might delete more
			m.notef("correct %s of topic %s before you apply the file: %s", invalid.Name, stored.name, invalid.Message)
			return
		default:
			delete(own, invalid.Name)
			delete(values, invalid.Name)
			m.notef("%s of topic %s is left out: %s", invalid.Name, stored.name, invalid.Message)
		}
	}
}

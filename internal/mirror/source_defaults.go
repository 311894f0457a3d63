package mirror

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
)

// notOwn returns the deleting configs that the owner of a topic has not set in the source. If the source has got the topic
// from a mirror too, it lists those that it has copied from defaults.
func notOwn(configs []kmsg.DescribeConfigsResponseResourceConfig) []string {
	var own, copied []string
	for _, c := range configs {
		if c.Name == config.SourceDefaults && c.Value != nil {
			copied = strings.Split(*c.Value, ",")
		} else if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own = append(own, c.Name)
		}
	}
	return slices.DeleteFunc(slices.Clone(config.Deleting), func(name string) bool { return slices.Contains(own, name) && !slices.Contains(copied, name) })
}

// tellsOrigins is false for a topic that the source may have got from a mirror of a release before 0.7.0.
// The source then reports what it has copied from defaults as the topic's own.
func tellsOrigins(configs []kmsg.DescribeConfigsResponseResourceConfig) bool {
	set := map[string]string{}
	for _, c := range configs {
		if c.Name == config.SourceDefaults {
			return true
		} else if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
			set[c.Name] = *c.Value
		}
	}
	return !config.MayBeFromMirror(set)
}

// newSourceDefaults returns the configs that a change must mark, because records would be deleted if a tool
// removed them. A config with an origin keeps that origin, and an override was the operator's choice.
func newSourceDefaults(v view, sv *survey, change *controller.MirrorTopic, overrides map[string]string) (names []string) {
	for _, name := range sv.notOwn[change.Name] {
		value, set := v.img.Config(metadata.ResourceTopic, change.Name, name)
		if changed := change.Configs[name]; changed != nil {
			value, set = *changed, true
		}
		_, overridden := overrides[name]
		_, hasOrigin := v.img.Config(metadata.ResourceConfigOrigins, change.Name, name)
		if set && !overridden && !hasOrigin && config.KeepsMore(name, value, sv.defaultsHere[name]) {
			names = append(names, name)
		}
	}
	return names
}

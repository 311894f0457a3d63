package metadata

import "slices"

// The values of the configs of a ResourceConfigOrigins. Each has the name of a topic config.
const (
	// OriginSourceDefault marks a config that a mirror has copied from a default of the source's brokers.
	OriginSourceDefault = "source-default"
	// OriginOwner replaces that mark when a client sets the config, so that no mirror marks it again.
	OriginOwner = "owner"
)

// OriginsKnown is the one config of a ResourceConfigOrigins that has no topic config's name. It says that
// the configs without an origin are the owner's. A topic that a release before 0.7.0 has promoted lacks it.
const OriginsKnown = "known"

// KnowsOrigins tells whether a topic has OriginsKnown.
func (img *Image) KnowsOrigins(topic string) bool {
	_, known := img.Config(ResourceConfigOrigins, topic, OriginsKnown)
	return known
}

// SourceDefaults returns the sorted names of the configs of a topic that have OriginSourceDefault.
// The owner of the topic has never set them, so no file of a tool lists them.
func (img *Image) SourceDefaults(topic string) (names []string) {
	for name, origin := range img.Configs(ResourceConfigOrigins, topic) {
		if _, set := img.Config(ResourceTopic, topic, name); set && origin == OriginSourceDefault {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

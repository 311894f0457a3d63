package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// originRecord stores where a config of a topic comes from. A nil origin deletes that. Origins are stored
// beside the configs, because earlier releases and Apache Kafka would refuse to alter a topic with an unknown key.
func originRecord(topic, name string, origin *string) metadata.Message {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceConfigOrigins, ResourceName: topic, Name: name, Value: origin}
}

func originsKnownRecord(topic string) metadata.Message {
	return originRecord(topic, metadata.OriginsKnown, new("true"))
}

// keepUnmarkedDefaults keeps a topic protected when a client deletes a config by which config.MayBeFromMirror recognized it.
func keepUnmarkedDefaults(v *view, topic string, next map[string]string) []metadata.Message {
	if _, stored := v.img.Config(metadata.ResourceConfigOrigins, topic, metadata.OriginsKnown); stored || v.forMirror || config.MayBeFromMirror(next) {
		return nil
	}
	return []metadata.Message{originRecord(topic, metadata.OriginsKnown, new("false"))}
}

// markOwnersConfigs stores that a client has set the configs by which a topic begins to look like a mirror's.
func markOwnersConfigs(v *view, topic string, before, next map[string]string) []metadata.Message {
	if v.forMirror || config.MayBeFromMirror(before) || !config.MayBeFromMirror(next) {
		return nil
	}
	return []metadata.Message{originsKnownRecord(topic)}
}

// changedOrigins returns what a client's change of a topic's configs to next does to their origins.
func changedOrigins(v *view, topic string, ops []configOp, next map[string]string) []metadata.Message {
	records := takeOverSourceDefaults(v, topic, ops)
	if v.img.HasUnmarkedDefaults(topic) {
		return append(records, keepUnmarkedDefaults(v, topic, next)...)
	}
	return append(records, markOwnersConfigs(v, topic, v.img.Configs(metadata.ResourceTopic, topic), next)...)
}

// firstOrigins returns the origins of a new topic. A restore passes config.SourceDefaults if it knows them.
func firstOrigins(v *view, topic string, configs map[string]string, sourceDefaults []string) []metadata.Message {
	records := forgetOrigins(v.img, topic)
	if sourceDefaults != nil {
		marked := slices.DeleteFunc(sortedKeys(configs), func(name string) bool { return !slices.Contains(sourceDefaults, name) })
		return append(append(records, markSourceDefaults(topic, marked)...), originsKnownRecord(topic))
	}
	if configs[config.RestoreFrom] != "" {
		return records
	}
	return append(records, markOwnersConfigs(v, topic, nil, configs)...)
}

func markSourceDefaults(topic string, names []string) (records []metadata.Message) {
	for _, name := range names {
		records = append(records, originRecord(topic, name, new(metadata.OriginSourceDefault)))
	}
	if slices.Contains(names, minISRKey) {
		records = append(records, originRecord(topic, metadata.OriginsSafeAcks, new("true")))
	}
	return records
}

// takeOverSourceDefaults makes the configs that a client names its own, also if their values stay the same.
// Otherwise a tool whose file lists such a config would find a difference in every run.
func takeOverSourceDefaults(v *view, topic string, ops []configOp) (records []metadata.Message) {
	origins, unmarked := v.img.Configs(metadata.ResourceConfigOrigins, topic), v.img.HasUnmarkedDefaults(topic)
	for _, op := range ops {
		switch deletes := op.op == kmsg.IncrementalAlterConfigOpDelete; {
		case v.forMirror || origins[op.name] == "" && !slices.Contains(config.Deleting, op.name):
		case origins[op.name] == "" && (deletes || !unmarked):
		case deletes:
			records = append(records, originRecord(topic, op.name, nil))
		case origins[op.name] != metadata.OriginOwner:
			records = append(records, originRecord(topic, op.name, new(metadata.OriginOwner)))
		}
	}
	return records
}

func forgetOrigins(img *metadata.Image, topic string) (records []metadata.Message) {
	for _, name := range sortedKeys(img.Configs(metadata.ResourceConfigOrigins, topic)) {
		records = append(records, originRecord(topic, name, nil))
	}
	return records
}

package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// originRecord stores where a config of a topic comes from. A nil origin deletes that. Origins are stored
// beside the configs, because earlier releases and Apache Kafka would refuse to alter a topic with an unknown key.
func originRecord(topic, name string, origin *string) metadata.Message {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceConfigOrigins, ResourceName: topic, Name: name, Value: origin}
}

func markSourceDefaults(topic string, names []string) (records []metadata.Message) {
	for _, name := range names {
		records = append(records, originRecord(topic, name, new(metadata.OriginSourceDefault)))
	}
	return records
}

// takeOverSourceDefaults makes the configs that a client names its own, also if their values stay the same.
// Otherwise a tool whose file lists such a config would find a difference in every run.
func takeOverSourceDefaults(v *view, topic string, ops []configOp) (records []metadata.Message) {
	origins := v.img.Configs(metadata.ResourceConfigOrigins, topic)
	for _, op := range ops {
		switch {
		case v.forMirror || origins[op.name] == "":
		case op.op == kmsg.IncrementalAlterConfigOpDelete:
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

package config

import "slices"

// SchemaValidation is what a leader checks against the schema registry before it
// appends a client's records.
type SchemaValidation struct {
	Key, Value SchemaRule
	Payloads   bool // ottla.schema.payload.validation
}

// Enabled tells whether keys or values are checked.
func (v SchemaValidation) Enabled() bool { return v.Key.Enabled || v.Value.Enabled }

// SchemaRule is the check of the keys or of the values.
type SchemaRule struct {
	Enabled  bool                // confluent.{key,value}.schema.validation
	Strategy SubjectNameStrategy // confluent.{key,value}.subject.name.strategy
}

// SubjectNameStrategy names the subject that must have a record's schema.
type SubjectNameStrategy int8

// The strategies of Confluent's serializers.
const (
	TopicNameStrategy       SubjectNameStrategy = iota // TOPIC-key, TOPIC-value
	RecordNameStrategy                                 // the full name of the record or message
	TopicRecordNameStrategy                            // TOPIC-NAME
)

const strategyPackage = "io.confluent.kafka.serializers.subject."

// strategyNames has the strategies in their order: short, and as Java classes.
var strategyNames = []string{
	"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy",
	strategyPackage + "TopicNameStrategy", strategyPackage + "RecordNameStrategy", strategyPackage + "TopicRecordNameStrategy",
}

func strategy(name any) SubjectNameStrategy {
	return SubjectNameStrategy(slices.Index(strategyNames, name.(string)) % (len(strategyNames) / 2))
}

// schemaValidationKeys: Topic: schema validation.
var schemaValidationKeys = []Key{
	key("confluent.key.schema.validation", Boolean, "false",
		"Whether the leader refuses a record whose key does not name a schema of its subject in the schema registry. "+
			"A null key passes.",
		used, extension),
	key("confluent.value.schema.validation", Boolean, "false",
		"Whether the leader refuses a record whose value does not name a schema of its subject in the schema registry. "+
			"A null value passes.",
		used, extension),
	key("confluent.key.subject.name.strategy", String, strategyPackage+"TopicNameStrategy",
		"The subject for the validation of keys: TOPIC-key, the full name of the record type, or TOPIC-NAME.",
		oneOf(strategyNames...), used, extension),
	key("confluent.value.subject.name.strategy", String, strategyPackage+"TopicNameStrategy",
		"The subject for the validation of values: TOPIC-value, the full name of the record type, or TOPIC-NAME.",
		oneOf(strategyNames...), used, extension),
	key("ottla.schema.payload.validation", Boolean, "false",
		"Whether schema validation also checks the data against its schema, and not only the schema id.",
		used, extension),
}

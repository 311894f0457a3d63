package config

import (
	"slices"
	"strconv"
)

// The names of the internal topics.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
	ShareTopic        = "__share_group_state"
	TierTopic         = "__ottla_tier"   // the catalog of the bucket
	MirrorTopic       = "__ottla_mirror" // the consistent cuts of mirrors
	SchemasTopic      = "_schemas"
)

// InternalTopic is a topic in which a service keeps its state. A node loads such a topic as a
// whole, so it is never tiered.
type InternalTopic struct {
	Name string
	// Shape and Configs are what the brokers create it with. Without a Shape its service is a
	// Kafka client, and creates it.
	Shape   func(*Broker) TopicShape
	Configs [][2]string
	// Needs is the config without which the broker's retention would delete the state.
	// AlterConfigs removes every config that a request omits.
	Needs [2]string

	// BrokersWrite makes it internal for Kafka's clients too: they cannot produce to it or trim it.
	BrokersWrite bool
	// Protected keeps even an admin client from creating or writing it, from adding partitions,
	// and from changing a config that could lose or refuse records.
	Protected bool
	// Flushed is flushed in every ottla.durability.
	Flushed bool
	// Durable has no unclean election. It grows to three replicas whatever factor it was created with.
	Durable bool
	// UsesReserve lets it take records on a full disk.
	UsesReserve bool
	// NoBackup keeps it out of the bucket and of restore points.
	NoBackup bool
}

// ConfigsOf returns all configs of a new topic.
func (t *InternalTopic) ConfigsOf(shape TopicShape) [][2]string {
	return append(slices.Clip(t.Configs), [2]string{"segment.bytes", strconv.Itoa(int(shape.SegmentBytes))})
}

var compacted = [2]string{"cleanup.policy", "compact"}

// InternalTopics is the table of the internal topics. Only tests change it.
var InternalTopics = []InternalTopic{
	{
		Name:    OffsetsTopic,
		Shape:   func(b *Broker) TopicShape { return b.Offsets },
		Configs: [][2]string{compacted, {"compression.type", "producer"}},
		Needs:   compacted, BrokersWrite: true,
	},
	// A coordinator that forgot a transaction would leave its records to the producer's next marker (T16).
	{
		Name:    TransactionsTopic,
		Shape:   func(b *Broker) TopicShape { return b.Txn },
		Configs: [][2]string{compacted, {"compression.type", "uncompressed"}, {"unclean.leader.election.enable", "false"}},
		Needs:   compacted, BrokersWrite: true, Flushed: true,
	},
	{
		Name:    ShareTopic,
		Shape:   func(b *Broker) TopicShape { return b.Share },
		Configs: [][2]string{{"cleanup.policy", "delete"}, {"compression.type", "producer"}, {"retention.ms", "-1"}},
		Needs:   [2]string{"retention.ms", "-1"}, BrokersWrite: true,
	},
	// Replicas remove records on the word of the catalog, and a full disk is emptied through it.
	{
		Name:         TierTopic,
		Shape:        OnePartition,
		Configs:      [][2]string{compacted, {"compression.type", "producer"}, {"unclean.leader.election.enable", "false"}, {"max.message.bytes", "8388608"}},
		BrokersWrite: true, Protected: true, Flushed: true, Durable: true, UsesReserve: true, NoBackup: true,
	},
	{
		Name:         MirrorTopic,
		Shape:        OnePartition,
		Configs:      [][2]string{compacted, {"compression.type", "producer"}, {"unclean.leader.election.enable", "false"}, {"max.message.bytes", "8388608"}},
		BrokersWrite: true, Protected: true, Flushed: true, Durable: true, NoBackup: true,
	},
	{Name: SchemasTopic, Needs: compacted},
}

var notInternal InternalTopic

// Internal returns the row of a topic, which is empty for the topics of users.
func Internal(topic string) *InternalTopic {
	if topic == "" || topic[0] != '_' { // every append asks
		return &notInternal
	}
	for i := range InternalTopics {
		if InternalTopics[i].Name == topic {
			return &InternalTopics[i]
		}
	}
	return &notInternal
}

// IsInternal tells whether a topic is in the table.
func IsInternal(topic string) bool { return Internal(topic).Name != "" }

// TopicShape is the size of an internal topic at its creation.
type TopicShape struct {
	Partitions        int32
	ReplicationFactor int16
	SegmentBytes      int32
	SegmentKey        string // the key of SegmentBytes
	MinInsyncReplicas int32  // 0: not set by the broker; the topic config applies
	// FactorKey is the key of ReplicationFactor. FactorSet and MinISRSet tell whether
	// the values are configured, and not defaults.
	FactorKey            string
	FactorSet, MinISRSet bool
}

// OnePartition is the shape of a small topic without config keys of its own.
func OnePartition(b *Broker) TopicShape {
	shape := b.Offsets
	shape.Partitions, shape.SegmentBytes = 1, 16<<20
	return shape
}

package protocol

// MigrationTag is a tagged field of DescribeQuorum that only Ottla knows. A request has it
// without a value. The response of Ottla's controller then has a Migration as JSON. Kafka's
// brokers pass both on.
const MigrationTag = 10_070

// Migration is what only the metadata tells about a cluster of both programs.
type Migration struct {
	// KafkaBrokers were registered by Apache Kafka. They need not run.
	KafkaBrokers []int32 `json:"kafka_brokers"`
	// Extensions are the configs and quotas in use that Apache Kafka lacks.
	Extensions []string `json:"extensions"`
}

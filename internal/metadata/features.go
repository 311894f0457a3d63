package metadata

// DeadLettersVersion is the share.version from which Kafka's brokers write dead letters
// (KIP-1191). Ottla's write them at level 1, too.
const DeadLettersVersion int16 = 2

// FeatureLevels is a feature and the levels that this program supports.
type FeatureLevels struct {
	Name     string
	Min, Max int16
}

// SupportedFeatures are the features of Kafka 4.4.0, sorted by name.
func SupportedFeatures() []FeatureLevels {
	return []FeatureLevels{
		{FeatureELRVersion, 0, 1},
		{FeatureGroupVersion, 0, 1},
		{FeatureKRaftVersion, 0, 1},
		{FeatureMetadataVersion, MinLevel, MaxLevel},
		{FeatureShareVersion, 0, DeadLettersVersion},
		{FeatureStreamsVersion, 0, 1},
		{FeatureTransactionVersion, 0, 2},
	}
}

package controller

import (
	"context"
	"errors"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// bootstrapRecords returns the first records of a new cluster. They match those of a
// Kafka cluster formatted at 4.3-IV0. metadata.version comes first, because it
// determines how the rest is read. The other features and the default of
// min.insync.replicas follow. Eligible leader replicas need that default to be the
// same on all brokers. kraft.version is not included: the quorum owns it.
//
// If Kafka formatted the directory, the records of its format command are used.
func bootstrapRecords(v *view) []metadata.Message {
	if len(v.bootstrap) > 0 {
		return kafkaBootstrap(v)
	}
	return []metadata.Message{
		&metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.DefaultLevel},
		&metadata.FeatureLevelRecord{Name: metadata.FeatureELRVersion, FeatureLevel: 1},
		&metadata.FeatureLevelRecord{Name: metadata.FeatureGroupVersion, FeatureLevel: 1},
		&metadata.FeatureLevelRecord{Name: metadata.FeatureShareVersion, FeatureLevel: 1},
		&metadata.FeatureLevelRecord{Name: metadata.FeatureStreamsVersion, FeatureLevel: 1},
		&metadata.FeatureLevelRecord{Name: metadata.FeatureTransactionVersion, FeatureLevel: 2},
		defaultMinISR(v),
	}
}

// kafkaBootstrap returns the records of Kafka's format command, plus those that
// Kafka's controller adds.
func kafkaBootstrap(v *view) []metadata.Message {
	records := slices.Clone(v.bootstrap)
	for _, m := range v.bootstrap {
		if f, ok := m.(*metadata.FeatureLevelRecord); ok && f.Name == metadata.FeatureELRVersion && f.FeatureLevel > 0 {
			return append(records, defaultMinISR(v))
		}
	}
	return records
}

// defaultMinISR returns a record that makes this node's static min.insync.replicas the
// cluster default.
func defaultMinISR(v *view) *metadata.ConfigRecord {
	value, _, ok := v.cfg.Value(minISRKey)
	if !ok {
		value = "1"
	}
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: minISRKey, Value: &value}
}

// bootstrap writes the first records of a new cluster without waiting for a client.
// Any request triggers them, so it submits an empty one.
func (c *Controller) bootstrap() {
	_, err := submit(context.Background(), c, func(*view) (outcome[struct{}], error) {
		return outcome[struct{}]{}, nil
	})
	if err != nil && !errors.Is(err, protocol.NotController) {
		c.o.Log.Warn("the controller could not write its first metadata records; it tries again with the next request", "error", err)
	}
}

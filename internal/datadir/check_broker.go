package datadir

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/raft"
)

// brokerOnly is Run for a node without the controller role. Without a configuration that is
// a node that has run and is no voter. It returns false for any other.
func (c *Check) brokerOnly(ctx context.Context, self raft.ReplicaKey) (bool, error) {
	if c.Config != nil && c.Config.ControllerRole {
		return false, nil
	}
	folder, inspect := raft.SurveyBroker(c.FS, c.MetadataDir.Path, self, c.Codecs)
	votes := slices.Contains(folder.Voters, c.NodeID)
	if c.Config == nil && (votes || !folder.Started) {
		return false, nil
	}
	served := folder.OttlaOnce || slices.ContainsFunc(c.Dirs, func(d Dir) bool { return d.OttlaFiles })
	c.Takeover = folder.KafkaLast || folder.Started && !served
	switch {
	case c.mayFetchAgain(folder.Err, served):
	case folder.Err != nil:
		c.fetchMetadataAgain(folder.Err)
	case votes && (c.Takeover || folder.Static):
		c.refuse("set process.roles=broker,controller", "node %d is a voter in its metadata log, but is not configured as a controller", c.NodeID)
	case folder.Started && (c.Takeover || c.Config == nil):
		return true, c.brokerMetadata(ctx, inspect, served)
	}
	return true, nil
}

func (c *Check) brokerMetadata(ctx context.Context, inspect func() (*raft.Inspection, error), served bool) (err error) {
	if c.Metadata, err = inspect(); err != nil {
		c.fetchMetadataAgain(err)
		return nil
	}
	img := c.Metadata.Image
	c.features(img, served)
	if c.Takeover {
		c.followerEpochs(img.MetadataVersion())
	}
	c.logDirs(img)
	c.tieredTopics(img)
	c.topicConfigs(img)
	return c.partitions(ctx, img)
}

func (c *Check) fetchMetadataAgain(err error) {
	c.refuse("move "+filepath.Join(c.MetadataDir.Path, raft.TopicPartition)+" out of the log dir; a broker fetches it again", "the metadata log cannot be opened: %w", err)
}

// followerEpochs refuses a metadata.version at which Kafka's followers could never join the
// ISR of a leader that runs Ottla.
func (c *Check) followerEpochs(level int16) {
	if level > 0 && level < metadata.FollowerEpochLevel {
		c.refuse("raise it with 'kafka-features upgrade'", "metadata.version is %s; brokers of Kafka and Ottla replicate from %s on",
			metadata.LevelName(level), metadata.LevelName(metadata.FollowerEpochLevel))
	}
}

// CheckKafkaFeatures decides whether a broker without metadata may join Kafka's controllers.
func CheckKafkaFeatures(features map[string]int16) error {
	var c Check
	c.followerEpochs(features[metadata.FeatureMetadataVersion])
	for _, name := range slices.Sorted(maps.Keys(features)) {
		level := features[name]
		serves := func(f metadata.FeatureLevels) bool { return f.Name == name && f.Min <= level && level <= f.Max }
		if level > 0 && !slices.ContainsFunc(metadata.SupportedFeatures(), serves) {
			c.refuse("use a release of Ottla that serves it", "the feature %s is at level %d", name, level)
		}
	}
	var errs []error
	for _, p := range c.Problems {
		errs = append(errs, fmt.Errorf("this broker cannot join Kafka's controllers: %w", p))
	}
	return errors.Join(errs...)
}

package datadir

import (
	"context"
	"fmt"
	"path/filepath"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/txn"
)

// tieredTopics looks for topics that Kafka has tiered. Their remote segments would pass for lost.
func (c *Check) tieredTopics(img *metadata.Image) {
	if with, _ := controller.BucketBrokers(img); !c.Takeover && (len(with) > 0 || img.TopicByName(metadata.TierTopic) != nil) {
		return
	}
	for _, topic := range controller.TieredTopics(img) {
		c.refuseTakeover("with Kafka, copy it to a topic without tiered storage and delete it. Or turn tiered storage off, which deletes the remote records",
			"topic %s has tiered storage of Kafka, whose remote segments Ottla cannot read", topic)
	}
}

// CheckNoneEvicted is for a node without a bucket, which would have the first records of a log.
func CheckNoneEvicted(logs *storage.Manager) error {
	for l := range logs.All() {
		if l.HasEvicted() {
			return Problem{
				fmt.Errorf("the offsets %d to %d of %s are only in a bucket", l.StartOffset(), l.LocalStartOffset()-1, l.Path()),
				"set ottla.bucket.url as before. You can remove the setting after each tiered topic is deleted or has remote.storage.enable=false",
			}
		}
	}
	return nil
}

// topicConfigs looks for topics that have an invalid config.
func (c *Check) topicConfigs(img *metadata.Image) {
	cfg := c.Config
	if cfg == nil {
		cfg, _ = config.Load(config.Sources{}) // the defaults are valid
	}
	for t := range img.Topics() {
		if _, err := cfg.Topic(img.Configs(metadata.ResourceTopic, t.Name)); err != nil {
			c.refuseTakeover("change it with kafka-configs", "topic %s has a config that Ottla cannot apply: %w", t.Name, err)
		}
	}
}

// partitions checks the folders that will be served.
func (c *Check) partitions(ctx context.Context, img *metadata.Image) error {
	for _, d := range c.Dirs {
		for _, name := range d.Partitions {
			if err := ctx.Err(); err != nil {
				return err
			}
			folder := filepath.Join(d.Path, name)
			topic, _, inUse := logfile.ParsePartitionDir(name)
			if id, err := logfile.ReadPartitionMetadata(c.FS, folder); !inUse || err == nil && img.TopicByID(id) == nil {
				continue
			}
			if err := c.State.whileFilesVanish(func() error { return c.partition(folder, topic, d.Clean()) }); err != nil {
				c.refuseTakeover("see 'ottla storage verify "+d.Path+"'", "%s cannot be read: %w", folder, err)
			}
		}
	}
	return nil
}

func (c *Check) partition(folder, topic string, clean bool) error {
	switch old, err := inspect.OldFormatSegments(c.FS, folder); {
	case err != nil:
		return err
	case len(old) > 0:
		c.refuseTakeover("with Kafka, copy the topic to a new one and delete it, or delete those records (kafka-delete-records) and wait until their segments are gone",
			"segments have the message format of Kafka before 0.11 (magic 0 or 1), which Ottla does not serve (%d in all). The last is %s", len(old), old[len(old)-1])
	case topic == group.Topic || topic == txn.Topic:
		return c.readRecords(folder, topic, clean)
	}
	return nil
}

// readRecords reads a partition that a coordinator must be able to load.
func (c *Check) readRecords(folder, topic string, clean bool) error {
	o := inspect.DumpOptions{FS: c.FS, Codecs: c.Codecs, Records: true, Data: true, Decode: func(_ string, control bool, r *record.Record) []inspect.DumpField {
		if !control && c.Visit != nil {
			c.Visit(topic, r.Key, r.Value)
		}
		return []inspect.DumpField{}
	}}
	files, err := logfile.ListFolder(c.FS, folder)
	if err != nil {
		return err
	}
	for _, base := range files.Bases {
		err := inspect.Dump(filepath.Join(folder, logfile.SegmentName(base, logfile.LogSuffix)), o, func(inspect.DumpLine) error { return nil })
		if err != nil && clean { // otherwise the next start removes a torn end
			return err
		}
	}
	return nil
}

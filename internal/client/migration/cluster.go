package migration

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// oldestRelease is the metadata.version 3.9-IV0.
const oldestRelease = 21

func (c *Cluster) checkCluster(r *Report) {
	if !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Controller }) {
		r.obstacle(health.MigrationNeedsKRaft, "the cluster shows no KRaft quorum, so it runs on ZooKeeper or is a hosted service",
			"move it to KRaft with Kafka 3.9")
	}
	if unseen := c.ids(func(n Node) bool { return !n.Broker && n.Program == Kafka }); len(unseen) > 0 {
		r.warn(health.MigrationConfigNotChecked, "brokers do not show the configuration of "+health.Nodes("controller", unseen),
			"check it there with 'ottla serve --check -c server.properties'")
	}
	if absent := c.ids(func(n Node) bool { return n.Broker && n.Address == "" }); len(absent) > 0 {
		r.warn(health.MigrationBrokerDown, "registered by Kafka and not running: "+health.Nodes("broker", absent),
			"unregister a broker that is gone for good")
	}
	const raise = "raise it with 'kafka-features upgrade --metadata 3.9'"
	supported := map[string]metadata.FeatureLevels{}
	for _, f := range metadata.SupportedFeatures() {
		supported[f.Name] = f
	}
	for _, name := range slices.Sorted(maps.Keys(c.Features)) {
		switch level, f := c.Features[name], supported[name]; {
		case level < f.Min || level > f.Max:
			r.obstacle(health.MigrationFeatureLevel, fmt.Sprintf("the feature %s is at level %d, and Ottla serves %d to %d", name, level, f.Min, f.Max),
				"change it with kafka-features")
		case name == metadata.FeatureMetadataVersion && level < metadata.FollowerEpochLevel && len(c.Nodes) > 1:
			r.obstacle(health.MigrationFeatureLevel,
				"metadata.version is "+metadata.LevelName(level)+", at which the two programs cannot replicate", raise)
		case name == metadata.FeatureMetadataVersion && level < oldestRelease:
			r.warn(health.MigrationUntested, "metadata.version is "+metadata.LevelName(level)+", and clusters are tested from 3.9 on", raise)
		}
	}
}

func (c *Cluster) checkTopics(r *Report) {
	defaults, _ := config.Load(config.Sources{})                      // they are valid
	refused, outdated := map[string][]string{}, map[string][]string{} // topics by reason
	for _, topic := range slices.Sorted(maps.Keys(c.Topics)) {
		if _, err := defaults.Topic(c.Topics[topic]); err != nil {
			refused[err.Error()] = append(refused[err.Error()], topic)
		} else if err := defaults.ValidateTopic(c.Topics[topic]); err != nil {
			outdated[err.Error()] = append(outdated[err.Error()], topic)
		}
	}
	if len(c.ids(func(n Node) bool { return n.Program == Kafka })) > 0 {
		c.checkTiered(r)
	}
	for _, reason := range slices.Sorted(maps.Keys(refused)) {
		r.obstacle(health.MigrationConfigRefused, reason, "change or delete it with 'ottla topic config'", refused[reason]...)
	}
	for _, reason := range slices.Sorted(maps.Keys(outdated)) {
		r.warn(health.MigrationConfigUnused, reason, "Ottla serves such a topic, and ignores this config", outdated[reason]...)
	}
}

// checkTiered names the tiered topics: neither program reads what the other has uploaded.
func (c *Cluster) checkTiered(r *Report) {
	tiered := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Topics)), func(topic string) bool {
		return !strings.EqualFold(c.Topics[topic][config.RemoteEnable], "true")
	})
	if len(tiered) > 0 {
		r.obstacle(health.MigrationTieredTopics, "topics use tiered storage",
			"copy them to topics without it, or turn it off, which deletes the remote records", tiered...)
	}
}

func (c *Cluster) checkWayBack(r *Report) {
	c.checkTiered(r)
	topics := slices.Sorted(maps.Keys(c.Topics))
	for _, name := range c.Extensions {
		lacks := func(topic string) bool { _, set := c.Topics[topic][name]; return !set }
		add := r.obstacle
		if name == config.TargetReplicas || name == config.TargetMinISR || name == config.BalanceMoves { // no user relies on them
			add = r.warn
		}
		problem, remedy := "Apache Kafka does not have "+name, "delete the setting"
		if config.IsDeadLetterKey(name) {
			problem += " below share.version 2"
			remedy += ", or for Kafka 4.4 run 'ottla cluster upgrade share.version'"
		}
		if name == config.DelayTarget {
			remedy = "wait until the pending records are delivered, and delete the topic. To keep the records instead, set " + config.DelayPaused + "=true, and then delete the ottla.delay settings"
		}
		if name == config.TopicPolicies {
			remedy = "save them with 'ottla export', and delete them: apply a file that has only 'policies: []', with --prune"
		}
		if name == config.MirrorName || name == config.MirrorState {
			remedy = "promote the topics with 'ottla mirror promote NAME', and delete the mirror"
		}
		add(health.MigrationExtensionUsed, problem, remedy, slices.DeleteFunc(slices.Clone(topics), lacks)...)
	}
	c.checkRelease(r)
	if slices.Contains(topics, config.TierTopic) {
		r.warn(health.MigrationBackupEnds, "Apache Kafka does not use Ottla's bucket, so backups end",
			"restart the brokers without ottla.bucket.url, then delete the topic "+config.TierTopic)
	}
	if slices.Contains(topics, config.SchemasTopic) {
		r.warn(health.MigrationRegistryEnds, "Apache Kafka has no schema registry",
			"if clients use Ottla's registry, run another one on the topic _schemas")
	}
}

// checkRelease tells if the way back leads only to Kafka 4.4.
func (c *Cluster) checkRelease(r *Report) {
	if c.Features[metadata.FeatureMetadataVersion] >= metadata.Kafka44Level || c.Features[metadata.FeatureShareVersion] >= metadata.DeadLettersVersion {
		r.warn(health.MigrationNeedsNewerKafka, "Apache Kafka before 4.4 does not support the levels of this cluster's features",
			"start Kafka 4.4 or later")
		return
	}
	for _, key := range config.Keys(config.ScopeTopic) {
		topics := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Topics)), func(topic string) bool { return c.Topics[topic][key.Name] == "" })
		if key.Since44 && len(topics) > 0 && !config.IsDeadLetterKey(key.Name) {
			r.warn(health.MigrationNeedsNewerKafka, "Apache Kafka before 4.4 does not have "+key.Name,
				"start Kafka 4.4 or later, or delete the setting", topics...)
		}
	}
}

package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

const (
	cleanupPolicy   = "cleanup.policy"
	retentionMs     = "retention.ms"
	retentionBytes  = "retention.bytes"
	compactionLag   = "min.compaction.lag.ms"
	deleteRetention = "delete.retention.ms"
)

// cleanupKeys decide which records a topic keeps. Local retention removes only what the bucket has.
var cleanupKeys = []string{
	cleanupPolicy, retentionMs, retentionBytes, compactionLag, deleteRetention, config.RemoteEnable, config.RetentionPaused,
}

// cleanup has the values of cleanupKeys for a topic.
type cleanup map[string]string

func (c cleanup) has(policy string) bool { return strings.Contains(c[cleanupPolicy], policy) }

// limit returns retention.ms or retention.bytes; a negative number if it does not apply.
func (c cleanup) limit(name string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(c[name]), 10, 64)
	if err != nil || !c.has("delete") {
		return -1
	}
	return n
}

// affectedTopic is a topic with the limits that a proposal tightens.
type affectedTopic struct {
	name string
	// leaders has the affected partitions.
	leaders map[int32]int32
	// maxAge is in ms, and maxBytes of a partition. They are -1 if they are not tightened.
	maxAge, maxBytes int64

	compacted, tiered, leavesBucket, deleted, paused bool
}

// tighten notes what a replica deletes after a change and not before. It reports whether there is any.
func (t *affectedTopic) tighten(before, after cleanup) (tighter bool) {
	lowers := func(name string) bool {
		return before[name] != after[name] && config.DeletesRecords(name, before[name], after[name])
	}
	begins := !before.has("delete") || lowers(config.RetentionPaused)
	for name, lowest := range map[string]*int64{retentionMs: &t.maxAge, retentionBytes: &t.maxBytes} {
		if limit := after.limit(name); limit >= 0 && (begins || lowers(name)) {
			tighter = true
			if *lowest < 0 || limit < *lowest {
				*lowest = limit
			}
		}
	}
	if after.has("compact") && (!before.has("compact") || lowers(compactionLag) || lowers(deleteRetention)) {
		t.compacted, tighter = true, true
	}
	t.paused = IsTrue(after[config.RetentionPaused])
	t.tiered, t.leavesBucket = IsTrue(before[config.RemoteEnable]), lowers(config.RemoteEnable)
	return tighter || t.leavesBucket
}

func isCleanupKey(name string) bool {
	return slices.Contains(cleanupKeys, name) || config.DecidedBy(name) != ""
}

// candidates returns the topics for which a proposal may change some configs, and the named ones.
func (p Proposal) candidates(ctx context.Context, cl *kgo.Client, isKey func(string) bool, named ...string) (kadm.TopicDetails, error) {
	if p.Defaults.changes(isKey) {
		return kadm.NewClient(cl).ListTopicsWithInternal(ctx)
	}
	names := p.candidateNames(isKey, named...)
	if len(names) == 0 {
		return kadm.TopicDetails{}, nil
	}
	return kadm.NewClient(cl).ListTopicsWithInternal(ctx, names...)
}

// candidateNames returns only "" if all topics are candidates.
func (p Proposal) candidateNames(isKey func(string) bool, named ...string) []string {
	if p.Defaults.changes(isKey) {
		return []string{""}
	}
	names := slices.Clone(named)
	for name, change := range p.Topics {
		if change.changes(isKey) {
			names = append(names, name)
		}
	}
	return names
}

// affectedTopics compares the configs of each replica before and after a proposal.
func (p Proposal) affectedTopics(ctx context.Context, cl *kgo.Client) (affected []affectedTopic, unknown Deletions) {
	topics, err := p.candidates(ctx, cl, isCleanupKey, p.DeletedTopics...)
	if err != nil {
		for _, name := range p.candidateNames(isCleanupKey, p.DeletedTopics...) {
			unknown = append(unknown, unknownDeletion(name, err))
		}
		return nil, unknown
	}
	readDefaults := p.defaultsOnce(ctx, cl)
	for names := range slices.Chunk(topics.Names(), topicsPerRequest) {
		described, err := DescribeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, names, ConfigQuery{All: true, Keys: cleanupKeys})
		if err != nil {
			return affected, append(unknown, unknownDeletion("", err))
		}
		for _, configs := range described {
			if t, err := p.compare(topics[configs.Name], configs, readDefaults); err != nil {
				unknown = append(unknown, unknownDeletion(configs.Name, err))
			} else if len(t.leaders) > 0 {
				affected = append(affected, t)
			}
		}
	}
	return affected, unknown
}

type defaultsChange struct{ before, after Defaults }

func (p Proposal) defaultsOnce(ctx context.Context, cl *kgo.Client) func() (defaultsChange, error) {
	return sync.OnceValues(func() (defaultsChange, error) {
		d, err := ReadDefaults(ctx, cl)
		return defaultsChange{d, d.With(p.Broker, p.Defaults)}, err
	})
}

// compare does without the defaults where it can: the owner of a topic may lack the right.
func (p Proposal) compare(topic kadm.TopicDetail, configs ResourceConfigs, read func() (defaultsChange, error)) (affectedTopic, error) {
	t := affectedTopic{name: configs.Name, leaders: map[int32]int32{}, maxAge: -1, maxBytes: -1}
	t.deleted = slices.Contains(p.DeletedTopics, t.name)
	if configs.Error != nil && !t.deleted {
		return t, fmt.Errorf("reading its configs: %s", configs.Error)
	}
	change := p.Topics[t.name]
	defaults, err := read()
	switch {
	case err != nil && (p.Defaults.changes(isCleanupKey) || slices.ContainsFunc(change.Delete, isCleanupKey)):
		return t, fmt.Errorf("reading the defaults of the brokers: %w", err)
	case err != nil || t.deleted:
		defaults = defaultsChange{}
	}
	for number, partition := range topic.Partitions {
		for _, broker := range partition.Replicas {
			if defaults.before != nil && defaults.before[broker] == nil {
				if partition.Leader < 0 {
					return t, fmt.Errorf("partition %d has no leader", number)
				}
				continue // the broker is down
			}
			if t.tighten(defaults.valuesOn(broker, cleanupKeys, configs.Configs, change)) || t.deleted {
				t.leaders[number] = partition.Leader
			}
		}
	}
	return t, nil
}

// valuesOn returns what applies to a topic on one broker. Without defaults, what it inherits stays.
func (d defaultsChange) valuesOn(broker int32, keys []string, configs []Config, change ConfigChange) (before, after map[string]string) {
	before, after = map[string]string{}, map[string]string{}
	for _, name := range keys {
		before[name], after[name] = d.before.value(broker, name), d.after.value(broker, name)
	}
	for _, c := range configs {
		if c.own || d.before == nil {
			before[c.Name] = Deref(c.Value)
			if !slices.Contains(change.Delete, c.Name) {
				after[c.Name] = Deref(c.Value)
			}
		}
	}
	maps.Copy(after, change.Set)
	return before, after
}

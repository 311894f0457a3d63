package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

const (
	minInSync       = "min.insync.replicas"
	durability      = "ottla.durability"
	flushMs         = "flush.ms"
	flushMessages   = "flush.messages"
	uncleanElection = "unclean.leader.election.enable"
	copyDisable     = "remote.log.copy.disable"
)

var durabilityKeys = []string{minInSync, durability, flushMs, flushMessages, uncleanElection, copyDisable}

// LowersDurability tells whether a failure may cost records that would have survived it, if a
// config of a topic changes from one value to another.
func LowersDurability(name, from, to string) bool {
	before, badBefore := strconv.ParseInt(strings.TrimSpace(from), 10, 64)
	after, badAfter := strconv.ParseInt(strings.TrimSpace(to), 10, 64)
	cached := func(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "page-cache") }
	switch unknown := badBefore != nil || badAfter != nil; name {
	case minInSync:
		return unknown || after < before
	case flushMs, flushMessages:
		return unknown || after > before
	case durability:
		return !cached(from) && cached(to)
	case uncleanElection, copyDisable:
		return !IsTrue(from) && IsTrue(to)
	}
	return false
}

func isDurabilityKey(name string) bool { return slices.Contains(durabilityKeys, TopicConfigName(name)) }

func (p Proposal) replicaWarnings() (all Warnings) {
	for _, topic := range slices.Sorted(maps.Keys(p.Replicas)) {
		w := Warning{Code: DurabilityLowered, Topic: topic}
		all = append(all, w.Saying("partitions of %s keep only %s", topic, CountOf(int64(p.Replicas[topic]), "replica")))
	}
	return all
}

func (p Proposal) durabilityWarnings(ctx context.Context, cl *kgo.Client) (all Warnings) {
	unknown := func(topic string, err error) Warning {
		return Warning{Code: DurabilityLowered, Topic: topic}.CannotTell(err, "whether %s will be less durable", cmp.Or(topic, "topics"))
	}
	topics, err := p.candidates(ctx, cl, isDurabilityKey)
	if err != nil {
		return Warnings{unknown("", err)}
	}
	readDefaults := p.defaultsOnce(ctx, cl)
	query := ConfigQuery{All: true, Keys: append([]string{config.RemoteEnable}, durabilityKeys...)}
	for names := range slices.Chunk(topics.Names(), topicsPerRequest) {
		described, err := DescribeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, names, query)
		if err != nil {
			return append(all, unknown("", err))
		}
		for _, t := range described {
			if lowered, err := p.loweredConfigs(topics[t.Name], t, readDefaults); err != nil {
				all = append(all, unknown(t.Name, err))
			} else if len(lowered) > 0 {
				w := Warning{Code: DurabilityLowered, Topic: t.Name}
				all = append(all, w.Saying("with %s, a failure may lose more records of %s", strings.Join(lowered, " and "), t.Name))
			}
		}
	}
	return all
}

// loweredConfigs returns name=value for each config by which a replica of a topic becomes less durable.
func (p Proposal) loweredConfigs(topic kadm.TopicDetail, configs ResourceConfigs, read func() (defaultsChange, error)) (_ []string, err error) {
	if configs.Error != nil {
		return nil, fmt.Errorf("reading its configs: %s", configs.Error)
	}
	change := p.Topics[configs.Name]
	var defaults defaultsChange
	if p.Defaults.changes(isDurabilityKey) || slices.ContainsFunc(change.Delete, isDurabilityKey) {
		if defaults, err = read(); err != nil {
			return nil, fmt.Errorf("reading the defaults of the brokers: %w", err)
		}
	}
	lowered := map[string]bool{}
	for _, partition := range topic.Partitions {
		for _, broker := range partition.Replicas {
			if defaults.before != nil && defaults.before[broker] == nil {
				continue // the broker is down
			}
			before, after := defaults.valuesOn(broker, durabilityKeys, configs.Configs, change)
			for _, name := range durabilityKeys {
				if before[name] != after[name] && LowersDurability(name, before[name], after[name]) && hasEffect(name, after, len(partition.Replicas)) {
					lowered[name+"="+after[name]] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(lowered)), nil
}

// hasEffect tells whether one of durabilityKeys matters for a partition.
func hasEffect(name string, values map[string]string, replicas int) bool {
	switch name {
	case minInSync:
		n, err := strconv.Atoi(strings.TrimSpace(values[name]))
		return err != nil || n < replicas
	case uncleanElection:
		return replicas > 1
	case flushMs, flushMessages:
		return values[durability] != "fsync"
	case copyDisable:
		return IsTrue(values[config.RemoteEnable])
	}
	return true
}

package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client/migration"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// ottlaKey is a config that every broker of Ottla shows. Kafka hides its value even if it is set.
const ottlaKey = "ottla.durability"

// CheckMigration tells the next step to a cluster that runs only the given program.
func CheckMigration(ctx context.Context, cl *kgo.Client, to migration.Program) (migration.Report, error) {
	state, err := readHealth(ctx, cl)
	if err != nil {
		return migration.Report{}, err
	}
	c := &migration.Cluster{Health: state.Check(health.AnyNode), Features: map[string]int16{}}
	nodes, err := readBrokers(ctx, cl, c)
	if err == nil && state.Quorum != nil {
		err = readControllers(ctx, cl, c, nodes)
	}
	if err == nil {
		c.Topics, err = topicOverrides(ctx, cl, state.Topics)
	}
	if err != nil {
		return migration.Report{}, err
	}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		c.Nodes = append(c.Nodes, nodes[id])
	}
	return c.Check(to), nil
}

func readBrokers(ctx context.Context, cl *kgo.Client, c *migration.Cluster) (map[int32]migration.Node, error) {
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	nodes := map[int32]migration.Node{}
	for _, b := range meta.Brokers {
		n := migration.Node{ID: b.NodeID, Broker: true, Address: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))}
		if err := readBroker(ctx, cl.Broker(int(n.ID)), c, &n); err != nil {
			return nil, fmt.Errorf("broker %d: %w", n.ID, err)
		}
		nodes[n.ID] = n
	}
	return nodes, nil
}

func readBroker(ctx context.Context, broker kmsg.Requestor, c *migration.Cluster, n *migration.Node) error {
	versions, err := apiVersions(ctx, broker)
	if err != nil {
		return err
	}
	for _, f := range versions.FinalizedFeatures {
		c.Features[f.Name] = max(c.Features[f.Name], f.MaxVersionLevel)
	}
	for _, f := range versions.SupportedFeatures {
		if f.Name == metadata.FeatureMetadataVersion {
			n.Release = f.MaxVersion
		}
	}
	n.Program, n.Configs = migration.Kafka, map[string]*string{}
	return eachConfig(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{strconv.Itoa(int(n.ID))}, nil, func(_ string, c describedConfig) {
		if c.Name == ottlaKey && c.Value != nil {
			n.Program = migration.Ottla
		}
		if c.Source != kmsg.ConfigSourceDefaultConfig {
			n.Configs[c.Name] = c.Value
		}
	})
}

func readControllers(ctx context.Context, cl *kgo.Client, c *migration.Cluster, nodes map[int32]migration.Node) error {
	quorum, told, err := askController(ctx, cl)
	if err != nil {
		return err
	}
	program := migration.Kafka
	if told != nil {
		program, c.Extensions = migration.Ottla, told.Extensions
		for _, id := range told.KafkaBrokers {
			if _, runs := nodes[id]; !runs {
				nodes[id] = migration.Node{ID: id, Broker: true, Program: migration.Kafka}
			}
		}
	}
	for _, voter := range quorum.Voters {
		n := nodes[voter.ID]
		if n.ID, n.Controller = voter.ID, true; n.Address == "" {
			n.Program = program
		}
		nodes[n.ID] = n
	}
	return nil
}

// askController returns no Migration if the controllers are Apache Kafka.
func askController(ctx context.Context, from kmsg.Requestor) (q *Quorum, told *protocol.Migration, err error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(protocol.MigrationTag, nil)
	if q, err = describeQuorum(ctx, from, req); err != nil {
		return nil, nil, err
	}
	if text, found := protocol.Tag(&q.raw.UnknownTags, protocol.MigrationTag); found {
		err = json.Unmarshal(text, &told)
	}
	return q, told, err
}

func topicOverrides(ctx context.Context, cl *kgo.Client, topics []health.Topic) (map[string]map[string]string, error) {
	overrides := map[string]map[string]string{}
	for _, t := range topics {
		overrides[t.Name] = map[string]string{}
	}
	return overrides, eachConfig(ctx, cl, kmsg.ConfigResourceTypeTopic, slices.Sorted(maps.Keys(overrides)), nil, func(topic string, c describedConfig) {
		if isSetOnTopic(c.Name, c.Source) && c.Value != nil && overrides[topic] != nil {
			overrides[topic][c.Name] = *c.Value
		}
	})
}

// kafkaBrokers returns the brokers that run Apache Kafka in a cluster that also has Ottla.
// A broker that does not answer is left out: health has other findings for it.
func kafkaBrokers(ctx context.Context, cl *kgo.Client, from kmsg.Requestor, brokers []int32) ([]int32, error) {
	switch _, told, err := askController(ctx, from); {
	case err != nil:
		return nil, err
	case told != nil:
		return told.KafkaBrokers, nil
	}
	ctx, cancel := context.WithTimeout(ctx, quorumSilence)
	defer cancel()
	byProgram := map[bool][]int32{}
	for _, id := range brokers {
		name := strconv.Itoa(int(id))
		if configs, err := configValues(ctx, cl.Broker(int(id)), kmsg.ConfigResourceTypeBroker, []string{name}, ottlaKey); err == nil {
			isOttla := configs[name][ottlaKey] != ""
			byProgram[isOttla] = append(byProgram[isOttla], id)
		}
	}
	if len(byProgram[true]) == 0 {
		return nil, nil
	}
	return byProgram[false], nil
}

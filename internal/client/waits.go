package client

import (
	"context"
	"fmt"
	"slices"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/placement"
)

// Needs is what a command needs of a cluster. A Kafka client retries in silence while
// any of it is missing.
type Needs struct {
	Topics     []string
	Partitions []int32 // empty: all
	// Writes is set if the topics are created on demand, AcksAll if they need min.insync.replicas.
	Writes, AcksAll        bool
	Group, TransactionalID string
	// Share is set if Group is a share group.
	Share bool
}

// Missing returns the first thing that the cluster lacks, as the end of "waiting for …", or "".
func (n Needs) Missing(ctx context.Context, cl *kgo.Client) string {
	meta, err := MetadataOf(ctx, cl, List(n.Topics))
	if err != nil || len(meta.Brokers) == 0 {
		return "a broker that answers"
	}
	for _, t := range meta.Topics {
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code && !n.Writes {
			return "the creation of topic " + Deref(t.Topic)
		}
		if what := n.missingReplicas(ctx, cl, t); what != "" {
			return what
		}
	}
	if what := n.missingCoordinator(ctx, cl, meta); what != "" {
		return what
	}
	return n.silentLeader(ctx, cl, meta)
}

func (n Needs) uses(partition int32) bool {
	return len(n.Partitions) == 0 || slices.Contains(n.Partitions, partition)
}

func (n Needs) missingReplicas(ctx context.Context, cl *kgo.Client, t kmsg.MetadataResponseTopic) string {
	name := Deref(t.Topic)
	var least map[string]int
	if n.AcksAll && slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) }) {
		least, _ = minISRs(ctx, cl, []string{name}) // a producer need not have the right
	}
	for _, p := range t.Partitions {
		switch {
		case !n.uses(p.Partition):
		case p.Leader < 0:
			return missingLeader(name, p)
		case len(p.ISR) < min(least[name], len(p.Replicas)):
			return fmt.Sprintf("%s of %s [%d] in sync (min.insync.replicas): broker %s is not in sync", CountOf(least[name], "replica"), name, p.Partition, display.IDs(except(p.Replicas, p.ISR)))
		}
	}
	return ""
}

func missingLeader(topic string, p kmsg.MetadataResponseTopicPartition) string {
	return fmt.Sprintf("a leader of %s [%d], whose replicas are on broker %s", topic, p.Partition, display.IDs(p.Replicas))
}

// silentLeader finds a leader that is advertised at a wrong address, or that died while
// the quorum had no majority to replace it.
func (n Needs) silentLeader(ctx context.Context, cl *kgo.Client, meta *kmsg.MetadataResponse) string {
	leads := map[int32]bool{}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			leads[p.Leader] = leads[p.Leader] || n.uses(p.Partition)
		}
	}
	for _, b := range meta.Brokers {
		if !leads[b.NodeID] {
			continue
		}
		if _, err := MetadataOf(ctx, cl.Broker(int(b.NodeID)), []string{}); err != nil {
			return fmt.Sprintf("an answer of broker %d at %s:%d", b.NodeID, b.Host, b.Port)
		}
	}
	return ""
}

func (n Needs) missingCoordinator(ctx context.Context, cl *kgo.Client, meta *kmsg.MetadataResponse) string {
	var shareKey string
	if n.Share && len(meta.Topics) > 0 {
		shareKey = n.Group + ":" + FormatID(meta.Topics[0].TopicID) + ":0"
	}
	for kind, c := range []struct{ key, of, topic, prefix string }{ // by coordinator type
		{n.Group, "group " + n.Group, config.OffsetsTopic, "offsets.topic"},
		{n.TransactionalID, "transactional id " + n.TransactionalID, config.TransactionsTopic, "transaction.state.log"},
		{shareKey, "share group " + n.Group, config.ShareTopic, "share.coordinator.state.topic"},
	} {
		if c.key == "" {
			continue
		}
		state, err := MetadataOf(ctx, cl, []string{c.topic})
		if err != nil || len(state.Topics) == 0 {
			continue
		}
		t, what := state.Topics[0], "the coordinator of "+c.of
		unavailable := noCoordinator(ctx, cl.Broker(int(meta.Brokers[0].NodeID)), int8(kind), c.key)
		if unavailable && t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			return fmt.Sprintf("%s: %s does not exist yet, and needs as many brokers as %s.replication.factor asks for (running: %d)", what, c.topic, c.prefix, len(meta.Brokers))
		}
		own := Needs{AcksAll: true, Partitions: []int32{coordinatorPartition(c.key, len(t.Partitions))}}
		if lacks := own.missingReplicas(ctx, cl, t); lacks != "" {
			return what + ", which needs " + lacks
		}
		if unavailable {
			return what
		}
	}
	return ""
}

// coordinatorPartition is Kafka's choice: Java's hash of the key.
func coordinatorPartition(key string, partitions int) int32 {
	var hash int32
	for _, unit := range utf16.Encode([]rune(key)) {
		hash = 31*hash + int32(unit)
	}
	return max(hash, -hash, 0) % int32(max(partitions, 1))
}

func noCoordinator(ctx context.Context, broker *kgo.Broker, kind int8, key string) bool {
	resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: key, CoordinatorKeys: []string{key}}).RequestWith(ctx, broker)
	code := kerr.CoordinatorNotAvailable.Code
	return err == nil && (resp.ErrorCode == code || len(resp.Coordinators) > 0 && resp.Coordinators[0].ErrorCode == code)
}

func topicsOf(moves []placement.Move) (topics []string) {
	for _, m := range moves {
		topics = append(topics, m.Topic)
	}
	return List(slices.Compact(topics))
}

// BlockedMoves returns, for each of the sorted moves that cannot advance, what it waits for.
func BlockedMoves(ctx context.Context, cl *kgo.Client, moves []placement.Move) (awaited []string, err error) {
	meta, err := MetadataOf(ctx, cl, topicsOf(moves))
	if err != nil {
		return nil, err
	}
	brokers := BrokerIDs(meta)
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			at := placement.Partition{Topic: Deref(t.Topic), Index: p.Partition}
			i, moving := slices.BinarySearchFunc(moves, at, func(m placement.Move, at placement.Partition) int { return ComparePlaced(m.Partition, at) })
			if !moving {
				continue
			}
			behind := except(moves[i].Replicas, p.ISR)
			copying := except(except(behind, p.OfflineReplicas), except(behind, brokers))
			if p.Leader < 0 {
				awaited = append(awaited, missingLeader(at.Topic, p))
			} else if len(behind) > 0 && len(copying) == 0 {
				awaited = append(awaited, fmt.Sprintf("broker %s, whose replica of %s [%d] is offline", display.IDs(behind), at.Topic, at.Index))
			}
		}
	}
	return awaited, nil
}

// OnlyGrowth tells whether all the sorted moves add replicas to topics that the
// controller grows by itself.
func OnlyGrowth(ctx context.Context, cl *kgo.Client, moves []placement.Move) bool {
	configs, err := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, topicsOf(moves), config.TargetReplicas)
	return err == nil && !slices.ContainsFunc(moves, func(m placement.Move) bool { return configs[m.Topic][config.TargetReplicas] == "" })
}

package broker

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/share"
	"ottla/internal/txn"
)

// withFirstBroker runs controller 9 and broker 1. Only brokers get the settings.
func withFirstBroker(t *testing.T, test func(*testing.T, *cluster), set ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "controller.quorum.voters=9@n9:9093", "controller.listener.names=CONTROLLER",
			"transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=2")
		c.own[9] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
		for id := range int32(3) {
			c.own[id+1] = append([]string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}, set...)
		}
		c.start(9, 1)
		test(t, c)
	})
}

// wantSize checks a topic after six seconds of the bubble's time. Until then it must
// always take writes.
func (c *cluster) wantSize(topic string, replicas, minISR int) {
	c.Helper()
	const rounds = 600
	for round := range rounds {
		img := c.image()
		configs, _ := c.nodes[1].topicConfig(img.Configs(metadata.ResourceTopic, topic))
		for p := range img.TopicByName(topic).Partitions() {
			least := min(int(configs.MinInsyncReplicas), len(p.Replicas))
			if len(p.ISR) < least || round == rounds-1 && (len(p.Replicas) != replicas || len(p.ISR) != replicas || least != minISR) {
				c.Fatalf("%s: replicas %v, ISR %v of at least %d; want %d and %d", topic, p.Replicas, p.ISR, least, replicas, minISR)
			}
		}
		<-time.After(10 * time.Millisecond)
	}
}

func TestInternalTopicsGrow(t *testing.T) {
	t.Parallel()
	for _, clusterMinISR := range []string{"1", "2"} {
		withFirstBroker(t, func(t *testing.T, c *cluster) {
			(&replicaSet{cluster: c}).configure(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", clusterMinISR)
			topics := []string{group.Topic, txn.Topic, share.Topic, "_schemas"}
			for _, name := range topics[:3] {
				c.nodes[1].handler.CreateInternalTopic(t.Context(), name)
			}
			c.world(1).must(c.nodes[1].CreateSchemasTopic(t.Context(), kmsg.CreateTopicsRequestTopic{Topic: "_schemas", NumPartitions: 1}))
			for brokers := 2; brokers <= 3; brokers++ {
				c.start(int32(brokers))
				for _, name := range topics {
					c.wantSize(name, brokers, brokers-1)
				}
			}
			if left := c.image().Configs(metadata.ResourceTopic, group.Topic); left[config.TargetReplicas]+left[config.TargetMinISR] != "" {
				t.Errorf("targets stay: %v", left)
			}
		})
	}
}

func TestInternalTopicsKeepAnExplicitFactor(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		create := c.nodes[1].handler.CreateInternalTopic
		create(t.Context(), group.Topic)
		create(t.Context(), txn.Topic)
		if c.image().TopicByName(group.Topic) != nil || !strings.Contains(c.world(1).log.String(), "lower offsets.topic.replication.factor") {
			t.Fatal("the topic exists, or the log does not say why not")
		}
		c.start(2, 3)
		create(t.Context(), group.Topic)
		c.wantSize(group.Topic, 3, 1)
		c.wantSize(txn.Topic, 1, 1)
	}, "offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=1")
}

func TestInternalTopicsUseCordonedBrokersAsALastResort(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		c.start(2, 3)
		cordon := func(id string) {
			(&replicaSet{cluster: c}).configure(kmsg.ConfigResourceTypeBroker, id, "cordoned.log.dirs", "*")
			elapse(5 * time.Second)
		}
		create := func(topic string, replicas int) []int32 {
			c.nodes[1].handler.CreateInternalTopic(t.Context(), topic)
			if c.image().TopicByName(topic) == nil {
				t.Fatalf("%s is not created", topic)
			}
			c.wantSize(topic, replicas, 1)
			return slices.Sorted(slices.Values(c.image().TopicByName(topic).Partition(0).Replicas))
		}
		cordon("1")
		create(group.Topic, 3)
		if got := create(txn.Topic, 2); !slices.Equal(got, []int32{2, 3}) {
			t.Errorf("with enough other brokers the replicas are %v", got)
		}
		cordon("2")
		cordon("3")
		create(share.Topic, 1)
	}, "offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1")
}

func TestInternalTopicsYieldToTheOperator(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		r := &replicaSet{cluster: c}
		c.nodes[1].handler.CreateInternalTopic(t.Context(), txn.Topic)
		c.world(1).must(c.nodes[1].CreateSchemasTopic(t.Context(), kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1}))
		c.start(2)
		c.wantSize("t", 2, 1)
		r.reassign(1)
		r.configure(kmsg.ConfigResourceTypeTopic, txn.Topic, "min.insync.replicas", "1")
		c.start(3)
		c.wantSize("t", 1, 1)
		c.wantSize(txn.Topic, 3, 1)
	})
}

func TestCatalogGrowsWhateverTheFactor(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(*testing.T, *cluster){
		"new": func(t *testing.T, c *cluster) { c.nodes[1].handler.CreateInternalTopic(t.Context(), config.TierTopic) },
		"without targets": func(t *testing.T, c *cluster) {
			topic := kmsg.CreateTopicsRequestTopic{Topic: config.TierTopic, NumPartitions: 1}
			topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
			c.world(1).must(c.nodes[1].handler.CreateReplicated(t.Context(), topic, c.nodes[1].static.Offsets))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFirstBroker(t, func(t *testing.T, c *cluster) {
				create(t, c)
				c.wantSize(config.TierTopic, 1, 1)
				c.start(2, 3)
				c.wantSize(config.TierTopic, 3, 2)
				for _, replicas := range [][]int32{{1, 2}, {1}} {
					req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
					req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
						Topic: config.TierTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
					}}
					ask[*kmsg.AlterPartitionAssignmentsResponse](c.connect(1), 0, req)
					c.wantSize(config.TierTopic, len(replicas), len(replicas))
				}
			}, "offsets.topic.replication.factor=1")
		})
	}
}

package broker

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// withoutReplicationSettings runs controller 9 and some brokers. No file has default.replication.factor, unless set does.
func withoutReplicationSettings(t *testing.T, brokers int32, test func(*cluster), set ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "controller.quorum.voters=9@n9:9093", "controller.listener.names=CONTROLLER")
		c.set = append(slices.DeleteFunc(c.set, func(s string) bool { return s == "default.replication.factor=3" }), set...)
		c.own[9] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
		c.start(9)
		for id := int32(1); id <= 4; id++ {
			if c.own[id] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}; id <= brokers {
				c.start(id)
			}
		}
		test(c)
	})
}

func (c *cluster) createWith(name string, factor int16, configs ...kmsg.CreateTopicsRequestTopicConfig) {
	c.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 2, ReplicationFactor: factor, Configs: configs}
	resp := c.nodes[1].handler.CreateTopics(c.Context(), &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	if resp.Topics[0].ErrorCode != 0 {
		c.Fatalf("%s: %+v", name, resp.Topics[0])
	}
}

func TestNewTopicIsReplicatedUnlessSomebodyDecides(t *testing.T) {
	t.Parallel()
	withoutReplicationSettings(t, 4, func(c *cluster) {
		c.createWith("plain", -1)
		c.createWith("pair", 2)
		c.createWith("wide", 4)
		c.createWith("lenient", -1, kmsg.CreateTopicsRequestTopicConfig{Name: "min.insync.replicas", Value: new("1")})
		c.wantSize("plain", 3, 2)
		c.wantSize("pair", 2, 1)
		c.wantSize("wide", 4, 2)
		c.wantSize("lenient", 3, 1)
	})
	withoutReplicationSettings(t, 3, func(c *cluster) {
		c.createWith("plain", -1)
		c.createWith("wide", 3)
		c.wantSize("plain", 1, 1)
		c.wantSize("wide", 3, 1)
	}, "default.replication.factor=1", "min.insync.replicas=1")
}

func TestTopicGrowsOntoBrokersThatStartLater(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{nil, {"min.insync.replicas=2"}} {
		withoutReplicationSettings(t, 1, func(c *cluster) {
			c.createWith("early", -1)
			c.createWith("single", 1)
			for brokers := 2; brokers <= 3; brokers++ {
				c.start(int32(brokers))
				c.wantSize("early", brokers, brokers-1)
			}
			c.wantSize("single", 1, 1)
		}, set...)
	}
}

func TestTopicGetsAReplicaOnAStoppedBroker(t *testing.T) {
	t.Parallel()
	withoutReplicationSettings(t, 3, func(c *cluster) {
		c.stop(3)
		c.createWith("t", -1)
		c.start(3)
		c.wantSize("t", 3, 2)
	})
}

func TestToolThatReplacesAllConfigsKeepsTheDefaultMinISR(t *testing.T) {
	t.Parallel()
	withoutReplicationSettings(t, 3, func(c *cluster) {
		c.createWith("t", -1)
		replaceAll := func() string {
			req := &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}}
			if resp := c.nodes[9].controller.AlterConfigs(c.Context(), req); resp.Resources[0].ErrorCode != 0 {
				c.Fatalf("%+v", resp.Resources[0])
			}
			value, _ := c.nodes[9].controller.Image().Config(metadata.ResourceTopic, "t", "min.insync.replicas")
			return value
		}
		if got := replaceAll(); got != "2" {
			c.Errorf("the default has become %q", got)
		}
		(&replicaSet{cluster: c}).configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "2")
		if got := replaceAll(); got != "" {
			c.Errorf("the owner's config stays at %q", got)
		}
	})
}

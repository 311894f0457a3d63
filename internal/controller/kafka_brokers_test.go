package controller

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/quota"
)

// startKafka registers and unfences a broker as Apache Kafka does.
func startKafka(t *testing.T, c *Controller, id int32) {
	t.Helper()
	req := registration(id, 1)
	req.Features = req.Features[:len(metadata.SupportedFeatures())]
	epoch := c.RegisterBroker(t.Context(), req).BrokerEpoch
	if beat := c.BrokerHeartbeat(t.Context(), &kmsg.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: epoch, CurrentMetadataOffset: epoch}); beat.IsFenced || beat.ErrorCode != 0 {
		t.Fatalf("heartbeat: %+v", beat)
	}
}

func TestSessionOfAKafkaBroker(t *testing.T) {
	for set, want := range map[string]time.Duration{"node.id=1": 9 * time.Second, "broker.session.timeout.ms=5000": 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c, q := newController(t)
			c.o.Config, _ = config.Load(config.Sources{Set: []string{set}})
			q.lead()
			c.background.Wait()
			startKafka(t, c, 2)
			start(t, c, 3)
			for range 30 { // a minute of Kafka's default heartbeats, each a little late
				pass(2010 * time.Millisecond)
				if c.Image().Broker(2).Fenced {
					t.Fatal("fenced between two heartbeats")
				}
				if c.o.Elapsed() > c.o.Config.Metadata.BrokerSessionTimeout && !c.Image().Broker(3).Fenced {
					t.Fatal("Ottla's broker has the longer session too")
				}
				c.BrokerHeartbeat(t.Context(), &kmsg.BrokerHeartbeatRequest{BrokerID: 2, BrokerEpoch: c.Image().Broker(2).Epoch, CurrentMetadataOffset: c.Image().Offset})
			}
			pass(want - time.Millisecond)
			early := c.Image().Broker(2).Fenced
			pass(2 * time.Millisecond)
			if early || !c.Image().Broker(2).Fenced {
				t.Errorf("%s: the session does not last %v", set, want)
			}
		})
	}
}

// Broker 1 is Kafka's former incarnation on the controller's own node.
func TestKilledKafkaBrokerIsNotEligible(t *testing.T) {
	c, q := newController(t, "default.replication.factor=3")
	q.lead()
	c.background.Wait()
	startKafka(t, c, 1)
	startKafka(t, c, 2)
	start(t, c, 3)
	create(t, c, "t", 1, minISRKey, "3")
	for _, id := range []int32{3, 2, 1} {
		fenceSilent(c, id)
		c.BrokerDisconnected(id, c.Image().Broker(id).Epoch)
	}
	for id := range int32(3) {
		if resp := c.RegisterBroker(t.Context(), registration(id+1, 2)); resp.ErrorCode != 0 {
			t.Fatalf("registration: %+v", resp)
		}
	}
	if p := c.Image().TopicByName("t").Partition(0); !slices.Equal(p.ELR, []int32{3}) {
		t.Errorf("eligible are %v, want only the durable broker 3", p.ELR)
	}
}

func TestExtensionsBesideAKafkaBroker(t *testing.T) {
	const validation, deadLetters = "confluent.value.schema.validation", "errors.deadletterqueue.topic.name"
	c, _ := oneNode(t)
	create(t, c, "t", 1, quota.StorageKey, "1000")
	startKafka(t, c, 2)
	fenceSilent(c, 2)
	alter := func(kind kmsg.ConfigResourceType, op kmsg.IncrementalAlterConfigOp, name, value string) *string {
		return c.IncrementalAlterConfigs(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}},
		}}}).Resources[0].ErrorMessage
	}
	turnOn := func() []*string {
		topic := createRequest("new")
		topic.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: validation, Value: new("true")}}
		return []*string{
			c.CreateTopics(t.Context(), topic).Topics[0].ErrorMessage,
			alter(kmsg.ConfigResourceTypeTopic, kmsg.IncrementalAlterConfigOpSet, validation, "true"),
			alter(kmsg.ConfigResourceTypeGroupConfig, kmsg.IncrementalAlterConfigOpSet, deadLetters, "dlq.t"),
			c.AlterClientQuotas(t.Context(), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: quota.StorageKey, Value: 5}},
			}}}).Entries[0].ErrorMessage,
		}
	}
	for i, message := range turnOn() {
		if !strings.Contains(deref(message), "Broker 2 runs Apache Kafka") {
			t.Errorf("change %d: %s", i, deref(message))
		}
	}
	alter(kmsg.ConfigResourceTypeTopic, kmsg.IncrementalAlterConfigOpDelete, quota.StorageKey, "")
	if names := Extensions(c.Image()); len(names) > 0 {
		t.Errorf("in use: %v", names)
	}
	c.UnregisterBroker(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 2})
	turnOn()
	if names := Extensions(c.Image()); !slices.Equal(names, []string{validation, config.DeadLetterCopy, deadLetters, quota.StorageKey}) {
		t.Errorf("in use without Kafka: %v", names)
	}
}

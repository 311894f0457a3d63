package broker

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// setQuota sets the default quota of an entity type.
func (c *client) setQuota(entity, key string, value float64) {
	c.Helper()
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
	}}}
	wantCode(c, key, ask[*kmsg.AlterClientQuotasResponse](c, 1, req).Entries[0].ErrorCode, protocol.None)
}

func (c *client) fetchOnce(topic string) (bytes int, throttle int32) {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp := ask[*kmsg.FetchResponse](c, 12, req)
	return len(resp.Topics[0].Partitions[0].RecordBatches), resp.ThrottleMillis
}

// TestQuotaHoldsTheRate: a client that ignores throttle times gets its quota, within
// 5 % over 30 s of virtual time from its first request.
func TestQuotaHoldsTheRate(t *testing.T) {
	t.Parallel()
	records := batch(nil, strings.Repeat("x", 5000))
	for key, test := range map[string]struct {
		quota, want float64
		request     func(*client) (used int, throttle int32)
	}{
		"producer_byte_rate": {20_000, 20_000, func(c *client) (int, int32) {
			return len(records), ask[*kmsg.ProduceResponse](c, 9, produceOf("t", 0, -1, records)).ThrottleMillis
		}},
		"consumer_byte_rate": {20_000, 20_000, func(c *client) (int, int32) { return c.fetchOnce("t") }},
		"request_percentage": {0.02, 10, func(c *client) (int, int32) { // 20 µs each
			return 1, ask[*kmsg.MetadataResponse](c, 12, kmsg.NewPtrMetadataRequest()).ThrottleMillis
		}},
	} {
		bubble(t, func(t *testing.T, w *world) {
			n := w.start()
			defer w.close(n)
			c := w.connect(n)
			c.mustCreate("t", 1)
			c.mustProduce("t", 0, strings.Repeat("x", 5000))
			c.setQuota("user", key, test.quota)
			began, total, told := time.Now(), 0.0, int32(0)
			for time.Since(began) < 30*time.Second && total < 60*test.want {
				used, throttle := test.request(c)
				total, told = total+float64(used), told+throttle
			}
			rate := total / time.Since(began).Seconds()
			t.Logf("%s: %.1f %% of the quota", key, 100*rate/test.want)
			if math.Abs(rate/test.want-1) > 0.05 || told < 25_000 {
				t.Errorf("%s: %.0f per second, want %.0f; told to wait %d ms", key, rate, test.want, told)
			}
		})
	}
}

// TestLongThrottle: the response leaves at once. The muted connection is not idle, a
// new one gets no records, and a shutdown does not wait. The quota survives a restart.
func TestLongThrottle(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		c := w.connect(n)
		c.mustCreate("t", 1)
		c.mustProduce("t", 0, strings.Repeat("x", 3000))
		c.setQuota("client-id", "consumer_byte_rate", 100)
		w.close(n)
		n = w.start("connections.max.idle.ms=5000")
		c = w.connect(n)
		began := time.Now()
		if bytes, throttle := c.fetchOnce("t"); bytes == 0 || throttle < 20_000 || time.Since(began) > time.Second {
			t.Errorf("%d bytes and %d ms after %v", bytes, throttle, time.Since(began))
		}
		if bytes, throttle := w.connect(n).fetchOnce("t"); bytes != 0 || throttle < 20_000 {
			t.Errorf("a new connection gets %d bytes and %d ms", bytes, throttle)
		}
		if bytes, _ := c.fetchOnce("t"); bytes == 0 || time.Since(began) < 20*time.Second {
			t.Errorf("%d bytes after %v", bytes, time.Since(began))
		}
		began = time.Now()
		w.close(n)
		if time.Since(began) > 10*time.Second {
			t.Errorf("the shutdown took %v", time.Since(began))
		}
	})
}

// checkMutationQuota runs against the active controller, or a broker that forwards.
func checkMutationQuota(t *testing.T, c *client) {
	create := func(version int16, name string, want protocol.Code, seconds float64) {
		t.Helper()
		resp := ask[*kmsg.CreateTopicsResponse](c, version, &kmsg.CreateTopicsRequest{
			TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 8, ReplicationFactor: 1}},
		})
		wantCode(t, name, resp.Topics[0].ErrorCode, want)
		if math.Abs(float64(resp.ThrottleMillis)/1000-seconds) > 2 {
			t.Errorf("%s is throttled for %d ms, want %v s", name, resp.ThrottleMillis, seconds)
		}
	}
	c.setQuota("user", "controller_mutation_rate", 1)
	<-time.After(time.Second) // virtual: the controller's node publishes the quota
	create(7, "a", protocol.None, 0)
	create(7, "a", protocol.TopicAlreadyExists, 0)
	create(7, "b", protocol.None, 0)
	create(7, "c", protocol.ThrottlingQuotaExceeded, 5)
	create(5, "c", protocol.None, 8) // the connection was muted until the debt was paid
	deleted := ask[*kmsg.DeleteTopicsResponse](c, 5, &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"a", "b"}})
	wantCode(t, "one of two deletions", deleted.Topics[0].ErrorCode+deleted.Topics[1].ErrorCode, protocol.ThrottlingQuotaExceeded)
}

func TestMutationQuota(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		checkMutationQuota(t, w.connect(n))
	})
}

func TestConnectionRates(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("max.connection.creation.rate=2")
		defer w.close(n)
		connect := func(times int) (served int) {
			for range times {
				if _, err := w.connect(n).try(kmsg.NewPtrApiVersionsRequest()); err == nil {
					served++
				}
			}
			return served
		}
		began := time.Now()
		if served := connect(30); served != 30 || time.Since(began) < 5*time.Second {
			t.Errorf("the broker's rate: %d connections in %v", served, time.Since(began))
		}
		w.connect(n).setQuota("ip", "connection_creation_rate", 1)
		<-time.After(time.Minute)
		if served := connect(11); served != 10 || connect(1) != 1 {
			t.Errorf("the address's rate: %d of 11 connections", served)
		}
	})
}

func TestStorageQuota(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		c := w.connect(n)
		c.mustCreate("t", 2, "ottla.quota.storage.bytes", "1000")
		c.mustProduce("t", 0, strings.Repeat("x", 1000))
		for range 2 { // counted, then measured
			_, code := c.produce("t", 1, "more")
			wantCode(t, "a full topic", int16(code), protocol.PolicyViolation)
			<-time.After(2 * time.Second)
		}
		if values, _ := c.fetch("t", 0); len(values) != 1 {
			t.Errorf("read %d records", len(values))
		}
		c.delete("t")
		c.mustCreate("t", 1)
		c.mustProduce("t", 0, strings.Repeat("x", 1000))
		c.mustProduce("t", 0, "the quota went with its topic")
	})
}

// No config lets a topic pass its quota by much, not even until the next measurement.
func TestStorageQuotaCountsWhatIsOnDisk(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		c := w.connect(n)
		compressed := record.BuilderOptions{Compression: record.Gzip, Codecs: record.NewCodecs()}
		for key, value := range map[string]string{"segment.index.bytes": "4", "compression.type": "uncompressed"} {
			c.mustCreate(key, 1, "ottla.quota.storage.bytes", "160000", key, value)
			taken := 0
			for ; taken < 100; taken++ {
				req := produceOf(key, 0, 1, delayedBatch(compressed, nil, strings.Repeat("x", 16_000)))
				if ask[*kmsg.ProduceResponse](c, 9, req).Topics[0].Partitions[0].ErrorCode != 0 {
					break
				}
			}
			if taken < 10 || taken > 14 {
				t.Errorf("with %s=%s the topic takes %d batches", key, value, taken)
			}
			<-time.After(2 * time.Second)
			_, code := c.produce(key, 0, "v")
			wantCode(t, key+", measured", int16(code), protocol.PolicyViolation)
		}
	})
}

// A broker that is not the controller tells it for whom it creates a topic.
func TestQuotaOfPartitionsOnEachBroker(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.connect(1).setQuota("user", "ottla.quota.partitions", 1)
		for id := int32(1); id <= 3; id++ {
			user := c.connect(id)
			ask[*kmsg.MetadataResponse](user, 12, &kmsg.MetadataRequest{
				AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("a")}, {Topic: new("b")}},
			})
			if img := c.nodes[id].controller.Image(); img.TopicByName("a") == nil || img.TopicByName("b") != nil {
				t.Errorf("broker %d has not created exactly the first topic", id)
			}
			wantCode(t, "a topic", int16(user.create("c", 1)), protocol.PolicyViolation)
			grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 2}}}
			wantCode(t, "a partition", ask[*kmsg.CreatePartitionsResponse](user, 3, grow).Topics[0].ErrorCode, protocol.PolicyViolation)
		}
		c.connect(1).findCoordinator("internal topics are free")
	})
}

func TestForwardedMutationQuota(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) { checkMutationQuota(t, c.connect(c.others(c.active())[0])) })
}

// TestBrokersHaveNoQuota: a default quota slows neither replication nor the other
// requests between brokers.
func TestBrokersHaveNoQuota(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).setQuota("user", "consumer_byte_rate", 1)
		c.connect(1).setQuota("user", "producer_byte_rate", 1)
		req, began := produceOf("t", 0, -1, batch(nil, "x")), time.Now()
		req.Topics[0].TopicID, req.TimeoutMillis = c.image().TopicByName("t").ID, 30_000
		for range 3 {
			resp, err := c.nodes[2].brokers.Request(t.Context(), 1, req)
			if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 || time.Since(began) > 20*time.Second {
				t.Fatalf("after %v: %+v, %v", time.Since(began), resp, err)
			}
		}
	})
}

// A user's storage quota is the sum over the topics that the user may write to.
func TestStorageQuotaOfAUser(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		right, value := forAlice(acl.Topic, acl.Write), strings.Repeat("x", 600)
		right.ResourceName, right.ResourcePatternType = "a", kmsg.ACLResourcePatternTypePrefixed
		g.admin.createACLs(right)
		for _, name := range []string{"a1", "a2", "a3", "foreign"} {
			g.admin.mustCreate(name, 1)
		}
		g.admin.mustProduce("foreign", 0, value, value)
		g.admin.mustProduce("a1", 0, value)
		g.admin.setQuota("user", "ottla.quota.storage.bytes", 1000)
		synctest.Wait()
		alice := g.as("User:alice", "PLAINTEXT")
		alice.mustProduce("a2", 0, value)
		_, code := alice.produce("a3", 0, "v")
		wantCode(t, "an empty topic of a full user", int16(code), protocol.PolicyViolation)
		g.admin.delete("a1")
		<-time.After(2 * time.Second)
		alice.mustProduce("a3", 0, "v")
	})
}

// Limits of connections change at run time, for one listener or for all.
func TestAlteredConnectionLimits(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		admin := s.login(1, "admin")
		alter := func(key, value string) {
			resp := ask[*kmsg.IncrementalAlterConfigsResponse](admin, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
			}}})
			wantCode(t, key, resp.Resources[0].ErrorCode, protocol.None)
			<-time.After(time.Second)
		}
		plain := func() string { return s.who("n1:9092", "security.protocol=PLAINTEXT") }
		alice := func() string { return s.who("n1:9095", byPassword("PLAIN", "alice", "hush-alice")...) }
		slow := func(connect func() string) bool {
			began := time.Now()
			for range 15 {
				connect()
			}
			return time.Since(began) > 4*time.Second
		}
		alter("listener.name.plaintext.max.connection.creation.rate", "1")
		s.expect("the listener with a rate, and another", fmt.Sprint(slow(plain), slow(alice)), "true false")

		alter("listener.name.plaintext.max.connections", "0") // alice logs in as nodes do, and would not wait
		waiting := make(chan string, 1)
		go func() { waiting <- plain() }()
		<-time.After(5 * time.Second)
		s.expect("beside a full listener", fmt.Sprint(alice(), len(waiting)), "alice0")
		alter("listener.name.plaintext.max.connections", "2")
		s.expect("after a raise", <-waiting, "ANONYMOUS")

		alter("max.connections.per.ip", "1")
		s.expect("a second connection of the address", plain(), "")
	})
}

// Releases before 0.6.0 take an answer without records and without a throttle time for the end of the log.
func TestAFetchSaysThatItWasThrottledAfterTheDebtIsPaid(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		c := w.connect(n)
		c.mustCreate("t", 1)
		c.mustProduce("t", 0, strings.Repeat("x", 3000))
		c.setQuota("client-id", "consumer_byte_rate", 200)
		_, debt := c.fetchOnce("t")
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes, req.MaxWaitMillis = 1, debt+100
		protocol.AddToFetch(req, protocol.FetchFrom{Topic: "t", LeaderEpoch: -1, MaxBytes: 1 << 20})
		if a := protocol.JudgeFetch(req, ask[*kmsg.FetchResponse](w.connect(n), 12, req))[0]; !a.Throttled() {
			t.Errorf("after a debt of %d ms: %+v", debt, a)
		}
	})
}

package rest_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/rest"
	"ottla/ottlatest"
)

func startQueues(t *testing.T, nodes int, set map[string]string) user {
	all := map[string]string{"share.coordinator.state.topic.num.partitions": "1", "group.share.min.record.lock.duration.ms": "1000", "group.share.record.lock.duration.ms": "60000"}
	maps.Copy(all, set)
	return start(t, all, ottlatest.Nodes(nodes))
}

// at returns the user of another node.
func (u user) at(node int) user {
	u.base = "http://" + u.node.HTTPAddrs()[node-1]
	return u
}

// configureGroup returns when all nodes have the config.
func (u user) configureGroup(group, name, value string) {
	u.Helper()
	cl, _ := u.kafka()
	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	resp, err := alter.RequestWith(u.Context(), cl)
	u.check(nil, err)
	u.check(nil, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	u.awaitMetadata()
}

// awaitMetadata returns when all nodes know what has been changed so far.
func (u user) awaitMetadata() {
	u.Helper()
	marker := fmt.Sprint("marker-", time.Now().UnixNano())
	_, admin := u.kafka()
	u.check(admin.CreateTopic(u.Context(), 1, 1, nil, marker))
	for _, addr := range u.node.Addrs() {
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
		u.check(nil, err)
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &marker}}}
		for tick := time.Tick(5 * time.Millisecond); ; <-tick {
			resp, err := req.RequestWith(u.Context(), cl.SeedBrokers()[0])
			u.check(nil, err)
			if resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
				break
			}
		}
		cl.Close()
	}
}

type delivered struct {
	Partition, Offset, Deliveries int
	Receipt                       string
}

type received struct{ Records, Unreadable []delivered }

// receive sends "GROUP/topics/TOPIC/receive?…". It repeats that while a new cluster is not ready.
func (u user) receive(path string) received {
	u.Helper()
	for end := time.Now().Add(patience); ; {
		text, err := u.try("POST /queues/"+path, 200)
		if err == nil {
			return parse[received](u, text)
		} else if !strings.Contains(err.Error(), "got  50") || time.Now().After(end) {
			u.Fatal(err)
		}
	}
}

// take receives one record from the queue g of a topic, and checks its offset and delivery count.
func (u user) take(topic string, offset, deliveries int) string {
	u.Helper()
	got := u.receive("g/topics/" + topic + "/receive?timeout=50000").Records
	if len(got) != 1 || got[0].Offset != offset || got[0].Deliveries != deliveries {
		u.Fatalf("got %+v, want offset %d in delivery %d", got, offset, deliveries)
	}
	return got[0].Receipt
}

func ack(action string, receipts ...string) string {
	return fmt.Sprintf(`POST /queues/g/acknowledge {"action":%q,"receipts":["%s"]}`, action, strings.Join(receipts, `","`))
}

// changed flips a bit of a receipt. Its secret begins at byte 0, its topic at 16, and its offset ends at 43.
func changed(receipt string, at int) string {
	data, _ := base64.RawURLEncoding.DecodeString(receipt)
	data[at] ^= 1
	return base64.RawURLEncoding.EncodeToString(data)
}

const nothing = `{"records":[],"unreadable":[]`

func TestQueueOnThreeNodes(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 3, nil)
	u.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2,3,1]}]}`, 201)
	u.awaitMetadata()
	u.fill("t", 4, 1)

	// A new group has the records that were written before it. Each has one holder.
	first, second := u.take("t", 0, 1), u.at(3).take("t", 1, 1)
	u.expect(ack("accept", changed(first, 0)), 409, "40911")
	u.expect(ack("accept", changed(first, 43)), 409, "40911") // the offset of second
	u.expect(ack("accept", changed(first, 16)), 404)
	u.expect(strings.Replace(ack("accept", first), "/g/", "/other/", 1), 409)
	u.at(2).expect(ack("renew", first, second), 200, `"error_code":200`, `"error_code":200`)
	u.at(3).expect(ack("release", first), 200)
	again := u.at(2).take("t", 0, 2)
	u.expect(ack("accept", first, second, second), 200, "40911", `"error_code":200`, `"error_code":200`)
	u.expect(ack("reject", again), 200)
	u.expect(ack("accept", first), 409)

	// A backoff outlasts all requests and connections.
	u.configureGroup("g", "ottla.share.retry.backoff.ms", "900000")
	u.at(3).expect(ack("release", u.take("t", 2, 1)), 200)
	held := u.at(2).take("t", 3, 1)
	u.at(3).expect("POST /queues/g/topics/t/receive", 200, nothing, `"lock_ms":60000`)

	// The next leader knows what was finished, and neither locks nor backoffs.
	u.node.Kill(2)
	u.take("t", 2, 2)
	last := u.at(3).take("t", 3, 1)
	u.await(ack("accept", held), 409)
	u.await(ack("accept", last), 200)
}

func TestQueueKeepsKeysInOrder(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 1, nil)
	u.expect(`POST ~/topics {"topic_name":"t"}`, 201)
	u.configureGroup("g", "ottla.share.order", "key")
	cl, _ := u.kafka()
	var records []*kgo.Record
	for _, key := range []string{"a", "a", "b"} {
		records = append(records, &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte("v")})
	}
	u.check(nil, cl.ProduceSync(u.Context(), records...).FirstErr())
	first := u.take("t", 0, 1)
	u.expect(ack("accept", u.take("t", 2, 1)), 200)
	u.expect("POST /queues/g/topics/t/receive", 200, nothing)
	u.expect(ack("release", first), 200)
	u.expect(ack("accept", u.take("t", 0, 2)), 200)
	u.take("t", 1, 1)
}

// One leader has many records, and the others have one. Then many workers share the rest.
func TestQueueWithSeveralLeaders(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 3, nil)
	u.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[1]},{"partition_id":1,"broker_ids":[1]},`+
		`{"partition_id":2,"broker_ids":[2]},{"partition_id":3,"broker_ids":[3]}]}`, 201)
	u.awaitMetadata()
	u.fill("t", 4, 4)
	u.fill("t", 296, 1)
	var mu sync.Mutex
	seen, partitions := map[[2]int]bool{}, map[int]bool{}
	note := func(records []delivered, limit int) {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range records {
			if seen[[2]int{r.Partition, r.Offset}] || r.Deliveries != 1 || len(records) > limit {
				t.Errorf("%+v is one of %d records", r, len(records))
			}
			seen[[2]int{r.Partition, r.Offset}], partitions[r.Partition] = true, true
		}
	}
	for len(partitions) < 4 {
		note(u.receive("g/topics/t/receive").Records, 1)
		if len(seen) > 200 {
			t.Fatalf("only the partitions %v are served", partitions)
		}
	}
	var workers sync.WaitGroup
	for i := range 6 {
		workers.Go(func() {
			for more := true; more; {
				records := u.at(1 + i%3).receive("g/topics/t/receive?limit=7").Records
				note(records, 7)
				more = len(records) > 0
			}
		})
	}
	workers.Wait()
	if len(seen) != 300 {
		t.Errorf("%d records were returned, so the others are locked", len(seen))
	}
	workers.Go(func() { u.at(2).expect("POST /queues/g/topics/t/receive?timeout=50000", 200, `"value":"late"`) })
	u.at(2).await("GET /metrics", 200, "\nottla_rest_streams 1")
	u.expect(`POST /topics/t/partitions/3 {"records":[{"value":"late"}]}`, 200)
	workers.Wait()
}

func TestQueueRightsAndQuota(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 3, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:root",
		"ottla.bootstrap.scram": "SCRAM-SHA-256=[name=root,password=p],SCRAM-SHA-256=[name=ann,password=p]",
	})
	root, ann := u.as("root"), u.as("ann")
	_, admin := u.kafka()
	right := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:ann").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
	}
	change := func(_ any, err error) {
		u.check(nil, err)
		u.awaitMetadata()
	}
	const receive = "POST /queues/g/topics/t/receive"
	root.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2]}]}`, 201)
	u.awaitMetadata()
	root.fill("t", 2, 1)
	foreign := root.take("t", 0, 1)
	refused := func(why string) {
		t.Helper()
		ann.expect(receive, 403, why)
		ann.expect(ack("accept", foreign), 403, why)
	}
	u.expect(receive, 401)
	u.expect(ack("accept", foreign), 401)
	refused("TOPIC_AUTHORIZATION_FAILED")
	change(admin.CreateACLs(t.Context(), right(kadm.OpRead).Topics("t")))
	refused("GROUP_AUTHORIZATION_FAILED")
	u.check(admin.DeleteACLs(t.Context(), right(kadm.OpRead).Topics("t")))
	u.check(admin.CreateACLs(t.Context(), right(kadm.OpDescribe).Topics("t")))
	change(admin.CreateACLs(t.Context(), right(kadm.OpRead).Groups("g", "new")))
	refused("TOPIC_AUTHORIZATION_FAILED")
	root.expect(ack("accept", foreign), 200)
	change(admin.CreateACLs(t.Context(), right(kadm.OpRead).Topics("t")))
	ann.expect(ack("accept", ann.take("t", 1, 1)), 200)
	if got := ann.receive("new/topics/t/receive?limit=5").Records; len(got) != 2 {
		t.Errorf("a new group of ann has %v", got)
	}

	// The quota stops receives, and no acknowledgement.
	change(admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("ann")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
	}}))
	for range 2 {
		root.expect(`POST /topics/t {"records":[{"value":"`+strings.Repeat("x", 60_000)+`"}]}`, 200)
	}
	large := ann.take("t", 2, 1)
	ann.expect(receive, 429, "quota")
	u.at(3).as("ann").expect(receive, 429, "quota")
	ann.expect(ack("accept", large), 200)
	root.take("t", 3, 1)
}

func TestQueueRecords(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 1, nil)
	write := func(cl *kgo.Client, topic string, value []byte) {
		u.check(nil, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
	}
	plain, admin := u.kafka(kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(16<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))

	// A record in another format blocks nothing, and its receipt works.
	write(plain, "mixed", []byte("no JSON"))
	write(plain, "mixed", bytes.Repeat([]byte("0"), 9<<20))
	write(plain, "mixed", []byte("1"))
	got := u.receive("g/topics/mixed/receive?limit=3&format=json")
	if len(got.Unreadable) != 2 || len(got.Records) != 1 || got.Records[0].Offset != 2 {
		t.Fatalf("%+v", got)
	}
	u.expect(ack("reject", got.Unreadable[0].Receipt), 200)
	text := u.expect(ack("accept", got.Records[0].Receipt, got.Unreadable[0].Receipt, got.Unreadable[1].Receipt), 200)
	if !inOrder(text, []string{":200", ":40911", ":200"}) {
		t.Error(text)
	}

	// Records that a response has no room for are not delivered.
	for range 3 {
		write(plain, "large", bytes.Repeat([]byte("x"), 600_000))
	}
	for offset := range 3 {
		if got := u.receive("g/topics/large/receive?limit=3").Records; len(got) != 1 || got[0].Offset != offset || got[0].Deliveries != 1 {
			t.Fatalf("got %+v, want offset %d in its first delivery", got, offset)
		}
	}

	// Markers of transactions are no records.
	transactional, _ := u.kafka(kgo.AllowAutoTopicCreation(), kgo.TransactionalID("x"), kgo.ProducerLinger(0))
	for range 2 {
		u.check(nil, transactional.BeginTransaction())
		write(transactional, "txn", []byte("1"))
		u.check(nil, transactional.EndTransaction(t.Context(), kgo.TryCommit))
	}
	u.take("txn", 0, 1)
	u.take("txn", 2, 1)

	// A partition that is added begins at its first record, too.
	u.check(admin.CreatePartitions(t.Context(), 1, "large"))
	u.await(`POST /topics/large/partitions/1 {"records":[{"value":1}]}`, 200)
	u.take("large", 0, 1)

	// With latest, the group has begun when its first receive is answered.
	u.configureGroup("late", "share.auto.offset.reset", "latest")
	u.expect("POST /queues/late/topics/mixed/receive", 200, nothing)
	write(plain, "mixed", []byte("2"))
	u.expect("POST /queues/late/topics/mixed/receive?limit=5", 200, `{"records":[{"topic":"mixed","key":null,"value":2,`, `"deliveries":1,"receipt":"`)

	// A lock expires.
	u.configureGroup("g", "share.record.lock.duration.ms", "1000")
	expired := u.take("mixed", 3, 1)
	u.take("mixed", 3, 2)
	u.expect(ack("accept", expired), 409)
}

func TestQueueRefusals(t *testing.T) {
	t.Parallel()
	u := startQueues(t, 1, nil)
	u.fill("t", 2, 1)
	receipt := u.take("t", 0, 1)
	u.expect("POST /queues/g/topics/missing/receive", 404, "40401")
	u.expect("POST /queues/g/topics/t/receive?limt=1", 400, "did you mean limit")
	u.expect("POST /queues/g/topics/t/receive?limit=0", 400)
	u.expect(`POST /queues/g/topics/t/receive {"limit":5}`, 422, "unknown field")
	u.expect("POST /queues/"+strings.Repeat("g", 2000)+"/topics/t/receive", 400)
	u.expect("GET /queues/g/topics/t/receive", 405)
	u.with("Origin", "http://other.example").expect("POST /queues/g/topics/t/receive", 403)
	u.expect(ack("", receipt), 422, "action is missing")
	u.expect(ack("acept", receipt), 422, "did you mean accept")
	u.expect(ack("accept", receipt, receipt+"AAAA"), 422, "receipts[1]")
	u.expect(ack("accept", slices.Repeat([]string{receipt}, 501)...), 422, "1 to 500")
	u.expect(ack("accept", changed(receipt, 35)), 404, "40402")
	u.expect(ack("accept", strings.Repeat("A", len(receipt))), 422)
	_, admin := u.kafka()
	u.check(admin.CommitOffsets(t.Context(), "classic", kadm.OffsetsList{{Topic: "t", LeaderEpoch: -1}}.Offsets()))
	u.expect("POST /queues/classic/topics/t/receive", 409, "not a share group")

	old, _ := u.limited(rest.LimitsFor(0, 0), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return unknownEpoch{conn}, err
	}))
	old.expect("POST /queues/g/topics/t/receive?timeout=50000", 501, "runs Apache Kafka")
	old.expect(ack("accept", receipt), 501, "runs Apache Kafka")
	u.expect(ack("accept", receipt), 200)
	u.take("t", 1, 1)
}

// unknownEpoch makes a broker look as if it did not know protocol.DetachedEpoch.
type unknownEpoch struct{ net.Conn }

func (c unknownEpoch) Write(request []byte) (int, error) {
	encode := func(epoch int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(epoch)) }
	return c.Conn.Write(bytes.ReplaceAll(request, encode(protocol.DetachedEpoch), encode(protocol.DetachedEpoch-1)))
}

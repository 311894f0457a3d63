package console

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/broker"
	"ottla/internal/record"
	"ottla/internal/testkit/race"
)

// expectProtection logs in, and checks the cookie and the policy of each kind of answer.
func (b *browser) expectProtection(login url.Values) {
	b.Helper()
	const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	client := b.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.PostForm(b.base+"login", login)
	b.check(err)
	resp.Body.Close()
	if c := resp.Cookies(); len(c) != 1 || !c[0].HttpOnly || c[0].SameSite != http.SameSiteStrictMode || c[0].Secure != (resp.TLS != nil) || c[0].Path != "/console/" {
		b.Errorf("cookies: %v", c)
	}
	for _, path := range []string{"", "topics", "download?name=none&offset=x", "static/console.js", "no-such-page"} {
		resp, err := client.Get(b.base + path)
		b.check(err)
		resp.Body.Close()
		if h := resp.Header; h.Get("Content-Security-Policy") != policy || h.Get("X-Content-Type-Options") != "nosniff" {
			b.Errorf("%q has the headers %v", path, h)
		}
	}
}

func TestMaskedFieldsStayHidden(t *testing.T) {
	t.Parallel()
	const secret = "!s3cret"
	b := openConsole(t, map[string]string{"ottla.console.masked.fields": "pin,card"})
	b.expect("POST do/create-topic name=t", 200)
	b.expect(`POST do/create-schema name=t-value&type=protobuf&schema=`+url.QueryEscape(`syntax="proto3"; message Pay { string card = 1; string shop = 2; }`), 200)
	b.expect(`POST do/produce name=t&schema=latest&value={"card":"s3cret","shop":"bakery"}`, 200)
	b.expect(`POST do/produce name=t&key={"PIN":"s3cret"}&header=card=s3cret&value={"payload":"{\"card\":\"s3cret\"}","shop":"florist"}`, 200)
	b.expect("GET topic?name=t", 200, `PROTOBUF schema 1 { "card": "***", "shop": "bakery" }`, "florist", secret)
	b.expect("GET download?name=t", 200, `{"card":"***","shop":"bakery"}`, "florist", secret)
	b.expect("GET download?name=t&format=csv", 200, "bakery", "florist", secret)
	b.expect(`POST do/produce name=t&key=%00s3cret&value=card+s3cret`, 200)
	for _, table := range []string{"csv", "jsonl"} {
		b.expect("GET download?name=t&table="+table, 200, "_kafka_offset", "bakery", "florist", secret, `!\x`, `!_raw":"`)
	}
	b.expect("GET topic?name=t&value=florist", 200, "1 shown, 3 read")
	for _, search := range []string{"value=s3cret", "key=s3cret", "header=card=s3cret", "where=record.value.card=='s3cret'"} {
		b.expect("GET topic?name=t&"+search, 200, "0 shown, 3 read")
	}
}

func TestTypedValues(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"ottla.console.masked.fields": "pin,year"})
	for _, c := range []struct{ language, schema, more, downloaded, where string }{
		{
			"avro", `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"price","type":"double"},{"name":"pin","type":"long"},
			{"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}},{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}`,
			"", `"sum":"\u0003`, "v.at == 1000",
		},
		{
			"protobuf", `syntax="proto3"; import "confluent/type/decimal.proto"; import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
			message R { int64 id = 1; double price = 2; int64 pin = 3; confluent.type.Decimal sum = 4; google.protobuf.Timestamp at = 5;
			string coupon = 6; google.type.Date born = 7; }`,
			`,"born":"1987-06-05"`, `"id":"42"`, "!has(v.coupon) && has(v.id) && v.id == '42' && v.sum.scale == 2 && v.born == '***'",
		},
	} {
		name := "name=" + c.language
		b.expect("POST do/create-topic "+name, 200)
		b.expect("POST do/create-schema "+name+"-value&type="+c.language+"&schema="+url.QueryEscape(c.schema), 200)
		b.expect("POST do/produce "+name+`&schema=latest&value={"id":42,"price":5,"pin":7,"sum":"9.99","at":"1970-01-01T00:00:01Z"`+c.more+"}", 200, "--typed")
		b.expect("GET topic?"+name, 200, `"id": 42`, `"sum": 9.99`, `"at": "1970-01-01T00:00:01Z"`, "!1987-")
		b.expect("GET download?format=csv&"+name, 200, `""sum"":9.99`, "!1987")
		b.expect("GET download?table=csv&"+name, 200, `42,5.0,"***",`, "9.99", "!1987-")
		for _, where := range []string{"v.id == 42", "v.price / 2 > 2", "v.sum == 9.99", "v.at == timestamp(1)", "v.pin == '***'", c.where} {
			b.expect("GET download?"+name+"&where="+url.QueryEscape(strings.ReplaceAll(where, "v.", "record.value.")), 200, c.downloaded)
		}
	}
}

// oldProduce has a version that does not add its partition to the transaction.
type oldProduce struct{ *kmsg.ProduceRequest }

func (oldProduce) MaxVersion() int16 { return 11 }

func TestTransactionPages(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"transaction.partition.verification.enable": "false", "ottla.transaction.hanging": "report"})
	b.expect("POST do/create-topic name=slow", 200)
	b.expect("POST do/create-topic name=stuck", 200)
	client := b.client(kgo.TransactionalID("job"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("slow"))
	b.check(client.BeginTransaction())
	b.check(client.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr())
	b.await("GET topic?name=__transaction_state", 200, `"TransactionalID":"job"`, `"Topic": "slow"`)

	builder := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 777}})
	builder.Append(time.Now().UnixMilli(), nil, []byte("hangs"))
	batch, err := builder.Build()
	b.check(err)
	_, err = client.SeedBrokers()[0].Request(t.Context(), oldProduce{&kmsg.ProduceRequest{TransactionID: new("stray"), Acks: -1, TimeoutMillis: 60_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "stuck", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}},
	}})
	b.check(err)
	b.expect("GET transactions", 200, "HANGING stuck 0 0 777", "job Ongoing", "!slow")
	const abort = "POST do/abort-hanging partition=0&first-offset=0&topic="
	b.expect(abort+"slow&confirm=slow", 422, "is not hanging")
	b.expect(abort+"stuck", 200, "Nothing is changed yet", "transaction_aborted")
	b.expect(abort+"stuck&confirm=stuck", 200, "aborted the transaction of producer 777")
	b.await("GET transactions", 200, "!stuck", "job Ongoing")
}

func TestGroupPagesShowMembers(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "group.consumer.session.timeout.ms": "60000"})
	b.expect("POST do/create-topic name=t&partitions=2", 200)
	client := b.client(kgo.ClientID("till"), kgo.ConsumerGroup("old"), kgo.ConsumeTopics("t"))
	b.await("GET group?name=old", 200, "classic", "Stable", "till /127.0.0.1 t:0-1")
	b.until(func() error {
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Group, join.MemberID, join.RebalanceTimeoutMillis = "new", "member-1", 60_000
		join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		_, err := join.RequestWith(t.Context(), client)
		_, missing := b.try("GET group?name=new", 200, "consumer", "member-1 till /127.0.0.1", "t:0-1")
		return cmp.Or(err, missing)
	})
	b.await("GET groups", 200, "new consumer Stable", "old classic Stable")
}

// expectInFlight acquires the first record of the topic jobs for the group workers.
func (b *browser) expectInFlight(client *kgo.Client) {
	b.Helper()
	topics, err := kadm.NewClient(client).ListTopics(b.Context(), "jobs")
	b.check(err)
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID = new("workers"), new("AAAAAAAAAAAAAAAAAAAAAg")
	fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes, fetch.MaxRecords, fetch.BatchSize = 10_000, 1, 1<<20, 1, 1
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: topics["jobs"].ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	b.until(func() error {
		_, err := fetch.RequestWith(b.Context(), client.SeedBrokers()[0])
		_, missing := b.try("GET group?name=workers", 200, "DELIVERIES MEMBER jobs 0 acquired 1 0 0 ", *fetch.MemberID)
		return cmp.Or(err, missing)
	})
}

// Of two new replicas one is complete. The broker of the other is down.
func TestReassignmentProgress(t *testing.T) {
	t.Parallel()
	quorum, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	set := map[string]string{
		"controller.quorum.voters": "1@" + quorum.Addr().String(), "broker.session.timeout.ms": "120000",
		"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://" + quorum.Addr().String(),
	}
	startNode := func(id int) *broker.Node {
		set["node.id"] = fmt.Sprint(id)
		node, err := start(t, set, quorum)
		if err != nil {
			t.Fatal(err)
		}
		set["process.roles"], set["listeners"] = "broker", "PLAINTEXT://127.0.0.1:0"
		return node
	}
	b := browse(t, startNode(1))
	b.expect("POST do/create-topic name=t&replication-factor=1", 200)
	b.expect("POST do/produce name=t&value="+strings.Repeat("x", 100), 200)
	b.expect("GET cluster", 200, "Balancing", "No partition is moving.")
	browse(t, startNode(2))
	b.check(startNode(3).Close())
	moved, err := kadm.NewClient(b.client()).AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {1, 2, 3}}})
	b.check(cmp.Or(err, moved.Error()))
	b.await("GET cluster", 200, "PROGRESS t 0 1 1,2,3 ", " 50% ")
	b.await("GET ?", 200, "Not healthy", "Problem", "(t)")
}

// A value that cannot be read must not become a default such as "all".
func TestBadFormValuesChangeNothing(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	b.expect("POST do/produce name=t&value=kept", 200)
	for form, want := range map[string]string{
		"create-topic partitions=many":                 "not a number",
		"create-topic replication-factor=65537":        "from 0 to 32767",
		"produce value=x&partition=-2":                 "not a number",
		"replay target=t&offset=0":                     "to itself",
		"replay target=u&offset=stored":                "must begin at an offset",
		"add-partitions count=0":                       "not a number of partitions",
		"alter-topic set=retention.ms":                 "not name=value",
		"delete-records before=stored":                 "neither an offset",
		"delete-records before=end&partition=,":        "names no partition",
		"reset-offsets topic=t&goal=execute":           "needs a valid value",
		"reset-offsets topic=t&goal=to-offset":         "not a number",
		"reset-offsets topic=t&goal=to-earliest&to=42": "takes no value",
		"reset-offsets topic=%0a&goal=to-earliest":     "a topic is missing",
		"delete-subject version=0":                     "neither a number from 1",
	} {
		b.expect("POST do/"+form+"&name=t&confirm=t", 422, want)
	}
	b.expect("POST do/delete-records name=t&before=end", 200, "Nothing is changed yet")
	b.expect("GET topic?name=t", 200, "1 shown", "kept")
	b.expect("GET groups", 200, "None.")
}

// A small fetch can hold gigabytes, and the console shares the memory of its node.
func TestWellCompressedRecords(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	client := b.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(64<<20))
	produce := func(megabytes int) {
		b.check(client.ProduceSync(t.Context(), &kgo.Record{Value: []byte(strings.Repeat("a", megabytes<<20))}).FirstErr())
	}
	produce(5)
	produce(1)
	b.expect("GET topic?name=t", 200, "2 shown")
	produce(33)
	b.expect("GET topic?name=t&offset=2", 200, "too large after decompression", "offset 3")
}

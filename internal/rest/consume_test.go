package rest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/ottlatest"
)

const firstPartition = `{"partitions":[{"topic":"t","partition":0}]}`

type number struct{ Value int }

type page struct {
	Records  []number
	More     bool
	Position string
}

// expectEachOnce checks the numbers of user.fill.
func expectEachOnce(t *testing.T, got []number, count int) {
	t.Helper()
	for i := range count {
		if len(got) != count || !slices.Contains(got, number{i}) {
			t.Fatalf("got %v, want each of %d once", got, count)
		}
	}
}

func TestInstance(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.fill("t", 5, 1)
	u.format("string").expect(`POST /topics/t {"records":[{"value":"text"},{"value":"6"}]}`, 200)
	in := u.consumer("a", "json", "")
	u.expect(`POST /consumers/g {"name":"a"}`, 409, "40902")
	u.expect(`POST /consumers/g {"auto.offset.reset":"first"}`, 422, "42204")
	in.expect("GET /records", 409)
	in.expect(`POST /subscription {"topics":["t"]}`, 204)
	in.expect("POST /assignments "+firstPartition, 409, "40903")
	in.with("Accept", "application/vnd.kafka.avro.v2+json").expect("GET /records", 406, "40601")
	in.await("GET /records?max_bytes=0", 200, `[{"topic":"t","key":null,"value":0,"partition":0,"offset":0}]`)
	in.expect("GET /offsets", 200, `{"offsets":[]}`)
	in.expect("GET /records?max_bytes=2", 200, `"offset":1}`, `"offset":2}]`)
	in.expect("GET /offsets "+firstPartition, 200, `"offset":1,`)
	u.expect("GET ~/consumer-groups", 200, `"state":"STABLE"`)
	u.expect("GET ~/consumer-groups/g/consumers", 200, "ottla-rest")
	u.expect("GET ~/consumer-groups/g/lags/t/partitions/0", 200, "ottla-rest", `"current_offset":1`, `"lag":6`)
	in.expect("DELETE ", 204)
	in.expect("GET /records", 404, "40403")
	u.expect("GET ~/consumer-groups/g/lag-summary", 200, `"max_lag_topic_name":"t"`, `"total_lag":4`)

	in = u.consumer("a", "json", `,"auto.commit.enable":false`)
	in.expect("POST /assignments "+firstPartition, 204)
	in.expect(`POST /offsets {"offsets":[{"topic":"t","partition":0,"offset":3,"metadata":"m"}]}`, 200)
	in.expect("GET /records", 200, `[{"topic":"t","key":null,"value":4,"partition":0,"offset":4}]`)
	in.expect("GET /records", 422, "offset 5 of partition 0")
	_, remedy, _ := strings.Cut(parse[struct{ Message string }](u, in.expect("GET /records", 422)).Message, "POST ")
	in.expect("POST /positions "+strings.Fields(remedy)[0], 204)
	in.expect("GET /records", 200, `"offset":6`)
	in.expect("GET /offsets", 200, `"offset":4,"metadata":"m"`)
	in.expect("POST /offsets", 200)
	in.expect("GET /offsets", 200, `"offset":7`)

	in.expect("POST /positions/beginning "+firstPartition, 204)
	u.trim("t", 2)
	in.expect("GET /records", 409, "offsets 0 to 1")
	in.expect("GET /records", 200, `"offset":2`)
	in.expect("POST /positions/end "+firstPartition, 204)
	in.expect("GET /records?timeout=1", 200, "[]")
	u.expect("DELETE ~/topics/t", 204)
	in.expect("GET /records", 404, "40401")
	u.fill("t", 9, 1)
	in.expect("GET /records", 409, "created again")
	in.expect("GET /records", 200, `"offset":0`)
}

func TestRebalance(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.createTopic("t", 2)
	u.fill("t", 8, 2)
	u.fill("tt", 1, 1)
	a, b := u.consumer("a", "json", ""), u.consumer("b", "json", "")
	a.expect(`POST /subscription {"topic_pattern":"t|x"}`, 204)
	a.await("GET /subscription", 200, `["t"]`)
	got := parse[[]number](u, a.expect("GET /records?max_bytes=1", 200, `"partition":0`))
	got = append(got, parse[[]number](u, a.expect("GET /records?max_bytes=1", 200, `"partition":1`))...)
	b.expect(`POST /subscription {"topics":["t"]}`, 204)
	for _, in := range []user{b, a} {
		in.await("GET /assignments", 200, "topic")
		got = append(got, parse[[]number](u, in.expect("GET /records", 200, "value"))...)
	}
	expectEachOnce(t, got, 8)
}

func TestRebalanceWithoutCommitSkipsNothing(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.fill("t", 1, 1)
	u.fill("other", 1, 1)
	const a = "/consumers/g/instances/a"
	u.expect(`POST /consumers/g {"name":"a","auto.commit.enable":"false"}`, 200)
	u.expect("POST "+a+`/subscription {"topics":["t"]}`, 204)
	u.await("GET "+a+"/assignments", 200, "topic")
	u.expect("GET "+a+"/records?timeout=0", 200, "[]")
	u.fill("t", 1, 1)
	b := u.consumer("b", "json", "")
	b.expect(`POST /subscription {"topics":["other"]}`, 204)
	b.await("GET /assignments", 200, "topic")
	u.await("GET "+a+"/records", 200, `"offset":1`)
}

func TestLeaderFails(t *testing.T) {
	t.Parallel()
	u := start(t, map[string]string{"broker.session.timeout.ms": "4000", "broker.heartbeat.interval.ms": "500"}, ottlatest.Nodes(3))
	u.fill("new", 1, 1)
	u.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2,3]}]}`, 201)
	s := u.stream("/topics/t/stream")
	u.fill("t", 1, 1)
	s.next("", `"offset":0`)
	u.node.Kill(2)
	u.fill("t", 1, 1)
	s.next("", `"offset":1`)
}

func TestSubscriptionOutlivesATopic(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.fill("t", 1, 1)
	u.fill("gone", 1, 1)
	in := u.consumer("a", "json", "")
	in.expect(`POST /subscription {"topics":["t","gone"]}`, 204)
	in.await("GET /records", 200, `"gone"`, `"t"`)
	u.expect("DELETE ~/topics/gone", 204)
	u.fill("t", 1, 1)
	in.await("GET /records", 200, `[{"topic":"t","key":null,"value":0,"partition":0,"offset":1}]`)
}

func TestRead(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.createTopic("t", 3)
	u.fill("t", 10, 3)
	var got []number
	for p := (page{More: true}); p.More; got = append(got, p.Records...) {
		p = parse[page](u, u.expect("GET /topics/t/records?limit=3&position="+p.Position, 200))
	}
	expectEachOnce(t, got, 10)
	for query, want := range map[string]string{"-1": "[{9} {7} {8}]", "+3": "[{9}]", "2&partition=1,2": "[{7} {8}]", "@-1h&limit=1": "[{0}]", "@2200-01-01": "[]"} {
		if got := fmt.Sprint(parse[page](u, u.expect("GET /topics/t/records?offset="+query, 200)).Records); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
	u.trim("t", 2)
	u.expect("GET /topics/t/records?partition=0&offset=1", 200, `"offset":2`, `"from":1,"to":2`)
	u.expect("GET /topics/t/records?partition=0&format=avro", 422, "offset 2", "position=", ".only.0-3")
	u.expect("GET /topics/t/records?ofset=1", 400, "offset")
	u.expect("GET /topics/t/records?position=x.all.0-0", 409)

	cl, _ := u.kafka(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("x"), kgo.AllowAutoTopicCreation())
	for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		u.check(nil, cl.BeginTransaction())
		u.check(nil, cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(i, strings.Repeat(" ", 500)))).FirstErr()) // it is compressed
		u.check(nil, cl.EndTransaction(t.Context(), end))
	}
	u.await("GET /topics/x/records?isolation=read_committed", 200, `[{"topic":"x","key":null,"value":1,`, `"more":false`, ".0-4")
}

func TestStreamResumes(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.createTopic("t", 3)
	s := u.stream("/topics/t/stream")
	first, _ := s.next("position")
	u.fill("t", 9, 3)
	var got []number
	for range 9 {
		id, data := s.next("")
		got = append(got, parse[number](u, data))
		s.Close()
		s = u.with("Last-Event-ID", id).stream("/topics/t/stream")
	}
	expectEachOnce(t, got, 9)
	u.expect(`PATCH ~/topics/t {"partitions_count":4}`, 200)
	u.expect("POST /topics/t/partitions/3 "+`{"records":[{"value":[1,`+"\n\n"+`2]}]}`, 200)
	s.next("", `"value":[1,2],"partition":3`)

	u.trim("t", 2)
	u.with("Last-Event-ID", first).stream("/topics/t/stream").next("gap", `"partition":0,"from":0,"to":2`)
	u.check(nil, u.node.Close())
	s.next("failure", "shutting down")
}

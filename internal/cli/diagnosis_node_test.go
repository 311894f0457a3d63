package cli

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/testkit/clienttest"
)

// The group first rests before a marker, and then stops committing. Its client id tries to clear the terminal.
func TestDiagnosisOfAStuckGroup(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("orders", 1, "retention.ms=1200000")
		producer := r.NewClient(kgo.TransactionalID("import"), kgo.ClientID("shop"))
		r.Check(nil, producer.BeginTransaction())
		r.Write(producer, "orders", 0, "a=1")
		r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryCommit))
		consumer := r.NewClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.ClientID("worker\x1b[2J"))
		records := consumer.PollFetches(r.Context()).Records()

		dial := r.Net.Host("operator").Dial
		expect := func(command string, want ...string) string {
			r.Helper()
			code, out, errs := run(r.T, Streams{Env: []string{BootstrapEnv + "=n1:9092"}, Dial: dial}, strings.Fields(command)...)
			for _, text := range want {
				if code != ExitOK || !strings.Contains(out+errs, text) || strings.Contains(out+errs, "\x1b") || strings.Contains(out, "diagnosis:") {
					r.Errorf("%s: want %q, got exit %d\n%s%s", command, text, code, out, errs)
				}
			}
			return errs
		}
		expect("group lag billing", "lag unknown", "[no_commits]")
		r.Check(nil, consumer.CommitRecords(r.Context(), records...))
		clienttest.Elapse(17 * time.Minute)
		if errs := expect("group lag billing", "lag 1"); errs != "" {
			r.Errorf("a marker is diagnosed: %s", errs)
		}

		r.Write(r.Kafka, "orders", 0, "b=2")
		clienttest.Elapse(17 * time.Minute)
		expect("group lag billing", "has not moved for 17 minutes", "$ ottla consume orders -p 0 -o 1 -n 1", "[retention_near]")
		expect("group lag billing --format json", `"code": "stuck"`, `"history"`)
		expect("group describe billing", "member_joined", "[stuck]")
		expect("topic describe orders", "topic_created", "worker")
		expect("txn describe import", "producer_started", "shop")
		expect("client top", "worker")

		metrics := scrapeOf(r, "n1")
		for _, code := range []string{"stuck", "retention_near"} {
			if !strings.Contains(metrics, `ottla_group_diagnosis{code="`+code+`",group="billing"} 1`) {
				r.Errorf("no series for %s", code)
			}
		}
	}, "ottla.http.listener=:9644")
}

func scrapeOf(r *clienttest.Rig, host string) string {
	scraper := http.Client{Transport: &http.Transport{DialContext: r.Net.Host("prometheus").Dial, DisableKeepAlives: true}}
	resp, err := scraper.Get("http://" + host + ":9644/metrics")
	r.Check(nil, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	r.Check(nil, err)
	return string(metrics)
}

// Both groups have one coordinator, which therefore has to ask the other node for the size of one topic.
func TestAlertBeforeRetentionBySize(t *testing.T) {
	clienttest.OnNodes(t, 2, func(r *clienttest.Rig) {
		for i, name := range []string{"a", "b"} {
			r.PlaceOn(name, []int32{int32(i + 1)})
			r.Write(r.Kafka, name, 0, clienttest.Fillers("key", 20)...)
			r.Check(nil, r.Admin.CommitAllOffsets(r.Context(), name, kadm.OffsetsList{{Topic: name, LeaderEpoch: -1}}.Offsets()))
		}
		if metrics := scrapeOf(r, "n1") + scrapeOf(r, "n2"); strings.Count(metrics, `{code="retention_near"`) != 2 {
			r.Error("not both groups are near retention")
		}
	}, "ottla.http.listener=:9644", "log.retention.bytes=1000")
}

// expectEverywhere compares the codes of a group's diagnoses in its lag, in the list of groups and in the metrics.
func expectEverywhere(r *clienttest.Rig, group string, want ...string) {
	r.Helper()
	var lags, list struct {
		Groups []struct {
			Name      string
			Codes     []string `json:"diagnosis_codes"`
			Diagnoses []struct{ Code string }
		}
	}
	streams := Streams{Env: []string{BootstrapEnv + "=n1:9092"}, Dial: r.Net.Host("operator").Dial}
	_, lagText, _ := run(r.T, streams, "group", "lag", group, "--format", "json")
	_, listText, _ := run(r.T, streams, "group", "list", "--format", "json")
	r.Check(nil, errors.Join(json.Unmarshal([]byte(lagText), &lags), json.Unmarshal([]byte(listText), &list)))
	var told, listed, exported []string
	for _, d := range lags.Groups[0].Diagnoses {
		told = append(told, d.Code)
	}
	for _, g := range list.Groups {
		if g.Name == group {
			listed = g.Codes
		}
	}
	for _, series := range regexp.MustCompile(`diagnosis\{code="(\w+)",group="`+group+`"`).FindAllStringSubmatch(scrapeOf(r, "n1")+scrapeOf(r, "n2"), -1) {
		exported = append(exported, series[1])
	}
	if !slices.Equal(told, want) || !slices.Equal(listed, want) || !slices.Equal(exported, want) {
		r.Errorf("group %s: want %v, got %v in the lag, %v in the list and %v in the metrics\n%s", group, want, told, listed, exported, lagText)
	}
}

// Both groups have one coordinator, which therefore has to ask the other node about one topic.
func TestTransactionsAreJudgedAlikeEverywhere(t *testing.T) {
	clienttest.OnNodes(t, 2, func(r *clienttest.Rig) {
		producer := r.NewClient(kgo.TransactionalID("import"), kgo.TransactionTimeout(time.Hour))
		write := func() {
			r.Check(nil, producer.BeginTransaction())
			r.Write(producer, "a", 0, "k=1")
			r.Write(producer, "b", 0, "k=1")
		}
		expect := func(want ...string) {
			r.Helper()
			clienttest.Elapse(16 * time.Minute)
			expectEverywhere(r, "a", want...)
			expectEverywhere(r, "b", want...)
		}
		r.PlaceOn("a", []int32{1})
		r.PlaceOn("b", []int32{2})
		write()
		r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryCommit))
		for _, name := range []string{"a", "b"} {
			consumer := r.NewClient(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			r.Check(nil, consumer.CommitRecords(r.Context(), consumer.PollFetches(r.Context()).Records()...))
		}
		write()
		expect("open_transaction")
		r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryAbort))
		expect()
	}, "ottla.http.listener=:9644", "transaction.max.timeout.ms=3600000")
}

func TestNewCausesAreNamedEverywhere(t *testing.T) {
	clienttest.OnNodes(t, 2, func(r *clienttest.Rig) {
		r.Create("orders", 1)
		r.Write(r.Kafka, "orders", 0, "a=1")
		consumer := r.NewClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.MetadataMaxAge(time.Hour))
		r.Check(nil, consumer.CommitRecords(r.Context(), consumer.PollFetches(r.Context()).Records()...))
		clienttest.Elapse(time.Minute)
		_, err := r.Admin.UpdatePartitions(r.Context(), 2, "orders")
		r.Check(nil, err)
		clienttest.Elapse(time.Second)
		r.Write(r.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner())), "orders", 1, "b=1")
		for range 3 {
			_ = r.Admin.CommitAllOffsets(r.Context(), "billing", kadm.OffsetsList{{Topic: "orders", LeaderEpoch: -1}}.Offsets()) // it is refused
		}
		clienttest.Elapse(70 * time.Second)
		expectEverywhere(r, "billing", "not_a_member", "unassigned")

		r.Create("jobs", 1)
		worker := r.NewClient(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		for i := range 12 {
			if i == 3 { // the group has started at the end by now
				r.Write(r.Kafka, "jobs", 0, "bad=1")
			}
			ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
			worker.PollFetches(ctx).EachRecord(func(record *kgo.Record) { record.Ack(kgo.AckRelease) })
			cancel()
		}
		expectEverywhere(r, "workers", "records_dropped")

		streams := Streams{Env: []string{BootstrapEnv + "=n1:9092"}, Dial: r.Net.Host("operator").Dial}
		for command, want := range map[string]string{"group lag billing": "lag unknown", "topic describe orders": "it has 2 partitions now", "group list": "workers  records_dropped"} {
			if _, out, errs := run(r.T, streams, strings.Fields(command)...); !strings.Contains(out+errs, want) || strings.Contains(out, "records_dropped") {
				r.Errorf("%s: want %q in\n%s%s", command, want, out, errs)
			}
		}
	}, "ottla.http.listener=:9644")
}

func TestDescribeWithAnApplicationsRights(t *testing.T) {
	a := securedCluster(t)
	a.step(execute, `
topics: [{name: a, configs: {retention.ms: unlimited}}, {name: b}, {name: hidden}]
users: [{name: ann, passwordEnv: OTHER}]
acls: [{principal: ann, topic: a, allow: [all]}, {principal: ann, topic: b, allow: [write]}]`, 0, "")
	ann := applying{t, a.flags + " -X sasl.username=ann -X sasl.password=secret", a.env}
	ann.step("topic describe a b", "", 0, "retention.ms=-1 .* b id .* LEADER .* topic b: The configs are not shown")
	ann.step("topic describe hidden -X client.id=reporter", "", 1, "TOPIC_AUTHORIZATION_FAILED")
	ann.step("client top", "", 0, "reporter .* lacks the right DESCRIBE on the topic hidden")
}

func TestAlertForAPartitionWithoutACommit(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.PlaceOn("orders", []int32{1}, []int32{1})
		worker := r.NewClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		for range 40 {
			r.Write(r.Kafka, "orders", 0, "a=1")
			r.Write(r.Kafka, "orders", 1, "b=1")
			for _, record := range worker.PollFetches(r.Context()).Records() {
				if record.Partition == 1 {
					r.Check(nil, worker.CommitRecords(r.Context(), record))
				}
			}
			clienttest.Elapse(25 * time.Second)
		}
		if !strings.Contains(scrapeOf(r, "n1"), `ottla_group_diagnosis{code="stuck",group="billing"} 1`) {
			r.Error("the group is not stuck")
		}
	}, "ottla.http.listener=:9644")
}

// The states of the two partitions may be on any of the nodes.
func TestShareGroupInTrouble(t *testing.T) {
	clienttest.OnNodes(t, 2, func(r *clienttest.Rig) {
		r.Create("jobs", 2, "retention.ms=600000")
		worker := r.NewClient(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
		for range 36 {
			r.Write(r.Kafka, "jobs", 0, clienttest.Fillers("key", 10)...)
			ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second) // the first poll only starts the group, at the end
			worker.PollFetches(ctx)
			cancel()
			clienttest.Elapse(10 * time.Second)
		}
		expect := func(code string) {
			r.Helper()
			streams := Streams{Env: []string{BootstrapEnv + "=n1:9092"}, Dial: r.Net.Host("operator").Dial}
			if _, out, _ := run(r.T, streams, "group", "lag", "workers", "--format", "json"); !strings.Contains(out, `"history"`) || !strings.Contains(out, code) {
				r.Errorf("want a history and %s in %s", code, out)
			}
			metrics := scrapeOf(r, "n1") + scrapeOf(r, "n2")
			if strings.Count(metrics, `ottla_group_diagnosis{code="`+code+`",group="workers"} 1`) != 1 || strings.Contains(metrics, `consumergroup="workers"`) {
				r.Errorf("want one series for %s, and none of a consumer group", code)
			}
		}
		expect("falling_behind")
		worker.Close()
		clienttest.Elapse(4 * time.Minute)
		expect("retention_near")
	}, "ottla.http.listener=:9644")
}

func TestAlertForAGroupWithoutAnyCommit(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		for name, start := range map[string]kgo.Offset{"busy": kgo.NewOffset().AtStart(), "quiet": kgo.NewOffset().AtEnd()} {
			r.Create(name, 1)
			r.Write(r.Kafka, name, 0, "a=1", "b=2")
			r.NewClient(kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(start))
		}
		clienttest.Elapse(time.Minute)
		r.Write(r.Kafka, "busy", 0, "a=1", "b=2")
		clienttest.Elapse(16 * time.Minute)
		if metrics := scrapeOf(r, "n1"); strings.Count(metrics, "\nottla_group_diagnosis") != 1 || !strings.Contains(metrics, `{code="no_commits",group="busy"} 1`) {
			r.Error("want a diagnosis for the group of the busy topic, and no other")
		}
	}, "ottla.http.listener=:9644")
}

func TestTransactionOfAnotherUser(t *testing.T) {
	t.Parallel()
	a := securedCluster(t)
	a.step(execute, `
topics: [{name: a, partitions: 1}]
users: [{name: ann, passwordEnv: OTHER}]
acls: [{principal: ann, topic: a, allow: [read]}]`, 0, "")
	login := kgo.SASL(scram.Auth{User: "admin", Pass: "p"}.AsSha256Mechanism())
	producer, err := kgo.NewClient(kgo.SeedBrokers(strings.Fields(a.flags)[1]), login, kgo.TransactionalID("secret"), kgo.ClientID("bank"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	a.step("topic describe a --lso", "", 0, `secret bank@127.0.0.1 \S+ \S+ false`)
	ann := applying{t, a.flags + " -X sasl.username=ann -X sasl.password=secret", a.env}
	ann.step("txn hanging a", "", 0, `- bank - \S+ unknown$`)
}

func TestStuckKeyIsShownOnlyToReaders(t *testing.T) {
	t.Parallel()
	a := securedCluster(t)
	a.step(execute, `
topics: [{name: a, partitions: 1}]
users: [{name: ann, passwordEnv: OTHER}]
acls: [{principal: ann, topic: a, allow: [describe]}, {principal: ann, group: q, allow: [describe]}]`, 0, "")
	a.step("produce a -K =", "card-secret=1\ncard-secret=2\n", 0, "")
	a.step("group config q --set ottla.share.order=key --set share.auto.offset.reset=earliest --set share.delivery.count.limit=10", "", 0, "")
	a.step("consume a --share-group q -c 3 --ack release", "", 0, "^1 1 1$")
	a.step("group describe q", "", 0, `"card-secret" .*\[key_stuck\]`)
	ann := applying{t, a.flags + " -X sasl.username=ann -X sasl.password=secret", a.env}
	if out := ann.step("group describe q --format json", "", 0, "key_stuck"); strings.Contains(out, "card-secret") {
		t.Errorf("a user who may not read the topic sees the key:\n%s", out)
	}
}

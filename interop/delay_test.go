package interop

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

func createDelayTopic(t *testing.T, addr string) {
	withAdmin(t, addr, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, 1, -1, nil, "jobs")
		if err == nil {
			_, err = admin.CreateTopic(ctx, 1, -1, map[string]*string{"ottla.delay.target": new("jobs")}, "later")
		}
		return err
	})
}

func delayedRecord(value string, delay time.Duration) clients.Record {
	return clients.Record{Key: []byte("k"), Value: []byte(value), Headers: []clients.Header{{Key: "ottla-delay-ms", Value: fmt.Append(nil, delay.Milliseconds())}}}
}

func sendDelayed(ctx context.Context, c clients.Client, records ...clients.Record) error {
	_, err := c.Produce(ctx, clients.Produce{Topic: "later", Acks: "all", Codec: "lz4", Idempotent: true, Records: records})
	return err
}

// watchJobs calls each for the committed values of jobs as they arrive, until that returns false.
func watchJobs(ctx context.Context, addrs []string, each func(value string) bool) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.ConsumeTopics("jobs"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(250*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if !each(string(r.Value)) {
				return nil
			}
		}
	}
	return ctx.Err()
}

// Three clients write while each node in turn is killed. A value begins with the time before which it must not arrive.
func TestDelaysWhileLeadersAreKilled(t *testing.T) {
	if !target.Long() || target.Default() == target.Kafka {
		t.Skip("in the long form, with Ottla")
	}
	nodes := target.StartCluster(t, 3, target.Options{Set: []string{"min.insync.replicas=2", "transaction.state.log.num.partitions=3"}})
	createDelayTopic(t, nodes[0].Addr)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var (
		mu            sync.Mutex
		sent, arrived []string
	)
	watched := make(chan error, 1)
	go func() {
		watched <- watchJobs(ctx, nodes.Addrs(), func(value string) bool {
			if due, _ := strconv.ParseInt(strings.Fields(value)[0], 10, 64); time.Now().UnixMilli() < due {
				t.Errorf("%s is early", value)
			}
			arrived = append(arrived, value)
			return !strings.HasSuffix(value, "last")
		})
	}()
	send := func(c clients.Client, name string, longest time.Duration, n int) {
		var records []clients.Record
		mu.Lock()
		for i := 1; i <= n; i++ {
			delay := longest * time.Duration(i) / time.Duration(n)
			sent = append(sent, fmt.Sprint(time.Now().Add(delay).UnixMilli(), " ", len(sent), " ", name))
			records = append(records, delayedRecord(sent[len(sent)-1], delay))
		}
		mu.Unlock()
		if err := sendDelayed(ctx, c, records...); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	foreign := map[string]clients.Client{}
	for _, f := range clients.All() {
		if f.Name == "java" || f.Name == "confluent-kafka" {
			foreign[f.Name] = f.Start(t, strings.Join(nodes.Addrs(), ","))
		}
	}
	const longest = 6 * time.Second
	for i, victim := range nodes {
		all := map[string]clients.Client{"franz-go": clients.NewFranz(nodes[(i+1)%3].Addr), "java": foreign["java"], "librdkafka": foreign["confluent-kafka"]}
		var writers sync.WaitGroup
		for name, c := range all {
			send(c, name, longest, 1000) // due before, at and after the kill
		}
		for name, c := range all {
			writers.Go(func() { send(c, name, longest, 1000) })
		}
		victim.Kill()
		writers.Wait()
		if err := victim.Up(); err != nil {
			t.Fatal(err)
		}
		untilPrinted(t, victim, `^\s*$`, "org.apache.kafka.tools.TopicCommand", "--describe", "--under-replicated-partitions")
	}
	send(clients.NewFranz(nodes[0].Addr), "last", longest, 1)
	if err := <-watched; err != nil {
		t.Fatalf("%d of %d records have arrived: %v", len(arrived), len(sent), err)
	}
	read := map[string][]string{"franz-go": arrived}
	records, err := foreign["confluent-kafka"].Consume(ctx, clients.Consume{Topic: "jobs", Count: len(sent)})
	for _, r := range records {
		read["librdkafka"] = append(read["librdkafka"], string(r.Value))
	}
	out, javaErr := runTool(t, "", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", nodes[0].Addr, "--topic", "jobs",
		"--partition", "0", "--offset", "0", "--isolation-level", "read_committed", "--max-messages", strconv.Itoa(len(sent)))
	read["java"] = slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return line == "" || line[0] != '1' })
	slices.Sort(sent)
	for _, name := range []string{"franz-go", "librdkafka", "java"} {
		slices.Sort(read[name])
		if !slices.Equal(read[name], sent) {
			t.Errorf("%s reads %d records, of which %d differ from each other; %d were sent: %v, %v", name, len(read[name]), len(slices.Compact(read[name])), len(sent), err, javaErr)
		}
	}
}

// Kafka does not know delay topics, and gets a retention of a second.
func TestPendingRecordsOutlastAStayOnKafka(t *testing.T) {
	if !target.Long() || target.Default() == target.Kafka {
		t.Skip("in the long form, between Ottla and Kafka")
	}
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Set: []string{"log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0"}})
	check(kafka.Stop())
	ottla, err := target.TakeOver(t, kafka)
	check(err)
	check(ottla.Up())
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	createDelayTopic(t, ottla.Addr)
	c := clients.NewFranz(ottla.Addr)
	check(sendDelayed(ctx, c, delayedRecord("distant", time.Hour), delayedRecord("before", 0)))
	check(watchJobs(ctx, []string{ottla.Addr}, func(string) bool { return false }))
	runOttla(t, "topic", "config", "later", "--set", "ottla.delay.paused=true", "-b", ottla.Addr)
	check(sendDelayed(ctx, c, delayedRecord("pending", 0)))
	check(ottla.Stop())

	check(kafka.Up())
	withAdmin(t, kafka.Addr, func(ctx context.Context, admin *kadm.Client) error {
		if _, err := admin.CreateTopic(ctx, 1, -1, nil, "expiring"); err != nil {
			return err
		}
		if _, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "jobs"); err != nil {
			return err
		}
		_, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1000")}})
		return err
	})
	check(sendDelayed(ctx, c, delayedRecord("on Kafka", time.Second)))
	_, err = c.Produce(ctx, clients.Produce{Topic: "expiring", Acks: "all", Codec: "none", Records: []clients.Record{{Value: []byte("v")}}})
	check(err)
	untilPrinted(t, kafka, `expiring:0:1`, "org.apache.kafka.tools.GetOffsetShell", "--topic", "expiring", "--time", "earliest")
	check(kafka.Stop())

	check(ottla.Up())
	runOttla(t, "topic", "config", "later", "--set", "ottla.delay.target=jobs", "--set", "ottla.delay.default.ms=0", "--set", "ottla.delay.paused=true", "-b", ottla.Addr)
	runOttla(t, "delay", "start", "later", "--execute", "-b", ottla.Addr)
	var got []string
	check(watchJobs(ctx, []string{ottla.Addr}, func(value string) bool {
		got = append(got, value)
		return value != "on Kafka"
	}))
	if want := []string{"before", "pending", "on Kafka"}; !slices.Equal(got, want) {
		t.Errorf("delivered %q, want %q", got, want)
	}
	if out := runOttla(t, "delay", "describe", "--format", "json", "-b", ottla.Addr); !strings.Contains(out, `"next_due"`) {
		t.Errorf("the distant record is not pending: %s", out)
	}
}

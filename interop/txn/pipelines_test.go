package txn

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// pipeline is a program that must bring each number to the topic out exactly once.
type pipeline struct {
	broker    *target.Broker
	out       string
	feed      func(numbers []string)
	start     func() (kill func())
	instances int
}

// check starts the pipeline. In the full form it kills the broker and the program with SIGKILL.
func (p pipeline) check(t *testing.T) {
	var kill func()
	for range p.instances {
		kill = p.start()
	}
	var faults []func()
	if target.Full() {
		faults = []func(){
			func() { p.broker.Kill(); must(t, p.broker.Up()) },
			func() { kill(); p.start() },
		}
	}
	p.checkRounds(t, faults...)
}

// checkRounds feeds the pipeline in rounds, and causes a fault when the first result of one is
// visible. Late duplicates show in a last round without one.
func (p pipeline) checkRounds(t *testing.T, faults ...func()) {
	const perRound = 20_000
	read := reader(t, p.broker.Addr, p.out)
	for round, fault := range append(faults, func() {}) {
		numbers, missing := make([]string, perRound), map[string]bool{}
		for i := range numbers {
			numbers[i] = strconv.Itoa(round*perRound + i)
			missing[numbers[i]] = true
		}
		p.feed(numbers)
		first := read(1)
		fault()
		for _, n := range append(first, read(perRound-1)...) {
			if !missing[n] {
				t.Fatalf("round %d: %s comes twice or was never sent", round, n)
			}
			delete(missing, n)
		}
	}
}

// feedTopic writes to the topic "in".
func feedTopic(t *testing.T, addr string) func([]string) {
	create(t, addr, 2, "in")
	return feedExisting(t, addr)
}

func feedExisting(t *testing.T, addr string) func([]string) {
	client := connect(t, addr, kgo.DefaultProduceTopic("in"), kgo.MaxBufferedRecords(1<<20))
	return func(numbers []string) {
		var records []*kgo.Record
		for _, n := range numbers {
			records = append(records, kgo.KeyStringRecord(n, n))
		}
		must(t, client.ProduceSync(patiently(t), records...).FirstErr())
	}
}

// properties writes a file with one line for each word.
func properties(t *testing.T, words string) string {
	file := filepath.Join(t.TempDir(), "config.properties")
	must(t, os.WriteFile(file, []byte(strings.Join(strings.Fields(words), "\n")), 0o644))
	return file
}

func TestStreams(t *testing.T) {
	if !target.Long() {
		t.Skip("long form only")
	}
	b, count := target.Start(t, target.Options{Set: single}), clients.Java(t, "ExactCount")
	create(t, b.Addr, 2, "out")
	p := pipeline{b, "out", feedTopic(t, b.Addr), func() func() { return spawn(t, count, b.Addr, t.TempDir()) }, 1}
	if target.Full() {
		p.instances = 2
	}
	p.check(t)
}

// exactlyOnce are the settings of Kafka Connect with exactly-once sources (KIP-618).
const exactlyOnce = " exactly.once.source.support=enabled plugin.discovery=service_load scheduled.rebalance.max.delay.ms=0 "

// worker adds those for a single node.
const worker = exactlyOnce + `config.storage.replication.factor=1 offset.storage.replication.factor=1 status.storage.replication.factor=1 `

// checkSource runs a source connector in Kafka Connect. It must write to the topic "out".
func checkSource(t *testing.T, partitions int32, connector string, feed func([]string)) {
	if !target.Full() {
		t.Skip("full form only")
	}
	b := target.Start(t, target.Options{Set: single})
	create(t, b.Addr, partitions, "out")
	pipeline{b, "out", feed, connectWorker(t, b.Addr, connector, worker+`
		key.converter=org.apache.kafka.connect.storage.StringConverter value.converter=org.apache.kafka.connect.storage.StringConverter`), 1}.check(t)
}

// connectWorker returns a function that starts Kafka Connect with one connector.
func connectWorker(t *testing.T, brokers, connector, settings string) (start func() (kill func())) {
	port, err := target.FreePort()
	must(t, err)
	url := fmt.Sprint("http://127.0.0.1:", port)
	config := properties(t, settings+" bootstrap.servers="+brokers+" listeners="+url+` group.id=connect
		config.storage.topic=configs offset.storage.topic=offsets status.storage.topic=status`)
	return func() func() {
		kill := spawn(t, tool(t, "connect.cli.ConnectDistributed"), config)
		putConnector(t, url, connector)
		return kill
	}
}

func TestConnectFile(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "numbers"))
	must(t, err)
	defer file.Close()
	connector := fmt.Sprintf(`{"connector.class": "FileStreamSource", "file": %q, "topic": "out", "batch.size": "200", "exactly.once.support": "required"}`, file.Name())
	checkSource(t, 2, connector, func(numbers []string) { fmt.Fprintln(file, strings.Join(numbers, "\n")) })
}

// The generator of Kafka's system tests counts on from its committed offset. It never pauses, so
// the faults meet open transactions.
func TestConnectGenerator(t *testing.T) {
	checkSource(t, 1, `{"connector.class": "VerifiableSourceConnector", "topic": "out", "throughput": "3000",
		"transaction.boundary": "interval", "transaction.boundary.interval.ms": "200"}`, func([]string) {})
}

// putConnector repeats the request until the worker is ready.
func putConnector(t *testing.T, url, config string) {
	await(t, func() error {
		req, _ := http.NewRequestWithContext(patiently(t), http.MethodPut, url+"/connectors/numbers/config", strings.NewReader(config))
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); resp.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("%s: %s", resp.Status, body)
		}
		return nil
	})
}

func TestMirrorMaker(t *testing.T) {
	if !target.Full() {
		t.Skip("full form only")
	}
	from, to := target.Start(t, target.Options{Set: single}), target.Start(t, target.Options{Set: single})
	port, err := target.FreePort()
	must(t, err)
	config := properties(t, worker+fmt.Sprintf(`clusters=a,b a.bootstrap.servers=%s b.bootstrap.servers=%s listeners=http://127.0.0.1:%d
		a->b.enabled=true a->b.topics=in b.exactly.once.source.support=enabled b.scheduled.rebalance.max.delay.ms=0 dedicated.mode.enable.internal.rest=true
		emit.heartbeats.enabled=false emit.checkpoints.enabled=false replication.factor=1 offset-syncs.topic.replication.factor=1
		heartbeats.topic.replication.factor=1 checkpoints.topic.replication.factor=1`, from.Addr, to.Addr, port))
	create(t, to.Addr, 2, "a.in")
	pipeline{to, "a.in", feedTopic(t, from.Addr), func() func() { return spawn(t, tool(t, "connect.mirror.MirrorMaker"), config) }, 1}.check(t)
}

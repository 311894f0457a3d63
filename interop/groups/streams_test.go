package groups

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestKafkaStreams runs an application with repartitioning, state, windows and a
// join, exactly once. A second instance joins and gets standbys, the first is
// killed, and the broker is killed. Interactive queries must find the live
// instances and the exact counts.
func TestKafkaStreams(t *testing.T) {
	for _, protocol := range []string{"streams", classic} {
		if protocol == classic && !target.Full() {
			continue
		}
		t.Run(protocol, func(t *testing.T) {
			app := startApplication(t, protocol, target.Start(t, target.Options{Set: streamsSettings}))
			a := app.start("a")
			app.write()
			a.await("hosts=[a] sum=100")
			if target.Long() {
				b := app.start("b")
				app.write()
				a.await("hosts=[a, b] sum=200")
				b.await("hosts=[a, b] sum=200")
				a.kill()
				app.write()
				b.await("hosts=[b] sum=300")
				app.broker.Kill()
				if err := app.broker.Up(); err != nil {
					t.Fatal(err)
				}
				app.write()
				b.await("hosts=[b] sum=400")
			}
			app.awaitOutput()
		})
	}
}

type application struct {
	t       *testing.T
	broker  *target.Broker
	client  *kgo.Client
	argv    []string
	written int
}

// streamsSettings have a short session, so that the tasks of a killed instance move
// soon. A live instance that misses it joins again, and the results are the same.
var streamsSettings = slices.Concat(settings, []string{
	"group.streams.min.session.timeout.ms=1000", "group.streams.session.timeout.ms=6000",
	"group.streams.min.heartbeat.interval.ms=100", "group.streams.heartbeat.interval.ms=200",
	"group.streams.initial.rebalance.delay.ms=100", "group.streams.num.standby.replicas=1",
	"transaction.state.log.num.partitions=2", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
})

func startApplication(t *testing.T, protocol string, nodes ...*target.Broker) *application {
	java, addrs := clients.Java(t, "StreamsWorker"), target.Cluster(nodes).Addrs()
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250*time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	for _, topic := range []string{"words", "counts"} {
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 4, -1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	client.AddConsumeTopics("counts")
	argv := slices.Concat(java.Argv, []string{
		"bootstrap.servers=" + strings.Join(addrs, ","), "application.id=counter", "group.protocol=" + protocol,
		"processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0",
	})
	if protocol == classic {
		argv = append(argv, "session.timeout.ms=6000", "heartbeat.interval.ms=200", "num.standby.replicas=1")
	}
	return &application{t: t, broker: nodes[0], client: client, argv: argv}
}

// write produces 100 words. They have one timestamp, so none is late for its window.
func (a *application) write() {
	var records []*kgo.Record
	for i := range 100 {
		records = append(records, &kgo.Record{Topic: "words", Key: fmt.Append(nil, i), Value: fmt.Append(nil, "word", i%10), Timestamp: wordTime})
	}
	if err := a.client.ProduceSync(a.t.Context(), records...).FirstErr(); err != nil {
		a.t.Fatal(err)
	}
	a.written += len(records)
}

var wordTime = time.Now()

// awaitOutput waits until the join has reported the last count of each word.
func (a *application) awaitOutput() {
	ctx, cancel := context.WithTimeout(a.t.Context(), 2*stepLimit)
	defer cancel()
	for done := map[string]bool{}; len(done) < 10; {
		a.client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if string(r.Value) == fmt.Sprintf("%d of %[1]d", a.written/10) {
				done[string(r.Key)] = true
			}
		})
		if ctx.Err() != nil {
			a.t.Fatalf("only these words have their last count: %v", done)
		}
	}
}

type instance struct {
	t    *testing.T
	log  string
	kill func()
}

func (a *application) start(host string) *instance {
	dir := a.t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		a.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(a.argv[0], slices.Concat(a.argv[1:], []string{"application.server=" + host + ":1", "state.dir=" + dir})...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	i := &instance{a.t, log.Name(), func() {
		cmd.Process.Kill()
		cmd.Wait()
	}}
	a.t.Cleanup(i.kill)
	return i
}

// await waits until the instance has printed a line.
func (i *instance) await(line string) {
	i.t.Helper()
	began := time.Now()
	for range time.Tick(50 * time.Millisecond) {
		printed, err := os.ReadFile(i.log)
		if bytes.Contains(printed, []byte(line+"\n")) {
			break
		}
		if err != nil || time.Since(began) > 2*stepLimit {
			i.t.Fatalf("no line %q (%v) in\n%s", line, err, printed)
		}
	}
	i.t.Logf("%5.1f s until %s", time.Since(began).Seconds(), line)
}

package txn

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

// single are the settings of a single node, also for Kafka.
var single = []string{
	"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
	"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1",
}

// replicated are the settings of three nodes that may lose one.
var replicated = []string{
	"min.insync.replicas=2", "offsets.topic.replication.factor=3", "offsets.topic.num.partitions=3",
	"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", "transaction.state.log.num.partitions=3",
}

// replace starts a killed node, and kills another one when the cluster is healthy again.
func replace(t *testing.T, down, next *target.Broker) {
	t.Helper()
	must(t, down.Up())
	binary, _ := target.Binary()
	await(t, func() error { return target.Run(binary, "cluster", "health", "-b", down.Addr) })
	next.Kill()
}

// await repeats a function until it succeeds.
func await(t *testing.T, try func() error) {
	t.Helper()
	ctx, tick := patiently(t), time.Tick(200*time.Millisecond)
	for err := try(); err != nil; err = try() {
		<-tick
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patiently returns the context of one step.
func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func create(t *testing.T, addr string, partitions int32, topics ...string) {
	t.Helper()
	createReplicated(t, addr, partitions, 1, topics...)
}

func createReplicated(t *testing.T, addr string, partitions int32, replicas int16, topics ...string) {
	t.Helper()
	made, err := kadm.NewClient(connect(t, addr)).CreateTopics(patiently(t), partitions, replicas, nil, topics...)
	must(t, err)
	must(t, made.Error())
}

// reader returns a function that reads the next n committed values of a topic.
func reader(t *testing.T, addr, topic string) func(n int) []string {
	client := connect(t, addr, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return func(n int) (values []string) {
		t.Helper()
		for ctx := patiently(t); len(values) < n; {
			client.PollRecords(ctx, n-len(values)).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
			if ctx.Err() != nil {
				t.Fatalf("%s has %d of %d records", topic, len(values), n)
			}
		}
		return values
	}
}

// tool is a main class of Apache Kafka. Connect is that of 4.3, like its connectors.
func tool(t *testing.T, class string) clients.Command {
	if strings.HasPrefix(class, "connect.") {
		return java(filepath.Join(target.Installed(t, "kafka-4.3"), "*"), "org.apache.kafka."+class)
	}
	return java(target.Jars(t), "org.apache.kafka."+class)
}

func java(classPath string, args ...string) clients.Command {
	return clients.Command{Argv: append([]string{
		"java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classPath,
	}, args...)}
}

func command(ctx context.Context, c clients.Command, args []string) (cmd *exec.Cmd, log *bytes.Buffer) {
	cmd, log = exec.CommandContext(ctx, c.Argv[0], slices.Concat(c.Argv[1:], args)...), &bytes.Buffer{}
	cmd.Env, cmd.Stderr = append(os.Environ(), c.Env...), log
	return cmd, log
}

// run returns the output of a program.
func run(t *testing.T, c clients.Command, args ...string) string {
	t.Helper()
	cmd, log := command(patiently(t), c, args)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, log)
	}
	return string(out)
}

// spawn starts a JVM, and returns a function that ends it with SIGKILL.
func spawn(t *testing.T, c clients.Command, args ...string) (kill func()) {
	t.Helper()
	c.Argv = slices.Concat(c.Argv[:1], []string{"-Djava.io.tmpdir=" + t.TempDir()}, c.Argv[1:])
	return spawnUntil(t, os.Kill, c, args...)
}

// spawnUntil starts a program, and returns a function that ends it with a signal.
func spawnUntil(t *testing.T, signal os.Signal, c clients.Command, args ...string) (kill func()) {
	t.Helper()
	cmd, log := command(context.Background(), c, args)
	must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		cmd.Process.Signal(signal)
		cmd.Wait()
	})
	t.Cleanup(func() {
		kill()
		if t.Failed() {
			t.Logf("%s", log.Bytes()[max(0, log.Len()-4000):])
		}
	})
	return kill
}

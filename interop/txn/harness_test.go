package txn

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"slices"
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
	made, err := kadm.NewClient(connect(t, addr)).CreateTopics(patiently(t), partitions, 1, nil, topics...)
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

// tool is a main class of Apache Kafka.
func tool(t *testing.T, class string) clients.Command {
	return clients.Command{Argv: []string{
		"java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", target.Jars(t), "org.apache.kafka." + class,
	}}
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
	cmd, log := command(t.Context(), c, args)
	must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	t.Cleanup(func() {
		if kill(); t.Failed() {
			t.Logf("%s", log.Bytes()[max(0, log.Len()-4000):])
		}
	})
	return kill
}

package interop

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// TestReadsToTheEnd runs the commands that read to an end under a quota, and kills their leader meanwhile.
// Kafka and Ottla throttle in different ways.
func TestReadsToTheEnd(t *testing.T) {
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	for _, kind := range []target.Kind{target.Ottla, target.Kafka} {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			set := []string{"offsets.topic.replication.factor=3", "offsets.topic.num.partitions=1", "quota.window.num=5"}
			checkReadsToTheEnd(t, target.StartCluster(t, 3, target.Options{Kind: kind, Set: set}))
		})
	}
}

func checkReadsToTheEnd(t *testing.T, cluster target.Cluster) {
	const records = 20
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	run := func(line string, printed func()) string {
		cmd := exec.CommandContext(ctx, binary, append(strings.Fields(line), "--timeout", "1m", "-b", strings.Join(cluster.Addrs(), ","))...)
		out, log := watchedOutput{printed: printed}, new(target.Output)
		cmd.Stdout, cmd.Stderr = &out, log
		if err := cmd.Run(); err != nil {
			t.Errorf("%s: %v\n%s", line, err, log.Tail(10))
		}
		return out.text.String()
	}
	run("topic create from to -p 1", nil)
	leader := writeLargeBatches(t, cluster, "from", records)
	run("quota set --default-client-id consumer_byte_rate=50000 producer_byte_rate=50000", nil)

	wantAll := func(what, lines string) {
		if got := strings.Count(lines, "\n"); got != records {
			t.Errorf("%s has %d of %d records", what, got, records)
		}
	}
	var running sync.WaitGroup
	file := filepath.Join(t.TempDir(), "from.jsonl")
	running.Go(func() { wantAll("consume", run(`consume from -e -f %k\n -X client.id=a`, nil)) })
	running.Go(func() {
		wantAll("the group", run(`consume from -e -g g -f %k\n -X client.id=b`, sync.OnceFunc(cluster[leader-1].Kill)))
	})
	running.Go(func() { run("copy from to -X client.id=c", nil) })
	running.Go(func() { run("topic export from "+file+" --raw -X client.id=d", nil) })
	running.Go(func() { run("get from k0 -X client.id=e", nil) })
	running.Wait()

	run("quota delete --default-client-id consumer_byte_rate", nil)
	wantAll("the copy", run(`consume to -e -f %k\n`, nil))
	exported, _ := os.ReadFile(file)
	wantAll("the export", string(exported))
}

// writeLargeBatches returns the leader of the topic.
func writeLargeBatches(t *testing.T, cluster target.Cluster, topic string, batches int) int32 {
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.DefaultProduceTopic(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	value, random := make([]byte, 100_000), rand.NewChaCha8([32]byte{})
	for i := range batches {
		random.Read(value)
		if err := cl.ProduceSync(callContext(t), &kgo.Record{Key: fmt.Append(nil, "k", i), Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	leader, _, err := cl.PartitionLeader(topic, 0)
	if err != nil || leader < 1 {
		t.Fatalf("the leader is %d: %v", leader, err)
	}
	return leader
}

type watchedOutput struct {
	text    bytes.Buffer
	printed func()
}

func (w *watchedOutput) Write(p []byte) (int, error) {
	if w.printed != nil {
		w.printed()
	}
	return w.text.Write(p)
}

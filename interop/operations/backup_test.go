package operations

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

const copiedPartitions = 3

func newBackedUpCluster(t *testing.T) *cluster {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	c := newCluster(t, map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2", "num.partitions": strconv.Itoa(copiedPartitions),
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "group.initial.rebalance.delay.ms": "0",
		"ottla.backup.enable": "true", "ottla.backup.interval.ms": "500", "remote.log.manager.task.interval.ms": "500",
	})
	maps.Copy(c.settings, s3test.MinIO(t).Settings("backup"))
	return c
}

func (c *cluster) startWithTopics() {
	c.start(c.add(), c.add(), c.add())
	c.nodes[0].run("ottla topic create input tiered -c remote.storage.enable=true -c internal.segment.bytes=100000 -c local.retention.bytes=1")
	c.nodes[0].run("ottla topic create plain")
}

// A copier writes each record of input to the same partition of two topics, in one transaction
// with its offsets. All disks are destroyed while it runs.
func TestRestoreUnderAnExactlyOnceCopier(t *testing.T) {
	c := newBackedUpCluster(t)
	c.startWithTopics()

	stop, copied := c.startCopying()
	var safe int64
	for _, records := range []int64{5000, 10_000} {
		safe = copied.Load()
		c.awaitPoint()
		c.eventually("copied records", func() bool { return copied.Load() > max(safe, records) })
	}
	for _, n := range c.nodes {
		n.process.Kill()
	}
	stop()
	c.restore()

	input, tiered, plain := c.values("input", "restored"), c.values("tiered", "restored"), c.values("plain", "restored")
	t.Logf("copied before the disaster: %d, restored: %d", copied.Load(), len(slices.Concat(plain...)))
	for p := range copiedPartitions {
		for offset, value := range input[p] {
			if value != inputValue(offset) {
				t.Fatalf("input-%d has %.20q at offset %d", p, value, offset)
			}
		}
		if !slices.Equal(tiered[p], plain[p]) || len(plain[p]) > len(input[p]) || len(slices.Concat(plain...)) < int(safe) {
			t.Fatalf("partition %d: input has %d records, its copies %d and %d; %d were safe in all", p, len(input[p]), len(tiered[p]), len(plain[p]), safe)
		}
	}

	stop, _ = c.startCopying()
	defer stop()
	input = c.values("input", "resumed")
	for _, topic := range []string{"tiered", "plain"} {
		if got := c.readUntil(topic, "resumed"); !slices.EqualFunc(got, input, slices.Equal) {
			t.Errorf("%s has %d records, input %d", topic, len(slices.Concat(got...)), len(slices.Concat(input...)))
		}
	}
	c.nodes[1].run("ottla cluster health --node 1 --wait")
	c.nodes[1].run("ottla bucket verify -c /etc/ottla/server.properties")
}

// While the releases are mixed, they also restore a topic together. At the end all disks are destroyed.
func TestUpgradeWithTieringAndBackup(t *testing.T) {
	released := release(t, target.PreviousRelease)
	c := newBackedUpCluster(t)
	present := c.program
	c.program = released
	c.startWithTopics()
	c.program = present

	stop, copied := c.startCopying()
	progress := func() {
		before := copied.Load()
		c.eventually("copied records", func() bool { return copied.Load() > before+3000 })
		c.awaitPoint()
	}
	for _, n := range c.nodes {
		progress()
		n.run(fmt.Sprint("ottla restore -c /etc/ottla/server.properties --topic tiered --at -0s --as earlier", n.id))
		n.follow("Upgrade and rollback")
	}
	progress()
	input := c.values("input", "upgraded")
	wantCopies := func() {
		for _, topic := range []string{"tiered", "plain"} {
			if got := c.readUntil(topic, "upgraded"); !slices.EqualFunc(got, input, slices.Equal) {
				t.Errorf("%s has %d records, input %d", topic, len(slices.Concat(got...)), len(slices.Concat(input...)))
			}
		}
	}
	wantCopies()
	for _, n := range c.nodes {
		for p, got := range c.values(fmt.Sprint("earlier", n.id), "restored") {
			if len(got) == 0 || len(got) > len(input[p]) || !slices.Equal(got, input[p][:len(got)]) {
				t.Errorf("the %d records of earlier%d-%d are no beginning of the input", len(got), n.id, p)
			}
		}
	}

	c.awaitPoint()
	for _, n := range c.nodes {
		n.process.Kill()
	}
	stop()
	c.restore()
	wantCopies()
	c.nodes[0].run("ottla bucket verify -c /etc/ottla/server.properties")
}

func inputValue(n int) string { return fmt.Sprintf("%-200d", n) }

func (c *cluster) clientOptions(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(c.addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(50_000), kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
}

// startCopying runs a producer of input and the copier, which aborts every fifth transaction.
func (c *cluster) startCopying() (stop func(), copied *atomic.Int64) {
	ctx, cancel := context.WithCancel(c.Context())
	producer := must(kgo.NewClient(c.clientOptions(kgo.WithContext(ctx))...))
	copier := must(kgo.NewGroupTransactSession(c.clientOptions(kgo.WithContext(ctx),
		kgo.TransactionalID("copier"), kgo.ConsumerGroup("copier"), kgo.InstanceID("copier"), kgo.ConsumeTopics("input"))...))
	copied = new(atomic.Int64)
	var clients sync.WaitGroup
	clients.Go(func() {
		for n := 0; ctx.Err() == nil; {
			var records []*kgo.Record
			for ; len(records) < 30; n++ {
				records = append(records, &kgo.Record{Topic: "input", Partition: int32(n % copiedPartitions), Value: []byte(inputValue(n / copiedPartitions))})
			}
			producer.ProduceSync(ctx, records...)
		}
	})
	clients.Go(func() {
		for n := 0; ctx.Err() == nil && copier.Begin() == nil; n++ {
			var copies []*kgo.Record
			for r := range copier.PollRecords(ctx, 500).RecordsAll() {
				copies = append(copies, &kgo.Record{Topic: "tiered", Partition: r.Partition, Value: r.Value}, &kgo.Record{Topic: "plain", Partition: r.Partition, Value: r.Value})
			}
			commit := copier.ProduceSync(ctx, copies...).FirstErr() == nil && n%5 != 4
			if committed, _ := copier.End(ctx, kgo.TransactionEndTry(commit)); committed {
				copied.Add(int64(len(copies) / 2))
			}
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		producer.Close()
		copier.Close()
		clients.Wait()
	})
	c.Cleanup(stop)
	return stop, copied
}

// awaitPoint waits for a point that was begun after the call: the second that appears.
func (c *cluster) awaitPoint(meanwhile ...string) {
	count := func() (n int) {
		var listed struct{ Clusters []struct{ Points []any } }
		c.check(json.Unmarshal([]byte(c.nodes[0].run("ottla bucket points -c /etc/ottla/server.properties --format json")), &listed))
		for _, cluster := range listed.Clusters {
			n += len(cluster.Points)
		}
		return n
	}
	before := count()
	c.eventually("a restore point", func() bool {
		for _, command := range meanwhile {
			c.nodes[0].run(command)
		}
		return count() >= before+2
	})
}

// restore gives the killed nodes new disks, and starts them.
func (c *cluster) restore() {
	command := "ottla restore -c /etc/ottla/server.properties"
	for _, n := range c.nodes {
		c.check(os.RemoveAll(n.data()))
	}
	var first struct {
		Plan   string
		Copied int64 `json:"bucket_bytes"`
	}
	c.check(json.Unmarshal([]byte(c.nodes[0].run(command+" --format json")), &first))
	if first.Copied == 0 {
		c.Fatal("no record stays in the bucket")
	}
	for _, n := range c.nodes[1:] {
		n.run(command + " --plan " + first.Plan)
	}
	c.start(c.nodes...)
}

// values appends a word to each partition, and returns the committed values before it.
func (c *cluster) values(topic, word string) [][]string {
	client := must(kgo.NewClient(c.clientOptions()...))
	defer client.Close()
	for p := range int32(copiedPartitions) {
		c.check(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Partition: p, Value: []byte(word)}).FirstErr())
	}
	return c.readUntil(topic, word)
}

// readUntil leaves out earlier words.
func (c *cluster) readUntil(topic, word string) [][]string {
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()
	client := must(kgo.NewClient(c.clientOptions(kgo.ConsumeTopics(topic))...))
	defer client.Close()
	values, ended := make([][]string, copiedPartitions), map[int32]bool{}
	for len(ended) < copiedPartitions {
		fetches := client.PollFetches(ctx)
		c.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Value) == word {
				ended[r.Partition] = true
			} else if !ended[r.Partition] && len(r.Value) == len(inputValue(0)) {
				values[r.Partition] = append(values[r.Partition], string(r.Value))
			}
		}
	}
	return values
}

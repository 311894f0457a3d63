package damage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/migration"
	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

const (
	// limit is how long a step may take on a busy machine.
	limit = 2 * time.Minute
	group = "billing"
	// replaced begins the values that compaction may remove.
	replaced = "replaced"
	// repairLine is what a node logs for each damaged file.
	repairLine = "found a damaged file"
)

// topics have one partition each. Most get a new segment in each round of writes.
var topics = map[string]map[string]*string{
	"plain":         {"segment.ms": new("300")},
	"trimmed":       {"segment.ms": new("300")},
	"transactional": {"segment.ms": new("300")},
	"compacted":     {"segment.ms": new("300"), "cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("0.01")},
	// Its first segment begins with a record that is older than the retention. Only the later ones keep it.
	"aged": {"segment.bytes": new("1048576"), "segment.ms": new("9000000000"), "retention.ms": new("-1")},
}

// cluster is three combined nodes, and what their clients must find.
type cluster struct {
	*migration.Cluster
	t     *testing.T
	admin *kadm.Client
	// want has the value of each offset that a read_committed consumer must get, by topic.
	want   map[string]map[int64]string
	rounds int64
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// newCluster returns a running cluster whose logs have several segments and leader epochs.
func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, want: map[string]map[int64]string{}, Cluster: migration.New(t, migration.Options{Combined: 3, Set: []string{
		"min.insync.replicas=2", "log.index.interval.bytes=100", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=300", "log.cleaner.backoff.ms=300",
		"ottla.journal.bytes=262144",
		"log.segment.delete.delay.ms=0", "broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500", "metadata.log.max.record.bytes.between.snapshots=5000",
	}})}
	c.Start(migration.Ottla, c.Nodes...)
	c.AwaitISRs()
	c.admin = kadm.NewClient(c.client())
	for topic, configs := range topics {
		_, err := c.admin.CreateTopic(t.Context(), 1, 3, configs, topic)
		c.check(err)
		c.want[topic] = map[int64]string{}
	}
	producer := c.client()
	c.produce(producer, &kgo.Record{Topic: "aged", Value: []byte("old"), Timestamp: time.Now().AddDate(0, 0, -8)})
	for i := range 12 {
		c.produce(producer, &kgo.Record{Topic: "aged", Value: fmt.Appendf(nil, "%-100000d", i)})
	}
	c.setRetention("aged", 7*24*time.Hour)
	for _, n := range slices.Backward(c.Nodes) {
		c.lead(n)
		c.write()
	}
	return c
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	return c.Client(append(opts, kgo.MetadataMinAge(50*time.Millisecond), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.UnknownTopicRetries(-1))...)
}

func (c *cluster) setRetention(topic string, d time.Duration) {
	c.Eventually("a new retention", func() error {
		altered, err := c.admin.AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new(fmt.Sprint(d.Milliseconds()))}}, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

func (c *cluster) produce(producer *kgo.Client, r *kgo.Record) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	c.check(producer.ProduceSync(ctx, r).FirstErr())
	if value := string(r.Value); !strings.HasPrefix(value, "aborted") && !strings.HasPrefix(value, replaced) {
		c.want[r.Topic][r.Offset] = value
	}
}

// write is one round: records for all topics, an aborted and a committed transaction, a trim, and a group's commit.
func (c *cluster) write() {
	c.rounds++
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	plain, transactor := c.client(), c.client(kgo.TransactionalID("shop"))
	defer plain.Close()
	defer transactor.Close()
	for i := range 5 {
		value := fmt.Appendf(nil, "round-%d-%d", c.rounds, i)
		c.produce(plain, &kgo.Record{Topic: "compacted", Key: []byte("same"), Value: fmt.Appendf(nil, "%s-%s", replaced, value)})
		for _, topic := range []string{"plain", "trimmed", "compacted"} {
			c.produce(plain, &kgo.Record{Topic: topic, Key: value, Value: value})
		}
	}
	for _, outcome := range []string{"aborted", "committed"} {
		c.check(transactor.BeginTransaction())
		c.produce(transactor, &kgo.Record{Topic: "transactional", Value: fmt.Append(nil, outcome, c.rounds)})
		c.check(transactor.EndTransaction(ctx, outcome == "committed"))
	}
	var start, committed kadm.Offsets
	start.AddOffset("trimmed", 0, 2*c.rounds, -1)
	c.Eventually("the trim", func() error {
		deleted, err := c.admin.DeleteRecords(ctx, start)
		return errors.Join(err, deleted.Error())
	})
	maps.DeleteFunc(c.want["trimmed"], func(offset int64, _ string) bool { return offset < 2*c.rounds })
	committed.AddOffset("plain", 0, c.rounds, -1)
	c.Eventually("the commit", func() error { return kadm.NewClient(plain).CommitAllOffsets(ctx, group, committed) })
}

// verify reads all topics from their leaders. It fails for a record that is missing, changed, aborted or trimmed.
func (c *cluster) verify() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	consumer := c.client(kgo.ConsumeTopics(slices.Collect(maps.Keys(topics))...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer consumer.Close()
	unread := map[string][]int64{}
	for topic, values := range c.want {
		if len(values) > 0 {
			unread[topic] = slices.Sorted(maps.Keys(values))
		}
	}
	for len(unread) > 0 {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			c.t.Fatalf("these offsets cannot be read: %v", unread)
		}
		for r := range fetches.RecordsAll() {
			switch want, next := c.want[r.Topic][r.Offset], unread[r.Topic]; {
			case strings.HasPrefix(string(r.Value), replaced):
			case want != string(r.Value) || len(next) == 0:
				c.t.Fatalf("%s has %.20q at offset %d, want %.20q", r.Topic, r.Value, r.Offset, want)
			case r.Offset != next[0]:
				c.t.Fatalf("%s lacks the offsets from %d to %d", r.Topic, next[0], r.Offset-1)
			case len(next) == 1:
				delete(unread, r.Topic)
			default:
				unread[r.Topic] = next[1:]
			}
		}
	}
	c.Eventually("the group's offset", func() error {
		offsets, err := kadm.NewClient(consumer).FetchOffsets(ctx, group) // an older client may remember a dead coordinator
		if got, _ := offsets.Lookup("plain", 0); err == nil && got.At != c.rounds {
			c.t.Fatalf("the group is at offset %d, want %d", got.At, c.rounds)
		}
		return err
	})
}

// lead makes a node the leader of all partitions.
func (c *cluster) lead(n *migration.Node) {
	c.t.Helper()
	c.Eventually(fmt.Sprint(n, " to lead"), func() error { return c.tryLead(n) })
}

func (c *cluster) tryLead(n *migration.Node) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	listed, err := c.admin.ListTopicsWithInternal(ctx)
	var orders kadm.AlterPartitionAssignmentsReq
	listed.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader != n.ID || len(p.ISR) < 3 {
			orders.Assign(p.Topic, p.Partition, []int32{n.ID, n.ID%3 + 1, (n.ID+1)%3 + 1})
			err = fmt.Errorf("%s-%d has the leader %d and the ISR %v", p.Topic, p.Partition, p.Leader, p.ISR)
		}
	})
	if len(orders) > 0 {
		_, assignErr := c.admin.AlterPartitionAssignments(ctx, orders)
		_, electErr := c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		return errors.Join(err, assignErr, electErr)
	}
	return err
}

// wantNoRepair fails if the present process of a node has reported a damaged file.
func (c *cluster) wantNoRepair(nodes ...*migration.Node) {
	c.t.Helper()
	for _, n := range nodes {
		for line := range strings.Lines(n.Log()) {
			if strings.Contains(line, repairLine) {
				c.t.Errorf("%v has no damage, and logs: %s", n, line)
			}
		}
	}
}

// healthy asks the operator's command, which fails while a replica lags or has damaged records, or a node does not vote.
func (c *cluster) healthy() error {
	program, err := target.Binary()
	c.check(err)
	if out, err := exec.Command(program, "cluster", "health", "--timeout", "5s", "-b", strings.Join(c.Addrs(), ",")).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

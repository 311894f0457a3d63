// Package clienttest runs a cluster in virtual time, for the tests of package client and of the procedures on it.
package clienttest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/broker"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/fetch"
	"ottla/internal/objstore"
	"ottla/internal/testkit/memnet"
	"ottla/internal/vfs"
)

// Rig is a cluster in a bubble. Node 1 runs on the host n1.
type Rig struct {
	*testing.T
	Net    *memnet.Network
	Hosts  map[int32]*memnet.Host
	Bucket *objstore.Faulty
	client.Cluster
	Kafka *kgo.Client // it writes to the partition that a record names
	Admin *kadm.Client
}

// Patience is the timeout of a step in a test.
const Patience = 20 * time.Second

// OnNodes runs a test on a new cluster. Each of set is a broker config, as "name=value".
func OnNodes(t *testing.T, nodes int32, test func(r *Rig), set ...string) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &Rig{T: t, Net: memnet.New(), Hosts: map[int32]*memnet.Host{}, Bucket: objstore.NewFaulty(objstore.NewMem(), nil)}
		var voters []string
		for id := int32(1); id <= nodes; id++ {
			r.Hosts[id], voters = r.Net.Host(fmt.Sprint("n", id)), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
		}
		var starts sync.WaitGroup
		for id := range r.Hosts {
			starts.Go(func() { r.start(id, append([]string{"controller.quorum.voters=" + strings.Join(voters, ",")}, set...)) })
		}
		starts.Wait()
		if t.Failed() {
			return
		}
		r.Options = []kgo.Opt{kgo.SeedBrokers("n1:9092"), kgo.Dialer(r.Net.Host("outside").Dial), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50 * time.Millisecond)}
		r.Kafka = r.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(4<<20))
		r.Admin = kadm.NewClient(r.Kafka)
		time.Sleep(time.Second) // until the nodes know of each other
		test(r)
	})
}

func (r *Rig) start(id int32, set []string) {
	flags := map[string]string{
		"node.id": strconv.Itoa(int(id)), "log.dirs": "/data", "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "ottla.http.listener": "none",
		"ottla.disk.reserve.bytes": "0", "ottla.durability": "page-cache", "default.replication.factor": strconv.Itoa(len(r.Hosts)),
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"log.retention.check.interval.ms": "1000", "log.initial.task.delay.ms": "1000", "log.cleaner.backoff.ms": "1000",
	}
	for _, setting := range set {
		name, value, _ := strings.Cut(setting, "=")
		flags[name] = value
	}
	cfg, err := config.Load(config.Sources{Flags: flags})
	if err != nil {
		r.Error(err)
		return
	}
	host, began := r.Hosts[id], time.Now()
	env := broker.Env{
		Now: time.Now, Elapsed: func() time.Duration { return time.Since(began) }, FS: vfs.NewMem(), Seed: uint64(id), Log: slog.New(slog.DiscardHandler),
		Listen: host.Listen, Dial: host.Dial, Resolve: host.Resolve, Hostname: host.Hostname,
	}
	if flags["ottla.bucket.url"] != "" {
		env.Bucket = r.Bucket
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	node, err := broker.Start(ctx, cfg, env)
	if err != nil {
		r.Error(err)
		return
	}
	r.Cleanup(func() { _ = node.Close() })
}

// Check ends the test at an error.
func (r *Rig) Check(_ any, err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// NewClient returns a client that is closed with the test.
func (r *Rig) NewClient(opts ...kgo.Opt) *kgo.Client {
	cl, err := r.Connect(r.Context(), opts...)
	r.Check(nil, err)
	r.Cleanup(cl.Close)
	return cl
}

// Await waits for a condition.
func (r *Rig) Await(what string, holds func() bool) {
	r.Helper()
	for end := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			r.Fatal("waited in vain for ", what)
		}
	}
}

// Create creates a topic. Each config is "name=value".
func (r *Rig) Create(topic string, partitions int32, configs ...string) {
	r.Helper()
	set := map[string]*string{}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		set[name] = &value
	}
	r.Check(r.Admin.CreateTopic(r.Context(), partitions, -1, set, topic))
	synctest.Wait()
}

// PlaceOn creates a topic with these replicas for each partition. The first replica leads.
func (r *Rig) PlaceOn(topic string, replicas ...[]int32) {
	r.Create(topic, int32(len(replicas)))
	var moves kadm.AlterPartitionAssignmentsReq
	for number, brokers := range replicas {
		moves.Assign(topic, int32(number), brokers)
	}
	r.Check(r.Admin.AlterPartitionAssignments(r.Context(), moves))
	Elapse(5 * time.Second)
	r.Check(r.Admin.ElectLeaders(r.Context(), kadm.ElectPreferredReplica, nil))
	Elapse(time.Second)
}

// Recreate deletes a topic, and creates it again.
func (r *Rig) Recreate(topic string, partitions int32, configs ...string) {
	r.Helper()
	r.Check(r.Admin.DeleteTopic(r.Context(), topic))
	r.Kafka.PurgeTopicsFromClient(topic)
	time.Sleep(time.Second)
	r.Create(topic, partitions, configs...)
}

// Write takes records as "key=value", and tombstones as "key". Each is a batch, and later than the one before.
func (r *Rig) Write(cl *kgo.Client, topic string, partition int32, records ...string) {
	r.Helper()
	for _, text := range records {
		key, value, hasValue := strings.Cut(text, "=")
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key)}
		if hasValue {
			record.Value = []byte(value)
		}
		r.Check(nil, cl.ProduceSync(r.Context(), record).FirstErr())
		time.Sleep(time.Millisecond)
	}
}

// Fillers returns records with keys of their own.
func Fillers(prefix string, n int) (records []string) {
	for i := range n {
		records = append(records, fmt.Sprintf("%s%d=%-100d", prefix, i, i))
	}
	return records
}

// Committed returns what a consumer with read_committed gets, by partition and offset.
func (r *Rig) Committed(topic string) (records []*kgo.Record) {
	r.Helper()
	synctest.Wait() // for the markers
	cl, err := r.Connect(r.Context(), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(fetch.Wait))
	r.Check(nil, err)
	defer cl.Close()
	plan, err := client.PlanRead(r.Context(), cl, client.Selection{Topics: []string{topic}, Span: client.Span{From: client.AtStart, Until: client.AtEnd}, Committed: true})
	r.Check(nil, err)
	reader := fetch.Reader{Client: cl, Left: plan, Each: func(record *kgo.Record, _ int32) error {
		records = append(records, record)
		return nil
	}}
	r.Check(nil, reader.Run(r.Context()))
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return records
}

// Elapse advances the time of the bubble.
func Elapse(d time.Duration) { time.Sleep(d) }

// LimitAll sets a quota for each client id.
func (r *Rig) LimitAll(quota string, rate float64) {
	r.Check(r.Admin.AlterClientQuotas(r.Context(), []kadm.AlterClientQuotaEntry{
		{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: quota, Value: rate}}},
	}))
	Elapse(time.Second)
}

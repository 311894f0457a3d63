package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
	"ottla/internal/testkit/workload"
	"ottla/interop/clients"
	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

// patience is how long the cluster may take to work again, on a busy machine.
const patience = 2 * time.Minute

// shortFaults is how many of the faults the long form of the tests injects.
const shortFaults = 4

// TestChaos injects faults for OTTLA_CHAOS_MINUTES: each fault once, then random ones.
// OTTLA_CHAOS_NODES lists the sizes of independent clusters. Java's client and
// librdkafka write to the first one, too.
// Without minutes, the long form injects the first faults and the full form all.
func TestChaos(t *testing.T) {
	minutes, _ := strconv.ParseFloat(os.Getenv("OTTLA_CHAOS_MINUTES"), 64)
	sizes := strings.Split(cmp.Or(os.Getenv("OTTLA_CHAOS_NODES"), "3"), ",")
	if minutes == 0 && !target.Long() || target.Default() != target.Ottla {
		t.Skip("make chaos and make test-long run it")
	}
	cluster, err := strconv.Atoi(os.Getenv(insideEnv))
	if err != nil {
		runClusters(t, len(sizes))
		return
	}
	size, err := strconv.Atoi(sizes[cluster])
	must(t, err)
	nodes := startCluster(t, size)
	load, bootstrap := startLoad(t, nodes)
	await(t, load.AwaitProgress)
	least, stopOthers := shortFaults, func() {}
	if minutes > 0 || target.Full() {
		if least = len(faults); cluster == 0 {
			stopOthers = startOtherClients(t, bootstrap, &load.History)
		}
	}

	start := time.Now()
	for i := 0; (i < least || time.Since(start).Minutes() < minutes) && len(load.History.Anomalies()) == 0; i++ {
		f := faults[rand.N(len(faults))]
		if i < len(faults) {
			f = faults[i]
		}
		inject(t, f, nodes)
		// Later faults often meet a cluster that has not recovered yet.
		if i < len(faults) || rand.N(2) == 0 {
			await(t, load.AwaitProgress)
		}
	}
	await(t, load.AwaitProgress)
	stopOthers()
	await(t, load.Finish)
	for _, anomaly := range load.History.Anomalies() {
		t.Error(anomaly)
	}
	t.Logf("successful operations on %d nodes in %v: %v", size, time.Since(start).Round(time.Second), load.Operations())
}

func inject(t *testing.T, f fault, nodes []*node) {
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	lasts := 500*time.Millisecond + rand.N(5*time.Second)
	t.Logf("%s %s (%s) for %v", time.Now().Format(time.TimeOnly), f.name, nodes[0].name, lasts.Round(time.Millisecond))
	end := f.begin(nodes)
	<-time.After(lasts)
	end()
	for _, n := range nodes {
		n.check()
	}
}

func await(t *testing.T, wait func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, wait(ctx))
}

// pace is the mean pause between two operations of a client.
func pace(t *testing.T) time.Duration {
	d, err := time.ParseDuration(cmp.Or(os.Getenv("OTTLA_CHAOS_PACE"), "50ms"))
	must(t, err)
	return d
}

func startLoad(t *testing.T, nodes []*node) (load *workload.Workload, bootstrap string) {
	var log target.Output
	o := workload.Options{Clients: append(workload.Kinds(), "member", "copier"), Pace: pace(t), Seed: rand.Uint64(), Log: &log}
	for _, n := range nodes {
		o.Brokers = append(o.Brokers, n.id)
	}
	bootstrap = bootstrapOf(nodes)
	o.Connect = []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.DialTimeout(2 * time.Second)}
	if l := target.LoginAt(bootstrap); l != nil {
		o.Connect = append(o.Connect, kgo.DialTLSConfig(l.TLS), kgo.SASL(l.SASL))
	}
	load = workload.Start(o)
	t.Cleanup(func() {
		load.Stop()
		if t.Failed() {
			t.Logf("the last errors of the clients:\n%s", log.Tail(60))
		}
	})
	return load, bootstrap
}

// startOtherClients lets Java's client and librdkafka write and read.
func startOtherClients(t *testing.T, bootstrap string, h *history.History) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, factory := range clients.All() {
		if factory.Name != "java" && factory.Name != "confluent-kafka" {
			continue
		}
		client, pause := factory.Start(t, bootstrap), 6*pace(t)
		running.Go(func() {
			rounds := 0
			for i, tick := 0, time.Tick(pause); ctx.Err() == nil; i++ {
				if err := writeAndRead(client, fmt.Sprint(factory.Name, ".", i), h); err != nil {
					t.Logf("%s: %.200s", factory.Name, err)
				} else {
					rounds++
				}
				<-tick
			}
			t.Logf("%s wrote and read %d times", factory.Name, rounds)
			if rounds == 0 {
				t.Fail()
			}
		})
	}
	stop = all(cancel, running.Wait)
	t.Cleanup(stop)
	return stop
}

// writeAndRead writes records with a new idempotent producer, and reads the first
// one at its offset.
func writeAndRead(client clients.Client, producer string, h *history.History) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	to := history.Partition{Topic: workload.Topic, ID: rand.Int32N(workload.Partitions)}
	records := make([]clients.Record, 10)
	for i := range records {
		records[i].Value = fmt.Append(nil, h.Send(history.Send{To: to, Producer: producer}))
	}
	offsets, err := client.Produce(ctx, clients.Produce{Topic: to.Topic, Partition: int(to.ID), Acks: "all", Codec: "lz4", Idempotent: true, Records: records})
	if err != nil {
		return err
	}
	for i, offset := range offsets {
		h.Acked(workload.ParseValue(records[i].Value), offset)
	}
	got, err := client.Consume(ctx, clients.Consume{Topic: to.Topic, Partition: int(to.ID), Offset: offsets[0], Count: 1})
	if err == nil && string(got[0].Value) != string(records[0].Value) {
		h.Report("inconsistent-offsets", "%s wrote %s at %v@%d and read %s", producer, records[0].Value, to, offsets[0], got[0].Value)
	}
	return err
}

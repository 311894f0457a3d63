package mirror

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// TestBench prints figures and judges none. All clusters are one node of Ottla.
// OTTLA_BENCH_PERCENT scales the sizes.
func TestBench(t *testing.T) {
	if os.Getenv("OTTLA_BENCH") != "mirror" {
		t.Skip("only with OTTLA_BENCH=mirror")
	}
	t.Setenv("OTTLA_TEST", "long")
	percent := must(strconv.Atoi(cmp.Or(os.Getenv("OTTLA_BENCH_PERCENT"), "100")))
	t.Run("cpu", func(t *testing.T) { benchCPU(t, 20_000*percent) })
	t.Run("throughput", func(t *testing.T) { benchThroughput(t, 20_000*percent) })
	t.Run("lag", func(t *testing.T) { benchLag(t, 30*percent) })
	t.Run("promotion", func(t *testing.T) { benchPromotion(t, 10*percent) })
	t.Run("cuts", func(t *testing.T) { benchCuts(t, time.Duration(percent)*40*time.Millisecond) })
	t.Run("return", func(t *testing.T) { benchReturn(t, 2_000*percent) })
}

// halfRoundTrip is the delay of a distant link in each direction.
const halfRoundTrip = 25 * time.Millisecond

// fill writes events of about 1 kB to the topic "events", with lz4.
func (c *cluster) fill(records int) {
	random, values := rand.New(rand.NewPCG(1, 2)), make([][]byte, 4096)
	for i := range values {
		for len(values[i]) < 1000 {
			values[i] = fmt.Appendf(values[i], `{"user":%d,"action":"view","page":"/items/%d","status":"ok"}`, random.IntN(1e6), random.IntN(1e4))
		}
	}
	client := c.Client(kgo.DefaultProduceTopic("events"), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(256<<10))
	defer client.Close()
	var failed atomic.Int64
	for i := range records {
		client.Produce(c.t.Context(), kgo.SliceRecord(values[i%len(values)]), func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Add(1)
			}
		})
	}
	c.check(client.Flush(c.t.Context()))
	if failed.Load() > 0 {
		c.t.Fatalf("%d records are not written", failed.Load())
	}
}

// benchCPU lets the mirror and then MirrorMaker 2 follow the same load. Their start and a first part of the load do not count.
func benchCPU(t *testing.T, records int) {
	measure := func(start func(from, to *cluster) (workers []*target.Broker)) (seconds float64) {
		from, to := newOttla(t, 1).up(), newOttla(t, 1).up()
		defer from.Kill(from.Node(1), to.Node(1))
		from.run("ottla topic create events -p 4")
		processes := append(start(from, to), to.Node(1).Broker)
		from.fill(records / 4)
		to.awaitCopy(from, "events")
		for _, p := range processes {
			seconds -= must(target.CPUSeconds(p.PID()))
		}
		from.fill(records)
		to.awaitCopy(from, "events")
		for _, p := range processes {
			seconds += must(target.CPUSeconds(p.PID()))
			p.Kill()
		}
		return seconds
	}
	mirror := measure(func(from, to *cluster) []*target.Broker {
		to.run("ottla mirror create old --from " + from.bootstrap())
		return nil
	})
	maker := measure(func(from, to *cluster) []*target.Broker {
		recipe := regexp.MustCompile("(?s)```properties\n(.*?)```").FindSubmatch(must(os.ReadFile("../../docs/migration.md")))[1]
		settings := strings.NewReplacer("kafka1:9092", from.bootstrap(), "ottla1:9092", to.bootstrap()).Replace(string(recipe))
		// As for throughput: the records stay compressed, and offsets are translated as seldom as by default.
		settings += "new.producer.compression.type=lz4\nnew.producer.batch.size=262144\noffset.lag.max=100\n"
		return []*target.Broker{spawnJava(t, migration.Kafka43, target.DefaultJVM,
			"org.apache.kafka.connect.mirror.MirrorMaker", to.write("mm2.properties", settings), "--clusters", "new")}
	})
	fmt.Printf("CPU for %d records of 1 kB with lz4: mirror %.2f s, MirrorMaker 2 and its target %.2f s, ratio %.3f\n", records, mirror, maker, mirror/maker)
}

// benchThroughput copies a backlog. The bare copy is a loop of fetches that stores nothing.
func benchThroughput(t *testing.T, records int) {
	from, to := newOttla(t, 1), newOttla(t, 1).up()
	link := from.addProxy("PLAINTEXT", halfRoundTrip)
	from.up().run("ottla topic create events -p 1")
	from.fill(records)

	megabytes, began := 0.0, time.Now()
	from.check(fetchAll(link.bootstrap(), "events", 0, 0, func(b batch) { megabytes += float64(len(b)) / 1e6 }))
	bare := megabytes / time.Since(began).Seconds()

	to.run("ottla mirror create old --from " + link.bootstrap())
	began = time.Now()
	for pace := time.Tick(10 * time.Millisecond); time.Since(began) < limit; <-pace { // Eventually would be late
		if got, _ := to.ends("events"); slices.Equal(got, []int64{int64(records)}) {
			break
		}
	}
	to.awaitCopy(from, "events")
	mirror := megabytes / time.Since(began).Seconds()
	fmt.Printf("%.0f MB with a round trip of %v: mirror %.1f MB/s, bare fetches %.1f MB/s, ratio %.2f\n", megabytes, 2*halfRoundTrip, mirror, bare, mirror/bare)
}

// benchLag times 100 records a second from their producer in the source to a consumer of the mirror.
func benchLag(t *testing.T, records int) {
	from, to := newOttla(t, 1), newOttla(t, 1).up()
	link := from.addProxy("PLAINTEXT", halfRoundTrip)
	from.up().run("ottla topic create events -p 4")
	to.run("ottla mirror create old --from " + link.bootstrap())
	to.await("ottla mirror promote old") // all partitions are being fetched

	producer, consumer := from.Client(kgo.DefaultProduceTopic("events"), kgo.ProducerLinger(0)), to.Client(kgo.ConsumeTopics("events"))
	ctx, cancel := context.WithTimeout(t.Context(), limit+time.Duration(records)*10*time.Millisecond)
	defer cancel()
	go func() {
		for i, pace := 0, time.Tick(10*time.Millisecond); ctx.Err() == nil; i++ {
			<-pace
			producer.Produce(ctx, kgo.KeySliceRecord(fmt.Append(nil, i), make([]byte, 1000)), nil)
		}
	}()
	var lags []time.Duration
	for len(lags) < records {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { lags = append(lags, time.Since(r.Timestamp).Round(time.Millisecond)) })
		to.check(ctx.Err())
	}
	slices.Sort(lags)
	fmt.Printf("lag of %d records with a round trip of %v: median %v, p99 %v\n", len(lags), 2*halfRoundTrip, lags[len(lags)/2], lags[len(lags)*99/100])
}

// benchPromotion times the command, for partitions that each have a transaction and a group's offset.
func benchPromotion(t *testing.T, partitions int) {
	from, to := newOttla(t, 1).up(), newOttla(t, 1).up()
	from.run(fmt.Sprint("ottla topic create events -p ", partitions))
	producer := from.Client(kgo.TransactionalID("bench"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "events", Partition: partition, Value: []byte("x")})
	}
	from.check(producer.BeginTransaction())
	from.check(producer.ProduceSync(t.Context(), records...).FirstErr())
	from.check(producer.EndTransaction(t.Context(), kgo.TryCommit))
	from.run(fmt.Sprint("ottla consume events -g billing -c ", partitions, " >/dev/null"))
	to.run("ottla mirror create old --from " + from.bootstrap())
	to.await("ottla mirror promote old")

	began := time.Now()
	to.run("ottla mirror promote old --execute")
	fmt.Printf("promotion of %d partitions: %.2f s\n", partitions, time.Since(began).Seconds())
}

// benchCuts counts the transactions of four producers, in turns without and with consistent cuts. The mirror copies in both.
func benchCuts(t *testing.T, turn time.Duration) {
	from, to := newOttla(t, 1).up(), newOttla(t, 1).up()
	from.run("ottla topic create events -p 4")
	var commits atomic.Int64
	for i := range 4 {
		from.background(func(ctx context.Context, client *kgo.Client) {
			for client.BeginTransaction() == nil && client.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr() == nil && client.EndTransaction(ctx, kgo.TryCommit) == nil {
				commits.Add(1)
			}
		}, kgo.TransactionalID(fmt.Sprint("bench-", i)), kgo.DefaultProduceTopic("events"), kgo.ProducerLinger(0))
	}
	var counts [2]int64
	var oldest float64
	for i := range 12 {
		cuts := (i + 1) / 2 % 2
		to.run("ottla mirror create old --replace --from " + from.bootstrap() + strings.Repeat(" --consistent", cuts))
		if cuts == 1 {
			to.awaitCut()
		}
		before := commits.Load()
		for end, pace := time.Now().Add(turn), time.NewTicker(turn/10); time.Now().Before(end); <-pace.C {
			oldest = max(oldest, must(to.status()).Sync.CutAgeSeconds)
		}
		counts[cuts] += commits.Load() - before
	}
	fmt.Printf("transactions in %v: %d without cuts, %d with them, ratio %.3f; the cut was at most %.1f s old\n",
		6*turn, counts[0], counts[1], float64(counts[1])/float64(counts[0]), oldest)
}

// benchReturn compares what a reversal copies with what the other side has got since its failover.
func benchReturn(t *testing.T, records int) {
	home, standby := newOttla(t, 1), newOttla(t, 1)
	there, back := home.addProxy("PLAINTEXT", 0), standby.addProxy("PLAINTEXT", 0)
	home.up().run("ottla topic create events -p 4")
	standby.up().run("ottla mirror create old --from " + there.bootstrap())
	home.fill(10 * records)
	standby.awaitCopy(home, "events")
	standby.run("ottla mirror pause old")
	home.fill(records / 10)
	standby.run("ottla mirror failover old --execute")
	size := func() (bytes int64) {
		for _, dirs := range must(standby.admin.DescribeAllLogDirs(t.Context(), nil)) {
			dirs.EachPartition(func(p kadm.DescribedLogDirPartition) { bytes += p.Size })
		}
		return bytes
	}
	before := size()
	standby.fill(records)
	written, passed := size()-before, there.passed.Load()
	home.run("ottla mirror reverse old --execute --from " + back.bootstrap())
	home.awaitCopy(standby, "events")
	passed = there.passed.Load() + back.passed.Load() - passed
	fmt.Printf("going home: %d bytes were written meanwhile, and %d crossed the link, ratio %.3f\n", written, passed, float64(passed)/float64(written))
}

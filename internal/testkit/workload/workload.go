// Package workload runs franz-go clients against a cluster that suffers faults,
// and records what they see in a history. The simulator and the chaos test share
// it.
//
// A test calls Start, injects its faults, heals them, and calls AwaitProgress and
// Finish. The kinds of clients are in produce.go, consume.go, compact.go, mix.go, admin.go, delay.go, key_order.go, keep.go and bucket.go.
package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// The topics. The history covers Topic and copiesTopic. churnTopic loses its
// records within seconds.
const (
	Topic       = "data"
	copiesTopic = "copies"
	churnTopic  = "churn"
	// CompactedTopic is compacted every few seconds.
	CompactedTopic = "table"
	// UncleanTopic may lose records. Only an unclean-producer or a Mixer creates it.
	UncleanTopic = "unclean"
	// Partitions is the number of partitions of Topic. The others have one.
	Partitions = 3
)

// kinds are the kinds of clients. Each function is one life of a client. When it
// returns, its connections are closed and it is called again.
var kinds = map[string]func(*client, context.Context) error{
	"producer":        (*client).produceIdempotent,
	"plain-producer":  (*client).producePlain,
	"transactor":      (*client).transact,
	"copier":          (*client).copyExactlyOnce,
	uncleanProducer:   (*client).produceUnclean,
	"churner":         (*client).churn,
	"compactor":       (*client).rewriteKeys,
	"reader":          (*client).read,
	"member":          (*client).readInGroup,
	"sharer":          (*client).readShared,
	"committer":       (*client).commitOffsets,
	"watcher":         (*client).watchEnd,
	"admin":           (*client).createAndDelete,
	"recreator":       (*client).recreate,
	"mover":           (*client).move,
	"rereader":        (*client).reread,
	"eraser":          (*client).erase,
	"tierer":          (*client).switchTiering,
	Configurer:        (*client).configure,
	Mixer:             (*client).mix,
	UncleanMixer:      (*client).mix,
	Delayer:           (*client).sendDelayed,
	Keeper:            (*client).keep,
	KeyWorker:         (*client).workOnKeys,
	durabilityChanger: (*client).changeDurability,
}

const (
	uncleanProducer   = "unclean-producer"
	durabilityChanger = "durability-changer"
)

// Kinds returns the names of all kinds of clients, but for those that let nodes lose
// committed records, the Configurer, the Delayer, the KeyWorker, the Keeper, and those for a cluster with a bucket.
func Kinds() []string {
	special := []string{uncleanProducer, durabilityChanger, Mixer, UncleanMixer, Configurer, Delayer, KeyWorker, Keeper, "rereader", "eraser", "tierer"}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(kinds)), func(kind string) bool { return slices.Contains(special, kind) })
}

// Settings returns the configuration that the nodes need: short sessions, small
// internal topics, and replicas copies of each partition.
func Settings(replicas int) map[string]string {
	factor, minISR := strconv.Itoa(replicas), strconv.Itoa(min(replicas, 2))
	return map[string]string{
		"default.replication.factor": factor, "min.insync.replicas": minISR, "auto.create.topics.enable": "false",
		"offsets.topic.replication.factor": factor, "offsets.topic.num.partitions": "2",
		"transaction.state.log.replication.factor": factor, "transaction.state.log.num.partitions": "2", "transaction.state.log.min.isr": minISR,
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000", "group.initial.rebalance.delay.ms": "0",
		"group.consumer.min.session.timeout.ms": "6000", "group.consumer.session.timeout.ms": "6000",
		"group.consumer.min.heartbeat.interval.ms": "1000", "group.consumer.heartbeat.interval.ms": "1000",
		"share.coordinator.state.topic.replication.factor": factor, "share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.min.isr": minISR,
		"share.coordinator.snapshot.update.records.per.snapshot": "10", "share.coordinator.state.topic.prune.interval.ms": "5000",
		"group.share.min.heartbeat.interval.ms": "1000", "group.share.heartbeat.interval.ms": "1000",
		"group.share.min.record.lock.duration.ms": "5000", "group.share.record.lock.duration.ms": "5000", "group.share.max.delivery.count.limit": "25",
		"log.initial.task.delay.ms": "1000", "log.retention.check.interval.ms": "2000", "log.cleaner.backoff.ms": "5000",
	}
}

// Options describe a workload.
type Options struct {
	// Clients has one of Kinds for each client.
	Clients []string
	// Connect tells franz-go how to reach the cluster.
	Connect []kgo.Opt
	// Brokers are the node ids of all brokers.
	Brokers []int32
	// Tiered are the topics that are created with remote.storage.enable; "recreator" stands for its topics.
	Tiered []string
	// NoShareGroups is for a cluster that has none, as one of Kafka 3.9.
	NoShareGroups bool
	// WrongClocks is set if the nodes may be wrong about the time.
	WrongClocks bool
	// Backoff is ottla.share.retry.backoff.ms of the share group.
	Backoff time.Duration
	// Pace is the mean pause between two operations of a client.
	Pace time.Duration
	Seed uint64
	// Created, if set, is called when the creation of a topic is acknowledged.
	Created func(topicID [16]byte)
	// Log takes the errors of clients, and with Verbose franz-go's own log. Each
	// write is one line.
	Log     io.Writer
	Verbose bool
}

// Workload is a set of running clients.
type Workload struct {
	History history.History

	options Options
	topicID [16]byte // of Topic
	clients []*client
	stop    context.CancelFunc
	running sync.WaitGroup
	slowTo  atomic.Int64 // the end of SlowDown, in Unix ns
	trimmed atomic.Int64
	order   keyOrder
}

// Start creates the topics and starts the clients, both in the background.
func Start(o Options) *Workload {
	w := &Workload{options: o}
	for i, kind := range o.Clients {
		w.clients = append(w.clients, w.newClient(kind, i))
	}
	w.start()
	return w
}

func (w *Workload) start() {
	ctx, stop := context.WithCancel(context.Background())
	w.stop = stop
	setUp := sync.OnceValue(func() error { return w.newClient("setup", -1).retry(ctx, (*client).createTopics) })
	for _, c := range w.clients {
		w.running.Go(func() {
			for err := setUp(); err == nil; {
				err = c.retry(ctx, kinds[c.kind])
			}
		})
	}
}

// Operations returns the number of successful operations by kind of client.
func (w *Workload) Operations() map[string]int {
	counts := map[string]int{}
	for _, c := range w.clients {
		counts[c.kind] += int(c.successes.Load())
	}
	return counts
}

// AwaitProgress waits until every kind of client has had some more successful
// operations. If ctx ends before, the error names the kinds that had not.
func (w *Workload) AwaitProgress(ctx context.Context) error {
	const enough = 3
	waiting := w.Operations()
	for len(waiting) > 0 {
		if !sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("no progress of %s", strings.Join(slices.Sorted(maps.Keys(waiting)), ", "))
		}
		now := w.Operations()
		maps.DeleteFunc(waiting, func(kind string, before int) bool { return now[kind] >= before+enough })
	}
	return nil
}

// SlowDown adds up to half a minute to each pause of a client, for the time d.
func (w *Workload) SlowDown(d time.Duration) { w.slowTo.Store(time.Now().Add(d).UnixNano()) }

// Stop ends the clients and waits for them. It may be called again.
func (w *Workload) Stop() {
	w.stop()
	w.running.Wait()
}

// Finish stops the clients, reads the final state of the cluster and checks the
// history against it. The anomalies are then in History. An error means that the
// state could not be read before ctx ended.
func (w *Workload) Finish(ctx context.Context) error {
	w.Stop()
	last := w.newClient("final", len(w.clients))
	w.History.Calm(transactionTimeout + 10*time.Second)
	return errors.Join(last.retry(ctx, (*client).awaitStable), last.retry(ctx, (*client).checkLogs), last.retry(ctx, (*client).checkTopics), w.checkOwn(ctx))
}

// client is the state of one client over all its lives.
type client struct {
	*Workload
	kind, name string
	rand       *rand.Rand
	lives      int
	kafka      *kgo.Client // of this life
	successes  atomic.Int64
	topics     []topic // what an admin has done
	table      table   // what a compactor has done
	mixed      table   // what a Mixer has written to UncleanTopic
	delays     delays
}

func (w *Workload) newClient(kind string, i int) *client {
	return &client{
		Workload: w, kind: kind, name: fmt.Sprint(kind, i+1), rand: rand.New(rand.NewPCG(w.options.Seed, uint64(i))),
		table: table{readable: map[history.Value]bool{}, committed: map[string]history.Value{}},
		mixed: table{readable: map[history.Value]bool{}},
	}
}

// retry runs lives of the client until one returns nil or ctx ends.
func (c *client) retry(ctx context.Context, life func(*client, context.Context) error) (err error) {
	for c.pause(ctx) {
		c.lives++
		lifetime, end := context.WithCancel(ctx)
		err = life(c, lifetime)
		end()
		if c.kafka != nil {
			c.kafka.Close()
			c.kafka = nil
		}
		if err == nil {
			return nil
		}
		c.note(err)
	}
	return errors.Join(err, ctx.Err())
}

// instance names this life of the client.
func (c *client) instance() string { return fmt.Sprint(c.name, ".", c.lives) }

// note logs an error and reports whether there was none.
func (c *client) note(err error) bool {
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintf(c.options.Log, "%s: %v\n", c.instance(), err)
	}
	return err == nil
}

// requestTimeout is how long a broker may take for a request. The client waits half
// as long again before it gives up the connection. That is short, because its requests
// for a silent broker, also those for metadata, time out one after the other.
const requestTimeout = 2 * time.Second

// with returns the options of every client, followed by more.
func (c *client) with(ctx context.Context, more ...kgo.Opt) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.WithContext(ctx), kgo.ClientID(c.name), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(requestTimeout / 2), kgo.ProduceRequestTimeout(requestTimeout), kgo.RetryTimeout(3 * requestTimeout),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Duration(min(tries+1, 8)) * 50 * time.Millisecond }),
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.MetadataMaxAge(3 * time.Second), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(time.Second),
	}
	if c.options.Verbose {
		prefix := c.instance() + " "
		opts = append(opts, kgo.WithLogger(kgo.BasicLogger(c.options.Log, kgo.LogLevelDebug, func() string { return prefix })))
	}
	return slices.Concat(opts, c.options.Connect, more)
}

func (c *client) connect(ctx context.Context, more ...kgo.Opt) (err error) {
	c.kafka, err = kgo.NewClient(c.with(ctx, more...)...)
	return err
}

// repeat connects and calls operation until ctx ends, with slowness times the
// usual pause. It counts the calls that succeed and logs the others.
func (c *client) repeat(ctx context.Context, slowness int, operation func(context.Context) error, opts ...kgo.Opt) error {
	if err := c.connect(ctx, opts...); err != nil {
		return err
	}
	for sleep(ctx, c.drawPause(slowness)) {
		limited, cancel := context.WithTimeout(ctx, 3*requestTimeout)
		if c.note(operation(limited)) {
			c.successes.Add(1)
		}
		cancel()
	}
	return ctx.Err()
}

func (c *client) drawPause(slowness int) time.Duration {
	slow := min(max(0, c.slowTo.Load()-time.Now().UnixNano()), int64(30*time.Second))
	return time.Duration(c.rand.Int64N(2*int64(slowness)*int64(c.options.Pace) + slow))
}

func (c *client) pause(ctx context.Context) bool { return sleep(ctx, c.drawPause(1)) }

// sleep waits for d and reports whether ctx goes on.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

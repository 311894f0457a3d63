package txn

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// Send sends a request to another broker.
type Send func(ctx context.Context, nodeID int32, req kmsg.Request) (kmsg.Response, error)

// Options are what a Coordinator needs.
type Options struct {
	NodeID   int32
	Replicas *replica.Manager
	// Config returns the configuration in force, Image the committed metadata.
	Config func() *config.Broker
	Image  func() *metadata.Image
	// ProducerID returns a producer id that nobody has had (T1).
	ProducerID func(context.Context) (int64, error)
	// Ask reaches other coordinators, SendMarkers other leaders. They must not share connections:
	// the requests of Ask may wait for markers.
	Ask, SendMarkers Send
	// RunsKafka tells whether a broker runs Apache Kafka. It may be nil.
	RunsKafka func(broker int32) bool
	// Outdated tells whether another node may have become the coordinator unnoticed. It may be nil.
	Outdated func() bool
	// WriteGroupMarker starts the write of a marker to a partition of GroupTopic, which only the
	// group coordinator writes. wait returns when it is committed.
	WriteGroupMarker func(ctx context.Context, partition int32, end *coordinator.Transaction) (wait func() error)
	GroupTopic       string
	// Code maps the error of a shard to an error code, MarkerCode that of a marker.
	Code, MarkerCode func(error) protocol.Code

	Now     func() time.Time
	Elapsed func() time.Duration
	// Expiry is storage.Options.Expiry.
	Expiry func() (nowMs int64, configsKnown bool)
	Codecs *record.Codecs
	Log    *slog.Logger
	// Activity gets the events of transactional ids. It may be nil.
	Activity *activity.Store
	// Reserve may be nil.
	Reserve *budgets.Reserve
}

// Coordinator runs a Machine for each partition of Topic that this node leads. Any goroutine may
// use it. Its methods return when their decision is committed.
type Coordinator struct {
	options Options
	runtime *coordinator.Runtime[*Machine]
	totals  totals

	markerRetries, unverified, hanging, hangingEnded atomic.Int64
	hangingTopics                                    atomic.Pointer[[]string] // of the last search
	refusals                                         atomic.Int64             // for lack of memory

	// held is closed when the last HoldCommits has ended.
	held atomic.Pointer[<-chan struct{}]

	mu     sync.Mutex
	gauges map[int32]*gauges // by partition
}

// commitTimeout is how long a record or a marker may take to be replicated. After it the sender
// gets an error and tries again.
const commitTimeout = 10 * time.Second

// NewCoordinator returns a coordinator that leads nothing until Follow is called.
func NewCoordinator(o Options) *Coordinator {
	c := &Coordinator{options: o, gauges: map[int32]*gauges{}}
	c.runtime = coordinator.New(coordinator.Options[*Machine]{
		Topic: Topic, NodeID: o.NodeID, Open: coordinator.Replicas(o.Replicas, Topic), New: c.machine, Act: c.finish,
		Now: o.Now, Expiry: o.Expiry, Elapsed: o.Elapsed, Codecs: o.Codecs, Log: o.Log,
		Timeout:     func() time.Duration { return commitTimeout },
		Compression: func() record.Compression { return record.None },
	})
	return c
}

func (c *Coordinator) machine(partition int32) *Machine {
	m := newMachine(c.options.Config, c.full, &c.totals)
	if p, err := c.options.Replicas.Partition(Topic, partition); err == nil {
		m.fencing = p.Behind()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gauges[partition] = m.gauges
	return m
}

// Follow takes a change of the committed metadata, after the replicas took it. It does not wait.
func (c *Coordinator) Follow(img *metadata.Image, delta *metadata.Delta) {
	c.runtime.Follow(img, delta)
}

// Retry starts the shards that found no space on their disk.
func (c *Coordinator) Retry() { c.runtime.Retry() }

// Close stops all shards and their markers. Waiting requests get NOT_COORDINATOR.
func (c *Coordinator) Close() { c.runtime.Close() }

// Init answers InitProducerId. With an error it returns NoProducer.
func (c *Coordinator) Init(ctx context.Context, r Init) (Producer, protocol.Code) {
	switch cfg := c.options.Config(); {
	case !validID(r.ID):
		return NoProducer, protocol.InvalidRequest
	case r.TwoPhase && !cfg.Transactions.TwoPhaseCommit:
		return NoProducer, protocol.TransactionalIDAuthorizationFailed
	case r.TwoPhase:
		r.TimeoutMillis = noTimeout
	case r.TimeoutMillis <= 0 || int64(r.TimeoutMillis) > cfg.Producers.TransactionMaxTimeout.Milliseconds():
		return NoProducer, protocol.InvalidTransactionTimeout
	}
	r.fresh = c.freshID(ctx)
	return c.submit(ctx, r.ID, &r)
}

// End answers EndTxn. It returns the producer of the next transaction, or NoProducer with an
// error. The markers are written later.
func (c *Coordinator) End(ctx context.Context, r End) (Producer, protocol.Code) {
	r.fresh = record.NoProducerID
	if r.V2 && r.Producer.Epoch == lastEpoch {
		r.fresh = c.freshID(ctx)
	}
	if r.Commit {
		c.awaitRelease(ctx)
	}
	return c.submit(ctx, r.ID, &r)
}

// Codes returns the error code for each partition of a request.
type Codes func(topic string, partition int32) protocol.Code

func everywhere(code protocol.Code) Codes { return func(string, int32) protocol.Code { return code } }

// either returns one code for the partitions that pass a test, and another for the rest.
func either(test func(string, int32) bool, passed, failed protocol.Code) Codes {
	return func(topic string, partition int32) protocol.Code {
		if test(topic, partition) {
			return passed
		}
		return failed
	}
}

// Add answers AddPartitionsToTxn for one transaction. If a partition does not exist, none is
// added. With VerifyOnly, a partition outside the transaction gets TRANSACTION_ABORTABLE.
func (c *Coordinator) Add(ctx context.Context, r Add) Codes {
	img := c.options.Image()
	exists := func(topic string, partition int32) bool { return find(img, topic, partition) != nil }
	for topic, partition := range r.Partitions.all {
		if !exists(topic, partition) {
			return either(exists, protocol.OperationNotAttempted, protocol.UnknownTopicOrPartition)
		}
	}
	if !r.VerifyOnly {
		r.Partitions = r.Partitions.union(nil) // the shard should not sort a long list
		_, code := c.submit(ctx, r.ID, &r)
		return everywhere(code)
	}
	verified := c.ask(ctx, r.ID, func(m *Machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return coordinator.Answer(to, m.verify(r.ID, r.Producer))
	})
	if verified.code != protocol.None {
		return everywhere(verified.code)
	}
	return either(verified.partitions.has, protocol.None, protocol.TransactionAbortable)
}

func find(img *metadata.Image, topic string, partition int32) *metadata.Partition {
	if t := img.TopicByName(topic); t != nil {
		return t.Partition(partition)
	}
	return nil
}

// validID tells whether a transactional id fits the key of a record.
func validID(id string) bool { return id != "" && len(id) <= math.MaxInt16 }

// freshID draws a producer id in advance, because a machine cannot wait for the controller. A
// failure matters only if the machine needs the id.
func (c *Coordinator) freshID(ctx context.Context) int64 {
	id, err := c.options.ProducerID(ctx)
	if err != nil {
		return record.NoProducerID
	}
	return id
}

func (c *Coordinator) submit(ctx context.Context, id string, r request) (Producer, protocol.Code) {
	answer := c.ask(ctx, id, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.submit(at, to, id, r)
	})
	if answer.code != protocol.None {
		return NoProducer, answer.code
	}
	return answer.producer, protocol.None
}

func (c *Coordinator) ask(ctx context.Context, id string, step coordinator.Step[*Machine]) *result {
	if !validID(id) {
		return &result{code: protocol.InvalidRequest}
	}
	answer, err := c.runtime.Do(ctx, c.runtime.Partition(id), step)
	if err != nil {
		return &result{code: c.options.Code(err)}
	}
	if slices.Contains(fatalCodes, answer.(*result).code) && c.options.Outdated != nil && c.options.Outdated() {
		return &result{code: protocol.NotCoordinator}
	}
	return answer.(*result)
}

// fatalCodes end a producer. An answer without a write proves nothing about the leadership, so a coordinator
// that may have been replaced must not give them.
var fatalCodes = []protocol.Code{protocol.InvalidTxnState, protocol.ProducerFenced, protocol.InvalidProducerIDMapping}

func (c *Coordinator) begin(ctx context.Context, id string, step coordinator.Step[*Machine]) *coordinator.Call[*Machine] {
	if !validID(id) {
		return coordinator.Refused[*Machine](protocol.InvalidRequest)
	}
	return c.runtime.Begin(ctx, c.runtime.Partition(id), step)
}

// Metrics describe the transactions of a node.
type Metrics struct {
	// IDs are the transactional ids that the node coordinates. Open of them have a transaction that
	// is not complete. Bytes is about their memory.
	IDs, Open, Bytes int64
	// Committed, Aborted and TimedOut count transactions since the start. Aborted includes TimedOut.
	Committed, Aborted, TimedOut int64
	// MarkerRetries counts how often the markers of a transaction were sent again.
	MarkerRetries int64
	// Unverified counts the writes to a partition that the coordinator did not confirm.
	Unverified int64
	// Hanging is the number of partitions led here with a transaction that no coordinator will end.
	// HangingEnded counts such transactions that the node has ended.
	Hanging, HangingEnded int64
}

// Metrics returns the current metrics. It does not wait for a shard.
func (c *Coordinator) Metrics() Metrics {
	f := Metrics{
		Committed: c.totals.committed.Load(), Aborted: c.totals.aborted.Load(), TimedOut: c.totals.timedOut.Load(),
		MarkerRetries: c.markerRetries.Load(), Unverified: c.unverified.Load(),
		Hanging: c.hanging.Load(), HangingEnded: c.hangingEnded.Load(),
	}
	led := c.runtime.Led()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, partition := range led {
		if g := c.gauges[partition]; g != nil {
			f.IDs, f.Open, f.Bytes = f.IDs+g.ids.Load(), f.Open+g.open.Load(), f.Bytes+g.bytes.Load()
		}
	}
	return f
}

func (c *Coordinator) memory() int64 {
	return config.MemoryTransactions.Of(c.options.Config().Ottla.MemoryMax)
}

// full counts a refusal if it returns true.
func (c *Coordinator) full(id string, more int) bool {
	used, limit := c.Metrics().Bytes, c.memory()
	if used+int64(more) <= limit || c.options.Reserve.Admit(id, int64(more), used, limit, c.holders) {
		return false
	}
	c.refusals.Add(1)
	c.options.Log.Warn("transactional ids use all of their memory; raise ottla.memory.max or lower transactional.id.expiration.ms, and restart the node", "bytes", limit)
	return true
}

package mirror

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/clients"
	"ottla/interop/groups"
	"ottla/interop/target"
)

func TestMoveFromKafka44(t *testing.T) {
	from, to := newKafka44(t), newOttla(t, 3).up()
	m := move{from: from, to: to, link: from.startSecured(to), flags: "--from-config source.properties", protocol: "consumer"}
	m.run(t)
}

func TestMoveFromKafka28(t *testing.T) {
	from, to := newKafka28(t), newOttla(t, 3).up()
	m := move{from: from, to: to, link: from.addProxy("PLAINTEXT", 0), protocol: "classic"}
	from.up()
	m.run(t)
}

func TestMoveFromOttla(t *testing.T) {
	if !target.Full() {
		t.Skip("make test-full runs it")
	}
	from, to := newOttla(t, 3), newOttla(t, 3).up()
	m := move{from: from, to: to, link: from.addProxy("PLAINTEXT", 0), protocol: "consumer"}
	from.up()
	m.run(t)
}

// move takes a producer, two groups and a Streams application to another cluster.
type move struct {
	from, to *cluster
	link     *proxy
	// flags are those of the mirror. protocol is that of the Java group.
	flags, protocol string

	load *load
}

func (m *move) run(t *testing.T) {
	from, to := m.from, m.to
	readers := []*reader{
		{name: "java", command: clients.Java(t, "GroupWorker"), protocol: m.protocol, level: kgo.ReadUncommitted()},
		{name: "librdkafka", command: clients.Python(t, "group_confluent.py"), protocol: "classic", level: kgo.ReadCommitted()},
	}
	state := t.TempDir()
	startStreams := func(c *cluster) *target.Broker {
		return spawn(t, append(clients.Java(t, "ExactCount").Argv, c.bootstrap(), state)...)
	}
	startClients := func(c *cluster, first int) (streams *target.Broker) {
		m.load = c.startLoad(first)
		for _, r := range readers {
			r.start(c)
		}
		return startStreams(c)
	}
	awaitStreams := func(c *cluster) {
		for range 2 {
			before := c.offsets("exact-count")
			c.Eventually("a commit of Streams", func() error {
				if now := c.offsets("exact-count"); now == before || !strings.Contains(now, "repartition") {
					return fmt.Errorf("its offsets are %q", now)
				}
				return nil
			})
		}
	}

	from.run("ottla topic create in out -p 3")
	from.run("ottla topic create state -p 1 -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0.01")
	to.await("ottla mirror create old --from " + m.link.bootstrap() + " " + m.flags)
	streams := startClients(from, 0)
	awaitStreams(from)
	to.awaitCopy(from, repartition)
	m.awaitFlow()

	// A killed Kafka 4.4 may forget a transaction that was open. One of Streams would then hang, or be counted twice.
	streams.Kill()
	from.awaitStable("out", repartition)
	m.killSourceNode() // before the cut: a killed Kafka may serve deleted records again, which the mirror has skipped
	streams = startStreams(from)
	awaitStreams(from)
	m.cutLink()
	m.killMirrorNode()
	to.Kill(to.Nodes...)
	m.load.awaitProgress()
	to.up()
	m.awaitFlow()

	// The clients stop before the load does, so they have mirrored records left to read.
	awaitStreams(from)
	streams.Kill()
	before := map[*reader][]groups.Record{}
	for _, r := range readers {
		before[r] = r.stop(from)
	}
	m.load.awaitProgress()
	m.load.stop()

	from.awaitCoordinators()
	to.await("ottla mirror promote old")
	m.compare()
	promotedAt := from.awaitEnds("in")
	to.run("ottla mirror promote old --execute --wait 3m")
	to.run("ottla mirror status old")
	for _, group := range []string{"java", "librdkafka", "exact-count"} {
		to.awaitGroup(from, group)
	}
	if err := checkCountsSoFar(from); err != nil {
		t.Fatalf("Streams has miscounted in the source, before the move: %v", err)
	}
	to.check(checkCountsSoFar(to))
	from.Kill(from.Nodes...)

	startClients(to, 1_000_000)
	awaitStreams(to)
	m.load.awaitProgress()
	m.load.stop()
	for _, r := range readers {
		r.checkResumed(to, before[r], promotedAt)
	}
	checkCounts(to)
}

// awaitStable waits until no transaction is open in topics.
func (c *cluster) awaitStable(topics ...string) {
	c.Eventually("the end of all transactions", func() error {
		stable, errStable := c.admin.ListCommittedOffsets(c.t.Context(), topics...)
		ends, errEnds := c.admin.ListEndOffsets(c.t.Context(), topics...)
		err := errors.Join(errStable, errEnds, stable.Error(), ends.Error())
		ends.Each(func(end kadm.ListedOffset) {
			if at := stable[end.Topic][end.Partition].Offset; at != end.Offset {
				err = fmt.Errorf("one is open at offset %d of %s", at, end.Topic)
			}
		})
		return err
	})
}

// awaitCoordinators waits until all transactions have ended. A killed producer may have added partitions to one
// without writing to them. No offset shows that, and its timeout would write markers after the promotion.
// Kafka 2.8 cannot list transactions, so this reads their topic.
func (c *cluster) awaitCoordinators() {
	c.Eventually("the end of all transactions at their coordinators", func() error {
		open := map[string]bool{}
		for _, r := range c.records("__transaction_state", kgo.ReadUncommitted()) {
			var txn kmsg.TxnMetadataValue
			if r.Value != nil {
				c.check(txn.ReadFrom(r.Value))
			}
			open[string(r.Key)] = len(txn.Topics) > 0
		}
		if maps.DeleteFunc(open, func(_ string, is bool) bool { return !is }); len(open) > 0 {
			return fmt.Errorf("these are open: %q", slices.Sorted(maps.Keys(open)))
		}
		return nil
	})
}

// awaitFlow waits until new records have arrived in the mirror.
func (m *move) awaitFlow() {
	m.load.awaitProgress()
	m.to.awaitCopy(m.from, "in")
	m.to.awaitCopy(m.from, "state")
}

// killMirrorNode takes the one that coordinates. The others must go on without it.
func (m *move) killMirrorNode() {
	m.to.Eventually("the mirror's coordinator", func() error {
		s, err := m.to.status()
		if err != nil || s.Sync.Broker < 0 {
			return errors.Join(err, errors.New("there is none"))
		}
		m.to.Kill(m.to.Node(s.Sync.Broker))
		return nil
	})
	m.awaitFlow()
	m.to.up()
}

func (m *move) killSourceNode() {
	m.from.Kill(m.from.Node(1))
	if len(m.from.Nodes) > 1 {
		m.awaitFlow()
	}
	m.from.up()
	m.awaitFlow()
}

// repartition is the topic from which Streams deletes what it has read.
const repartition = "exact-count-KSTREAM-REPARTITION-0000000002-repartition"

// cutLink lasts until the mirror reports it, and the source has compacted and deleted records that the mirror lacks.
func (m *move) cutLink() {
	m.link.cut()
	m.to.Eventually("a problem in the status", func() error {
		if s, err := m.to.status(); err != nil || s.Topic("in").Condition() != "stopped" {
			return errors.Join(err, errors.New("there is none"))
		}
		return nil
	})
	end := m.to.awaitEnds("state")[0]
	m.from.Eventually("a compaction", func() error {
		next := end
		for _, b := range m.from.batches("state", 0, end) {
			if b.base() > next || b.count() < b.next()-b.base() {
				return nil
			}
			next = b.next()
		}
		return fmt.Errorf("the offsets %d to %d have no gap", end, next)
	})
	copied := m.to.awaitEnds(repartition)[0]
	m.from.Eventually("a purge by Streams", func() error {
		starts, err := m.from.admin.ListStartOffsets(m.from.t.Context(), repartition)
		if start := starts[repartition][0].Offset; start <= copied {
			return errors.Join(err, fmt.Errorf("the source starts at offset %d, and the mirror ends at %d", start, copied))
		}
		return nil
	})
	m.link.mend(m.from.t.Context())
	m.awaitFlow()
	m.to.awaitCopy(m.from, repartition) // what Streams has deleted was done with, and stops nothing
}

// compare takes only the values of "state", which each side compacts at its own times.
func (m *move) compare() {
	t := m.from.t
	topics := must(m.from.admin.ListTopics(t.Context())).Names()
	if len(topics) != 5 {
		t.Fatalf("the topics are %v, want three and two of Streams", topics)
	}
	for _, topic := range slices.DeleteFunc(topics, func(name string) bool { return name == "state" }) {
		compareBatches(m.from, m.to, topic)
	}
	if got, want := m.to.table("state"), m.from.table("state"); !maps.Equal(got, want) || len(want) == 0 {
		t.Fatalf("the compacted topic has %v, and in the source %v", got, want)
	}
	m.to.run("ottla mirror verify old")
}

package operations

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// message is what the application writes. Its copies, deliveries and letters have its id in a header.
type message struct {
	key       string
	fate      fate
	delay     time.Duration
	tombstone bool
	// junk has no schema. large is far smaller when it is compressed.
	junk, large bool

	// newMessage sets the rest. A newer message has a higher number.
	id, team string
	number   int
	value    []byte
	aborted  bool
}

// fate is what a worker does with the first delivery of a message.
type fate string

const (
	accepted fate = ""
	released fate = "release"
	rejected fate = "reject"
)

const idHeader, cancelHeader = "id", "ottla-delay-cancel"

func (w *world) newMessage(topic string, m message) *message {
	m.number, m.team = len(w.messages), teamOf(topic)
	m.id = fmt.Sprintf("%s#%d", topic, m.number)
	text := m.id
	if m.large {
		text += strings.Repeat(".", 30_000)
	}
	switch {
	case m.junk:
		m.value = []byte(text)
	case !m.tombstone: // a string of Avro, with the schema 1
		m.value = append(binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(len(text))), text...)
	}
	w.messages[m.id] = &m
	return &m
}

// producers has the clients of one round, by team or by transactional id.
type producers struct {
	site    *site
	clients map[string]*kgo.Client
}

func (w *world) newProducers() *producers { return &producers{w.site, map[string]*kgo.Client{}} }

func (p *producers) plain(topic string) *kgo.Client { return p.open(teamOf(topic)) }

func (p *producers) transactional(topic string) *kgo.Client {
	return p.open(transactionalID(topic), kgo.TransactionalID(transactionalID(topic)))
}

func transactionalID(topic string) string { return teamOf(topic) + ".writer" }

func (p *producers) open(name string, more ...kgo.Opt) *kgo.Client {
	if p.clients[name] == nil {
		p.clients[name] = p.site.connect(teamOf(name), append(more,
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(patience),
			kgo.ProducerBatchCompression(kgo.SnappyCompression()),
		)...)
	}
	return p.clients[name]
}

func (p *producers) close() {
	for _, cl := range p.clients {
		cl.Close()
	}
}

func (w *world) recordOf(topic string, m *message) *kgo.Record {
	partition := int32(int(m.key[0]) % w.settings.partitions(topic))
	r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(m.key), Value: m.value}
	addHeader(r, idHeader, m.id)
	if m.delay > 0 {
		addHeader(r, "ottla-delay-ms", milliseconds(m.delay))
		addHeader(r, "ottla-delay-id", m.id)
	}
	return r
}

func addHeader(r *kgo.Record, name, value string) {
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
}

func (w *world) write(p *producers, topic string, m message) {
	w.send(p.plain(topic), topic, w.newMessage(topic, m))
}

// send fails unless the record is taken, or a config stands against it.
func (w *world) send(cl *kgo.Client, topic string, m *message) {
	r, target := w.recordOf(topic, m), w.settings.target(topic)
	err := cl.ProduceSync(context.Background(), r).FirstErr()
	w.journal.logf("%s to %s [%d] at %d: %v", m.id, topic, r.Partition, r.Offset, err)
	switch {
	case err != nil && !w.settings.mayRefuse(topic, m) && !w.settings.mayRefuse(target, m):
		fail(refused, topic, "%s is not taken: %v", m.id, err)
	case err != nil, m.aborted:
	case target == "":
		w.expected = append(w.expected, arrival{content: m.content(), to: topic})
	default:
		written := r.Timestamp.Truncate(time.Millisecond)
		a := arrival{content: m.content(), to: target, from: topic, at: position{r.Partition, r.Offset}, written: written, due: written.Add(m.delay)}
		a.throttled = time.Since(written).Truncate(pointInterval)
		w.expected, w.delayed = append(w.expected, a), append(w.delayed, a)
	}
}

// transact writes messages in one transaction.
func (w *world) transact(p *producers, commit bool, topic string, messages ...message) {
	inTransaction(p.transactional(topic), commit, topic, func(cl *kgo.Client) {
		for _, m := range messages {
			m.aborted = !commit
			w.send(cl, topic, w.newMessage(topic, m))
		}
	})
}

func inTransaction(cl *kgo.Client, commit bool, topic string, write func(*kgo.Client)) {
	err := cl.BeginTransaction()
	if err == nil {
		write(cl)
		err = cl.EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
	}
	if err != nil {
		fail(refused, topic, "a transaction fails: %v", err)
	}
}

// cancel must get through, whatever the topic's limits are.
func (w *world) cancel(p *producers, a arrival) {
	r := &kgo.Record{Topic: a.from, Partition: a.at.partition, Key: []byte(a.key)}
	addHeader(r, cancelHeader, a.id)
	if err := p.plain(a.from).ProduceSync(context.Background(), r).FirstErr(); err != nil {
		fail(refused, a.from, "the cancel of %s is not taken: %v", a.id, err)
	}
	w.journal.logf("%s is cancelled", a.id)
	w.giveUp(a)
}

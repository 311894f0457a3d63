package txn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/testkit/replicatest"
)

// TestSimulation runs producers against a Machine and three real logs. A seed decides the order of
// all messages, and which are lost or arrive again much later. Appends fail, clocks jump, new
// instances fence old ones, epochs overflow, and the coordinator crashes between any two steps.
//
// In the end no transaction is open anywhere (T13). Each one is visible completely or not at all,
// as its producer was told (T12). Every fourth seed has clients of transaction.version 1. For them
// only T13 is checked, because a late copy of EndTxn may end their next transaction.
func TestSimulation(t *testing.T) {
	seeds := 40
	if os.Getenv("OTTLA_TEST") != "" {
		seeds = longSeeds
	}
	outcomes := map[string]int{}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, seed, outcomes)
		})
	}
	t.Log(outcomes)
}

const longSeeds = 300

func simulate(t testing.TB, seed int, outcomes map[string]int) {
	s := newSim(t, uint64(seed))
	for range 3000 {
		s.step()
		s.checkOwned()
	}
	s.settle()
	s.check(outcomes)
}

type sim struct {
	*harness
	random     *rand.Rand
	v2, calm   bool
	partitions []*storage.Log
	network    []func() // messages under way
	delayed    []func()
	instances  []*instance
	marking    []*marking
	fresh      int64
	owners     map[Producer]*instance
	attempts   []*attempt
}

// attempt is a transaction as its producer sees it. The value of its records is its number.
type attempt struct {
	number, records int
	outcome         string // "aborted", "committed", or "unknown" while a commit has no answer
}

// instance is one run of a producer.
type instance struct {
	id       string
	producer Producer
	sequence map[int32]int32
	resend   func() // nil when it has stopped
}

// marking is the action for one Prepare record.
type marking struct {
	markers
	epoch int32
	left  []int32
}

// newLogs returns the logs of a topic in memory.
func newLogs(t testing.TB, partitions int32) (logs []*storage.Log) {
	node := replicatest.Start(t, "ottla.durability=page-cache")
	node.Commit(node.Topic("t", metadata.UUID{1}, partitions)...)
	for i := range partitions {
		p, err := node.Replicas.Partition("t", i)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, p.Log())
	}
	return logs
}

// appendValue appends a transactional batch with one record.
func appendValue(log *storage.Log, info record.ProducerInfo, check storage.TxnCheck, value int) error {
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &info})
	b.Append(time.Now().UnixMilli(), nil, fmt.Append(nil, value))
	batch, _ := b.Build()
	_, err := log.AppendAsLeader(batch, storage.AppendOptions{Txn: check})
	return err
}

func newSim(t testing.TB, seed uint64) *sim {
	s := &sim{
		harness: newHarness(t, defaults(t)), random: rand.New(rand.NewPCG(seed, 0)), v2: seed%4 != 3,
		partitions: newLogs(t, 3), owners: map[Producer]*instance{},
	}
	s.act = func(w markers) {
		m := &marking{markers: w, epoch: s.epoch}
		for _, partition := range Partitions(w.Topics).all {
			m.left = append(m.left, partition)
		}
		s.marking = append(s.marking, m)
		s.mark(m)
	}
	s.seed("b", Producer{s.freshID(), lastEpoch - int16(seed%7)})
	s.commit(1)
	s.start("a")
	s.start("b")
	return s
}

func (s *sim) freshID() int64 {
	s.fresh++
	return s.fresh
}

func (s *sim) send(message func()) {
	switch n := s.random.IntN(30); {
	case s.calm || n > 2:
		s.network = append(s.network, message)
	case n > 0:
		s.network, s.delayed = append(s.network, message), append(s.delayed, message)
	}
}

func (s *sim) deliver(from *[]func()) {
	if len(*from) > 0 {
		i := s.random.IntN(len(*from))
		message := (*from)[i]
		*from = slices.Delete(*from, i, i+1)
		message()
	}
}

func (s *sim) step() {
	switch n := s.random.IntN(1000); {
	case n < 2:
		s.start([]string{"a", "b"}[n])
	case n < 4:
		s.pass(time.Minute)
	case n < 6:
		s.at.Wall += (s.random.Int64N(3) - 1) * 3_600_000
	case n < 10:
		s.failures = 1
	case n < 20:
		s.marking = nil
		s.load(s.committed + s.random.IntN(len(s.log)-s.committed+1))
	case n < 50:
		s.deliver(&s.delayed)
	case n < 90:
		s.retry()
	case n < 200:
		s.pass(time.Duration(s.random.IntN(200)) * time.Millisecond)
	case n < 450:
		s.commit(min(len(s.log), s.committed+1))
	default:
		s.deliver(&s.network)
	}
}

// retry repeats everything that has no answer yet.
func (s *sim) retry() {
	for _, in := range s.instances {
		if in.resend != nil && !s.calm {
			in.resend()
		}
	}
	for _, m := range slices.Clone(s.marking) {
		s.mark(m)
	}
}

// settle stops producers and faults, and delivers all that is left.
func (s *sim) settle() {
	s.calm, s.failures = true, 0
	s.network = append(s.network, s.delayed...)
	for range 10 {
		for s.retry(); len(s.network)+len(s.held) > 0; s.commit(len(s.log)) {
			s.deliver(&s.network)
		}
		s.pass(time.Minute)
	}
}

func (s *sim) mark(m *marking) {
	if i := slices.Index(s.marking, m); i >= 0 && len(m.left) == 0 {
		s.marking = slices.Delete(s.marking, i, i+1)
		s.carryOut(s.machine.marked(s.at, m.id))
	}
	for _, partition := range m.left {
		s.send(func() {
			end := coordinator.Transaction{ProducerID: m.ProducerID, Epoch: m.ProducerEpoch, End: &record.EndTxnMarker{Commit: m.commits(), CoordinatorEpoch: m.epoch}}
			batch, err := end.Marker(time.Now())
			s.must(err)
			_, err = s.partitions[partition].AppendAsLeader(batch, storage.AppendOptions{Origin: record.Coordinator, Txn: storage.TxnCheck{V2: m.ClientTransactionVersion == 2}})
			if !errors.Is(err, storage.ErrInvalidProducerEpoch) && !errors.Is(err, storage.ErrCoordinatorFenced) {
				s.must(err)
			}
			s.send(func() {
				if m.left = slices.DeleteFunc(m.left, func(p int32) bool { return p == partition }); len(m.left) == 0 {
					s.mark(m)
				}
			})
		})
	}
}

// call sends a request until one final answer arrives.
func (s *sim) call(in *instance, serve func(reply func(*result)), then func(*result)) {
	done := false
	reply := func(r *result) {
		s.send(func() {
			if !done && !s.calm && r.code != protocol.ConcurrentTransactions {
				done, in.resend = true, nil
				then(r)
			}
		})
	}
	in.resend = func() { s.send(func() { serve(reply) }) }
	in.resend()
}

func (s *sim) start(id string) {
	in := &instance{id: id, producer: NoProducer}
	s.instances = append(s.instances, in)
	s.initialize(in)
}

func (s *sim) initialize(in *instance) {
	has := in.producer
	s.call(in, func(reply func(*result)) {
		s.submit(in.id, &Init{ID: in.id, Producer: has, TimeoutMillis: 60_000, fresh: s.freshID()}, reply)
	}, func(r *result) { s.begin(in, r) })
}

// begin starts a transaction after the answer to InitProducerId or EndTxn. After an error the
// instance stops. It is replaced if it was the last one of its id.
func (s *sim) begin(in *instance, r *result) {
	if r.code != 0 {
		if !slices.ContainsFunc(s.instances, func(o *instance) bool { return o.id == in.id && o.resend != nil }) {
			s.start(in.id)
		}
		return
	}
	if r.producer != in.producer {
		if s.owners[r.producer] != nil || r.producer.Epoch > lastEpoch || r.producer.Epoch < 0 {
			s.Fatalf("%v is given twice, or is no valid producer", r.producer)
		}
		s.owners[r.producer], in.producer, in.sequence = in, r.producer, map[int32]int32{}
	}
	a := &attempt{number: len(s.attempts), outcome: "aborted"}
	s.attempts = append(s.attempts, a)
	s.produce(in, a)
}

func (s *sim) produce(in *instance, a *attempt) {
	partition := s.random.Int32N(3)
	add := &Add{ID: in.id, Producer: in.producer, Partitions: Partitions{}.Append("t", partition), V2: s.v2}
	info := record.ProducerInfo{ID: in.producer.ID, Epoch: in.producer.Epoch, BaseSequence: in.sequence[partition]}
	in.sequence[partition]++
	a.records++
	write := func(*result) {
		if s.random.IntN(10) == 0 { // it aborts with the batch under way
			s.send(func() { s.lead(add, info, a, func(*result) {}) })
			s.end(in, a, false)
			return
		}
		s.call(in, func(reply func(*result)) { s.lead(add, info, a, reply) }, func(r *result) {
			switch n := s.random.IntN(12); {
			case n == 0 || r.code != 0 && !s.v2:
				s.initialize(in)
			case n < 7 || r.code != 0:
				s.end(in, a, r.code == 0 && n > 2)
			default:
				s.produce(in, a)
			}
		})
	}
	if s.v2 {
		write(nil)
	} else {
		s.call(in, func(reply func(*result)) { s.submit(in.id, add, reply) }, write)
	}
}

// lead does what the leader of a partition does with a batch.
func (s *sim) lead(add *Add, info record.ProducerInfo, a *attempt, reply func(*result)) {
	partition := add.Partitions[0].Partitions[0]
	check, open := s.partitions[partition].Guard(info, s.v2)
	verified := func(r *result) {
		s.send(func() {
			code := r.code
			if code == 0 && appendValue(s.partitions[partition], info, check, a.number) != nil {
				code = protocol.TransactionAbortable
			}
			reply(&result{code: code})
		})
	}
	s.send(func() {
		switch {
		case open:
			verified(&result{})
		case s.v2:
			s.submit(add.ID, add, verified)
		default:
			r := s.machine.verify(add.ID, add.Producer)
			if r.code == 0 && !r.partitions.has("t", partition) {
				r.code = protocol.TransactionAbortable
			}
			s.carryOut(coordinator.Answer(s.caller(verified), r))
		}
	})
}

func (s *sim) end(in *instance, a *attempt, commit bool) {
	p := in.producer
	if commit {
		a.outcome = "unknown"
	}
	s.call(in, func(reply func(*result)) {
		s.submit(in.id, &End{Producer: p, Commit: commit, V2: s.v2, fresh: s.freshID()}, reply)
	}, func(r *result) {
		switch {
		case commit && r.code == protocol.InvalidTxnState:
			a.outcome = "aborted"
			s.end(in, a, false)
			return
		case commit && r.code == 0:
			a.outcome = "committed"
		}
		s.begin(in, r)
	})
}

// checkOwned demands that the coordinator will end each open transaction (T5). The search for
// hanging transactions relies on it. The check at the end is weaker: the next transaction of a
// producer takes a hanging one with it.
func (s *sim) checkOwned() {
	for i, log := range s.partitions {
		for _, p := range log.OpenTransactions() {
			x := suspect{topicPartition{"t", int32(i)}, Producer{p.ProducerID, p.Epoch}, 0}
			owns := func(id string) bool {
				t := s.machine.ids.find(id)
				return t != nil && t.ProducerID == x.ID && !t.judge(s.at, x).hangs()
			}
			if !owns("a") && !owns("b") {
				s.Fatalf("the transaction of %v hangs in partition %d", x.Producer, i)
			}
		}
	}
}

func (s *sim) check(outcomes map[string]int) {
	if n := s.machine.gauges.open.Load(); n != 0 {
		s.Errorf("the coordinator has %d open transactions", n)
	}
	visible := map[string]int{}
	for i, log := range s.partitions {
		if open := log.OpenTransactions(); len(open) > 0 {
			s.Errorf("transactions hang in partition %d: %+v", i, open)
		}
		s.readCommitted(log, visible)
	}
	if len(s.attempts) < 5 {
		s.Errorf("only %d transactions began", len(s.attempts))
	}
	for _, a := range s.attempts {
		outcomes[a.outcome]++
		n := visible[fmt.Sprint(a.number)]
		if legal := n == 0 && a.outcome != "committed" || n == a.records && a.outcome != "aborted"; s.v2 && !legal {
			s.Errorf("transaction %d is %s, and %d of its %d records are visible", a.number, a.outcome, n, a.records)
		}
	}
}

func (s *sim) readCommitted(log *storage.Log, visible map[string]int) {
	pending := map[int64][]string{}
	for batch, err := range log.Batches(0, log.EndOffset()) {
		s.must(err)
		id := batch.ProducerID()
		for r := range batch.Records(nil) {
			if !batch.IsControl() {
				pending[id] = append(pending[id], string(r.Value))
				continue
			}
			if marker, _ := record.ParseEndTxnMarker(&r); marker.Commit {
				for _, value := range pending[id] {
					visible[value]++
				}
			}
			delete(pending, id)
		}
	}
}

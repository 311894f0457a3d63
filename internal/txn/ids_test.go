package txn

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/protocol"
	"ottla/internal/testkit/leaks"
)

// stride picks the ids of one of about 50 partitions.
const stride = 51

// flinkID is the nth id of a sink with 100 subtasks.
func flinkID(n int) string {
	return "orders-to-warehouse-sink-" + strconv.Itoa(n%100) + "-" + strconv.Itoa(n/100)
}

// transact commits a transaction, and returns the producer of the next one.
func (h *harness) transact(id string, p Producer) (next Producer) {
	h.submit(id, &Add{ID: id, Producer: p, V2: true, Partitions: Partitions{}.Append("t", 0)}, func(*result) {})
	h.at.Wall += time.Minute.Milliseconds()
	h.submit(id, &End{Producer: p, Commit: true, V2: true}, func(r *result) { next = r.producer })
	h.act = func(markers) {}
	h.commit(len(h.log))
	h.carryOut(h.machine.marked(h.at, id))
	return next
}

// BenchmarkTransaction is the work of a machine for a producer that keeps its id, beside finished ids.
func BenchmarkTransaction(b *testing.B) {
	for _, others := range []int{0, 20_000} {
		b.Run(fmt.Sprint(others), func(b *testing.B) {
			h := newHarness(b, defaults(b))
			for n := range others {
				h.seed(flinkID(stride*n), Producer{int64(n), 0})
			}
			id, p := flinkID(7), Producer{Epoch: lastEpoch}
			b.ReportAllocs()
			for b.Loop() {
				if p.Epoch == lastEpoch {
					p = Producer{p.ID + 1, 0}
					h.seed(id, p)
				}
				h.log = h.log[:0]
				p = h.transact(id, p)
			}
		})
	}
}

// withFinishedIDs is the machine of one of 50 partitions, after Flink has used n of its ids.
func withFinishedIDs(t testing.TB, n int) *harness {
	h := newHarness(t, defaults(t))
	for i := range n {
		id, p := flinkID(stride*i), Producer{int64(5_000_000 + stride*i), 0}
		h.at.Wall = 1_800_000_000_000 + int64(i)
		h.seed(id, p)
		h.transact(id, p)
	}
	return h
}

func (h *harness) ask(id string, r request) (code protocol.Code) {
	h.submit(id, r, func(r *result) { code = r.code })
	h.commit(len(h.log))
	return code
}

// BenchmarkLoad reads the four records of each of a million ids, for 50 partitions.
func BenchmarkLoad(b *testing.B) {
	const partitions, each = 50, 20_000
	h := withFinishedIDs(b, each)
	load := func() (machines []*Machine) {
		for range partitions {
			h.load(len(h.log))
			machines = append(machines, h.machine)
		}
		return machines
	}
	var machines []*Machine
	var heap int
	for b.Loop() {
		machines, h.machine = nil, nil
		heap = leaks.Retained(func() { machines = load() })
	}
	b.ReportMetric(float64(heap)/partitions/each, "heap-B/id")
	b.ReportMetric(float64(machines[0].gauges.bytes.Load())/each, "counted-B/id")
}

func TestAMillionFinishedIDsFit(t *testing.T) {
	const n = 4000
	h := withFinishedIDs(t, n)
	h.machine, h.held = nil, nil
	heap := int64(leaks.Retained(func() { h.load(len(h.log)) }))
	counted, share := h.machine.gauges.bytes.Load(), config.MemoryTransactions.Of(1<<30)
	if counted*1_000_000/n > share*8/10 || heap > counted*11/10 {
		t.Errorf("%d ids count as %d bytes and take %d; a million may have four fifths of %d", n, counted, heap, share)
	}
	for i := range n { // as a restored job does
		p := Producer{int64(5_000_000 + stride*i), 0}
		if commit, abort := h.ask(flinkID(stride*i), &End{Producer: p, Commit: true, V2: true}), h.ask(flinkID(stride*i), &End{Producer: p, V2: true}); commit != protocol.None || abort != protocol.InvalidTxnState {
			t.Fatalf("id %d: the repeated commit gets %v, an abort %v", i, commit, abort)
		}
	}
}

func TestSampleFindsTheLargestUser(t *testing.T) {
	x := ids{busy: map[string]*transaction{}, gauges: &gauges{}}
	add := func(prefix string, n int, s kmsg.TransactionState) {
		for i := range n {
			x.put(prefix+strconv.Itoa(i), &transaction{state: &state{TxnMetadataValue: kmsg.TxnMetadataValue{State: s}}})
		}
	}
	add("a-", 15_000, empty)
	add("z-", 25_000, empty)
	add("open-", 3*maxSample, ongoing)
	visited, bytes := 0, map[byte]int{}
	for id, n := range x.sample {
		visited++
		bytes[id[0]] += n
	}
	sum, all := int64(bytes['a']+bytes['z']+bytes['o']), x.gauges.bytes.Load()
	if visited > 2*maxSample || bytes['z'] < bytes['a']*3/2 || bytes['a'] == 0 || sum < all*9/10 || sum > all*11/10 {
		t.Errorf("%d ids stand for %v of %d bytes", visited, bytes, all)
	}
}

// TestFullNode adds a failed append and a new coordinator while new ids are refused.
func TestFullNode(t *testing.T) {
	const n = maxExpired + 1
	h := newHarness(t, defaults(t))
	for i := range n {
		h.seed(flinkID(i), Producer{int64(i), 0})
	}
	begin := func(i int) protocol.Code {
		return h.ask(flinkID(i), &Add{ID: flinkID(i), Producer: Producer{int64(i), 0}, V2: true, Partitions: Partitions{}.Append("t", 0)})
	}
	h.full = true
	h.load(len(h.log))
	for i := range fewOpen {
		if code := begin(i); code != protocol.None {
			t.Fatalf("transaction %d: %v", i, code)
		}
	}
	if code := begin(fewOpen); code != exhausted.code {
		t.Errorf("a transaction too many: %v", code)
	}
	own := &Add{ID: flinkID(fewOpen), Producer: Producer{fewOpen, 0}, Partitions: Partitions{}.Append("t", 0), Internal: true}
	if code := h.ask(own.ID, own); code != protocol.None {
		t.Errorf("a transaction of the broker: %v", code)
	}
	h.act = func(w markers) { h.carryOut(h.machine.marked(h.at, w.id)) }
	h.pass(time.Minute)
	h.commit(len(h.log))
	if ids, open := h.machine.gauges.ids.Load(), h.machine.gauges.open.Load(); ids != n || open != 0 {
		t.Errorf("%d ids and %d open ones after the timeouts", ids, open)
	}
	h.at.Wall += h.cfg.Producers.TransactionIDExpiration.Milliseconds()
	h.failures = 1
	h.pass(h.cfg.Transactions.ExpirationCheck)
	if ids, bytes := h.machine.gauges.ids.Load(), h.machine.gauges.bytes.Load(); ids != 0 || bytes != 0 {
		t.Errorf("%d ids with %d bytes have not expired", ids, bytes)
	}
}

func TestPackKeepsEachField(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		number := func() int64 { return []int64{-1, 0, int64(random.Uint64())}[random.IntN(3)] }
		producer := func() Producer { return Producer{number(), int16(number())} }
		want, got := transaction{state: &state{}}, transaction{state: &state{}}
		want.bumped.from, want.bumped.to, want.doubted = producer(), producer(), producer()
		for _, field := range reflect.ValueOf(&want.TxnMetadataValue).Elem().Fields() {
			if field.CanInt() {
				field.SetInt(number())
			}
		}
		want.neverAborted = random.IntN(2) == 0
		want.Version = 0 // each record gets its own
		got.unpack(want.pack(nil))
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v %+v became %+v %+v", want.state, want.retries, got.state, got.retries)
		}
	}
}

func TestUnknownFieldsAreKept(t *testing.T) {
	h := withFinishedIDs(t, 1)
	s := h.machine.ids.find(flinkID(0)).state
	s.UnknownTags.Set(99, []byte("later"))
	h.must(h.machine.Apply(s.record(h.at, "x"), coordinator.Origin{}))
	if h.machine.ids.find("x").UnknownTags.Len() != 1 {
		t.Error("the field is lost")
	}
}

func TestPackedMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var p packedMap
	want := map[string]string{}
	for step := range 5000 {
		name := strings.Repeat("p", []int{0, 1, 300}[random.IntN(3)]) + strconv.Itoa(random.IntN(300))
		if value, has := want[name]; string(p.get(name)) != value || (p.get(name) != nil) != has {
			t.Fatalf("step %d: %s is %q, not %q", step, name, p.get(name), value)
		}
		if random.IntN(5000) < step {
			delete(want, name)
			p.set(name, nil)
		} else {
			want[name] = strings.Repeat("v", random.IntN(256))
			p.set(name, []byte(want[name]))
		}
	}
	var names []string
	for name := range p.all {
		names = append(names, string(name))
	}
	if !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
		t.Errorf("the names are %v", names)
	}
	for _, name := range names {
		p.set(name, nil)
	}
	if p.size() != 0 {
		t.Errorf("%d bytes are left", p.size())
	}
}

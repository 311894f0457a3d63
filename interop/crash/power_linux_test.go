package crash

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/interop"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestPowerLoss cuts the power of the broker's disk at random moments of a
// load, repeatedly on one data folder, and checks the data:
//
//  1. Producers with acks=all, idempotent and plain, write with every
//     compression to several partitions, whose segments roll. A consumer reads
//     concurrently. Topics are created, written to and deleted.
//  2. After a random number of acknowledgements the power of the disk is cut,
//     the broker killed, the disk brought back, and the broker started.
//  3. Every record that was acknowledged or seen by the consumer exists once,
//     at its offset and in order. Every topic whose creation was acknowledged
//     exists with its record; every topic whose deletion was acknowledged is
//     gone. The idempotent producers have seen only a pause.
//
// The short form has one cycle, the long form two, and `make powerloss`
// OTTLA_POWERLOSS cycles. OTTLA_SEED repeats the random numbers, but not the
// timing of the machine.
func TestPowerLoss(t *testing.T) {
	if target.Default() == target.Kafka {
		t.Skip("Apache Kafka acknowledges before a record is on disk")
	}
	w := newPowerWorld(t, "fsync")
	cycles := powerCycles(t)
	for cycle := range cycles {
		w.cycle(t, cycle)
		if t.Failed() {
			t.Fatalf("in cycle %d of %d", cycle+1, cycles)
		}
	}
	if err := w.broker.Stop(); err != nil {
		t.Errorf("stopping after all: %v", err)
	}
	t.Run("Kafka reads what recovery left", func(t *testing.T) {
		interop.CheckFiles(t, w.broker.Dir)
		interop.CheckIndexes(t, w.broker.Dir)
	})
}

// TestPowerLossControl shows that TestPowerLoss can fail: if acknowledged
// records are only in the page cache, as with Kafka, power loss loses some of
// them.
func TestPowerLossControl(t *testing.T) {
	if os.Getenv("OTTLA_POWERLOSS") == "" {
		t.Skip("a part of make powerloss")
	}
	const tries = 5
	for range tries {
		w := newPowerWorld(t, "page-cache")
		l := w.load(t, 0)
		if err := l.await(patient(t), 2000); err != nil {
			t.Fatal(err)
		}
		if err := w.disk.Cut(w.broker.PID()); err != nil {
			t.Fatal(err)
		}
		l.stop()
		w.broker.Kill()
		w.powerOn(t)
		if err := l.abandon(patient(t)); err != nil {
			t.Fatal(err)
		}
		records, err := readAll(patient(t), w.broker.Addr, "power")
		if err != nil {
			t.Fatal(err)
		}
		lost := 0
		for _, fault := range judge(records, l.acked) {
			if strings.HasSuffix(fault, "is lost") {
				lost++
			}
		}
		t.Logf("page-cache: %d acknowledged, %d of them lost", len(l.acked), lost)
		if lost > 0 {
			return
		}
	}
	t.Errorf("power loss took nothing that was not fsynced in %d tries: the test proves nothing", tries)
}

// powerCycles is the number of cycles to run.
func powerCycles(t *testing.T) int {
	t.Helper()
	if n, err := strconv.Atoi(cmp.Or(os.Getenv("OTTLA_POWERLOSS"), "0")); err != nil || n < 0 {
		t.Fatalf("OTTLA_POWERLOSS is not a number of cycles: %v", err)
	} else if n > 0 {
		return n
	}
	if target.Long() {
		return 2
	}
	return 1
}

// powerWorld is a broker on a disk whose power can be cut, and all
// acknowledgements about the topic "power" so far.
type powerWorld struct {
	disk   *target.Disk
	broker *target.Broker
	rng    *rand.Rand
	acked  map[position]string // or seen by the consumer
}

const powerPartitions = 4

func newPowerWorld(t *testing.T, durability string) *powerWorld {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("OTTLA_SEED"), strconv.FormatInt(time.Now().UnixNano(), 10)), 10, 64)
	if err != nil {
		t.Fatalf("OTTLA_SEED: %v", err)
	}
	t.Logf("OTTLA_SEED=%d", seed)
	w := &powerWorld{disk: target.NewDisk(t), rng: rand.New(rand.NewPCG(seed, 0)), acked: make(map[position]string)}
	w.broker = target.Start(t, target.Options{Dir: filepath.Join(w.disk.Dir, "data"), Set: []string{
		"ottla.durability=" + durability, "log.segment.delete.delay.ms=100", smallJournal, smallBuffer,
	}})
	if err := clients.NewFranz(w.broker.Addr).Create(patient(t), "power", powerPartitions, map[string]string{
		"internal.segment.bytes": "150000",
	}); err != nil {
		t.Fatal(err)
	}
	return w
}

// producersPerLoad is also the distance between the producer numbers of two
// loads.
const producersPerLoad = 6

func (w *powerWorld) load(t *testing.T, cycle int) *load {
	t.Helper()
	l, err := startLoad(t.Context(), loadOptions{
		addr: w.broker.Addr, topic: "power", partitions: powerPartitions,
		first: 1 + cycle*producersPerLoad, idempotent: 4, plain: 2, pad: 300,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.close)
	return l
}

// powerOn brings the disk back after the broker was killed, and starts the
// broker.
func (w *powerWorld) powerOn(t *testing.T) {
	t.Helper()
	if err := w.disk.Power(); err != nil {
		t.Fatal(err)
	}
	if err := w.broker.Up(); err != nil {
		t.Fatal(err)
	}
}

func (w *powerWorld) cycle(t *testing.T, cycle int) {
	l := w.load(t, cycle)
	watcher, err := startWatch(w.broker.Addr, "power")
	if err != nil {
		t.Fatal(err)
	}
	topics, err := startChurn(w.broker.Addr, "churn-"+strconv.Itoa(cycle))
	if err != nil {
		t.Fatal(err)
	}
	moment, topicsFirst := w.moment()
	if topicsFirst {
		err = topics.await(patient(t), moment)
	} else {
		err = l.await(patient(t), moment)
	}
	if err == nil {
		err = w.disk.Cut(w.broker.PID())
	}
	// Only the idempotent producers wait for the broker to come back.
	l.stop()
	topics.stop()
	w.broker.Kill()
	steps := topics.halt()
	seen := watcher.halt()
	if err != nil {
		t.Fatal(err)
	}
	w.powerOn(t)
	if err := l.finish(patient(t)); err != nil {
		t.Fatal(err)
	}
	maps.Copy(w.acked, l.acked)
	for pos, value := range seen {
		if before, ok := w.acked[pos]; ok && before != value {
			t.Errorf("%q was seen at %v, where %q was acknowledged", value, pos, before)
		}
		w.acked[pos] = value
	}
	report(t, w.broker.Addr, "power", w.acked)
	faults, err := topics.faults(patient(t), w.broker.Addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range faults {
		t.Error(fault)
	}
	unit := "acks"
	if topicsFirst {
		unit = "topics"
	}
	t.Logf("cycle %d: power cut after %d %s; %d records seen, %d topics created, their last step: %v",
		cycle+1, moment, unit, len(seen), topics.count.Load(), steps)
}

// moment returns a random number of acknowledgements or topics. Small numbers
// are as likely as large ones, because much happens at the beginning of a log.
func (w *powerWorld) moment() (n int64, topics bool) {
	const doublings, ofTopics = 14, 6 // 16,384 and 64
	if w.rng.IntN(4) == 0 {
		return 1 + w.rng.Int64N(1<<(1+w.rng.IntN(ofTopics))), true
	}
	return 1 + w.rng.Int64N(1<<(1+w.rng.IntN(doublings))), false
}

package crash

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// smallJournal is made after a few rounds, and is soon overwritten.
const smallJournal = "ottla.journal.bytes=1048576"

// smallBuffer is on with any number of partitions, from a second after the journal's first use.
const smallBuffer = "ottla.write.buffer.bytes=524288"

// writeRounds writes one record to each partition of "journal" at a time.
func writeRounds(t *testing.T, addr string, rounds int, acked map[position]string) {
	t.Helper()
	writeWideRounds(t, addr, rounds, 12, 0, acked)
}

// writeWideRounds is writeRounds for so many partitions, and values with padding.
func writeWideRounds(t *testing.T, addr string, rounds int, partitions int32, padding int, acked map[position]string) {
	t.Helper()
	if len(acked) == 0 {
		if err := clients.NewFranz(addr).Create(patient(t), "journal", int(partitions), nil); err != nil {
			t.Fatal(err)
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for range rounds {
		var records []*kgo.Record
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: "journal", Partition: p, Value: fmt.Appendf(nil, "%0*d %d", padding, p, len(acked))})
		}
		if err := cl.ProduceSync(patient(t), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			at := position{r.Partition, r.Offset}
			if lost, used := acked[at]; used {
				t.Fatalf("%v is used again, so the acknowledged record %q is lost", at, lost)
			}
			acked[at] = string(r.Value)
		}
	}
}

// TestPowerLossOfJournal cuts the power until acknowledged records are only in the journal.
// A checkpoint or the kernel may have synced them just before.
func TestPowerLossOfJournal(t *testing.T) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	w := &powerWorld{disk: target.NewDisk(t), acked: map[position]string{}}
	w.broker = target.Start(t, target.Options{Kind: target.Ottla, Dir: filepath.Join(w.disk.Dir, "data"), Set: []string{smallJournal}})
	for try := range 5 {
		writeRounds(t, w.broker.Addr, 300+17*try, w.acked)
		if err := w.disk.Cut(w.broker.PID()); err != nil {
			t.Fatal(err)
		}
		w.broker.Kill()
		if err := w.disk.Power(); err != nil {
			t.Fatal(err)
		}
		problems, _ := exec.CommandContext(t.Context(), binary, "storage", "verify", w.broker.Dir).CombinedOutput()
		if err := w.broker.Up(); err != nil {
			t.Fatal(err)
		}
		report(t, w.broker.Addr, "journal", w.acked)
		if strings.Contains(string(problems), "start and stop Ottla") {
			return
		}
	}
	t.Error("the segments never lacked a record: the test proves nothing")
}

// TestPowerLossOfGrowingJournal cuts the power under a load whose rounds take several frames, and
// whose checkpoints are paced: when the journal has begun to grow, and when it has wrapped around.
func TestPowerLossOfGrowingJournal(t *testing.T) {
	const partitions, padding, firstSize = 200, 15_000, 32 << 20
	w := &powerWorld{disk: target.NewDisk(t), acked: map[position]string{}}
	w.broker = target.Start(t, target.Options{Kind: target.Ottla, Dir: filepath.Join(w.disk.Dir, "data"), Set: []string{"ottla.write.buffer.bytes=33554432"}})
	grown := func() bool {
		info, err := os.Stat(filepath.Join(w.broker.Dir, ".ottla_journal"))
		return err == nil && info.Size() > firstSize
	}
	for _, furtherRounds := range []int{0, 40} {
		for try := 0; !grown(); try++ {
			if try == 40 {
				t.Fatal("the journal has not grown: the test proves nothing")
			}
			writeWideRounds(t, w.broker.Addr, 3, partitions, padding, w.acked)
		}
		writeWideRounds(t, w.broker.Addr, furtherRounds, partitions, padding, w.acked)
		if err := w.disk.Cut(w.broker.PID()); err != nil {
			t.Fatal(err)
		}
		w.broker.Kill()
		w.powerOn(t)
		report(t, w.broker.Addr, "journal", w.acked)
	}
}

// TestKafkaBesideJournal: Kafka refuses the folder of an Ottla that was killed with a journal. If an operator
// removes the mark, it finds all records, because Ottla had no write buffer. It writes more and is killed, too.
// The outdated journal then does no harm.
func TestKafkaBesideJournal(t *testing.T) {
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Set: []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}})
	if err := kafka.Stop(); err != nil {
		t.Fatal(err)
	}
	ottla, err := target.TakeOver(t, kafka, smallJournal, "ottla.write.buffer.bytes=0")
	if err != nil {
		t.Fatal(err)
	}
	acked := map[position]string{}
	for _, b := range []*target.Broker{ottla, kafka, ottla} {
		if b == kafka {
			removeMark(t, kafka)
		}
		if err := b.Up(); err != nil {
			t.Fatal(err)
		}
		writeRounds(t, b.Addr, 200, acked)
		report(t, b.Addr, "journal", acked)
		b.Kill()
		if _, err := os.Stat(filepath.Join(b.Dir, ".ottla_journal")); err != nil {
			t.Fatal(err)
		}
	}
}

// removeMark follows migration.md for a node on which Ottla cannot start.
func removeMark(t *testing.T, kafka *target.Broker) {
	if err := kafka.Up(); err == nil || !strings.Contains(kafka.Log(), "1001") {
		t.Fatalf("Kafka did not refuse the version of meta.properties: %v", err)
	}
	edit := exec.CommandContext(t.Context(), "sed", "-i", "1d; s/^version=1001/version=1/", filepath.Join(kafka.Dir, "meta.properties"))
	if out, err := edit.CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
}

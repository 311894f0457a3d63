package crash

import (
	"os/exec"
	"strings"
	"testing"

	"ottla/interop/target"
)

// TestKafkaRefusesRecordsOfTheBuffer kills Ottla while acknowledged records wait in its write buffer.
// Kafka refuses the folder until Ottla has started and stopped once, and then has all records.
func TestKafkaRefusesRecordsOfTheBuffer(t *testing.T) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Set: []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}})
	if err := kafka.Stop(); err != nil {
		t.Fatal(err)
	}
	ottla, err := target.TakeOver(t, kafka, "ottla.write.buffer.bytes=2097152")
	if err != nil {
		t.Fatal(err)
	}
	acked := map[position]string{}
	for try, problems := 0, []byte(nil); !strings.Contains(string(problems), "start and stop Ottla"); try++ {
		if try == 6 {
			t.Fatal("the segments never lacked a record: the test proves nothing")
		}
		if err := ottla.Up(); err != nil {
			t.Fatal(err)
		}
		writeRounds(t, ottla.Addr, 1000<<try, acked)
		ottla.Kill()
		problems, _ = exec.CommandContext(t.Context(), binary, "storage", "verify", ottla.Dir).CombinedOutput()
	}
	if err := kafka.Up(); err == nil || !strings.Contains(kafka.Log(), "1001") {
		t.Fatalf("Kafka did not refuse the version of meta.properties: %v", err)
	}
	for _, b := range []*target.Broker{ottla, kafka} {
		if err := b.Up(); err != nil {
			t.Fatal(err)
		}
		report(t, b.Addr, "journal", acked)
		if b.Stop() != nil {
			t.Fatal("the stop has failed")
		}
	}
}

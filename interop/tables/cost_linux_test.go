package tables

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// produceWide fills a topic with JSON of 30 fields and about 600 bytes. Its schema has the subject "wide".
func (s site) produceWide(topic string, records int) {
	var properties []string
	for i := range 10 {
		properties = append(properties, fmt.Sprintf(`"n%d":{"type":"integer"},"x%[1]d":{"type":"number"},"s%[1]d":{"type":"string"}`, i))
	}
	s.save("wide.json", `{"type":"object","properties":{`+strings.Join(properties, ",")+`}}`)
	s.ottla("schema create wide wide.json --type json")
	cl := s.producer(topic)
	failure := kgo.AbortingFirstErrPromise(cl)
	for n := range records {
		cl.Produce(s.Context(), kgo.SliceRecord(wideValue(n)), failure.Promise())
	}
	s.must(failure.Err())
}

func wideValue(n int) (value []byte) {
	for i := range 10 {
		value = fmt.Appendf(value, `,"n%d":%d,"x%[1]d":%[2]d.5,"s%[1]d":"%[3]s"`, i, n*i, rand.Text())
	}
	value[0] = '{'
	return append(value, '}')
}

// measure runs a command of ottla that writes rows.
func (s site) measure(line string, rows int) (peakMB, cpuSeconds float64) {
	return s.measureCommand(s.command(s.ottlaArgs(line)...), fmt.Sprintf("wrote %d rows", rows))
}

// measureCommand runs a command to its end. The peak that wait4 reports would include this process.
func (s site) measureCommand(cmd *exec.Cmd, says string) (peakMB, cpuSeconds float64) {
	var out target.Output
	done := make(chan error)
	cmd.Stdout, cmd.Stderr = &out, &out
	s.must(cmd.Start())
	go func() { done <- cmd.Wait() }()
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-tick:
			now, _ := target.ResidentMB(cmd.Process.Pid, "VmHWM")
			peakMB = max(peakMB, now)
		case err := <-done:
			if said := out.Tail(20); err != nil || !strings.Contains(said, says) || strings.Contains(said, "_kafka_error") {
				s.Fatalf("%s: %v\n%s", cmd, err, said)
			}
			return peakMB, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
		}
	}
}

func TestMemoryAtTenTimesTheRecords(t *testing.T) {
	const few = 60_000 // they fill a row group
	s := newSite(t)
	s.produceWide("few", few)
	s.produceWide("many", 10*few)
	for _, line := range []string{
		"topic export TOPIC TOPIC.parquet --infer-types",
		"table write TOPIC --table kafka.TOPIC --json-subject wide --until-end --catalog " + s.startCatalog(),
	} {
		small, _ := s.measure(strings.ReplaceAll(line, "TOPIC", "few"), few)
		large, _ := s.measure(strings.ReplaceAll(line, "TOPIC", "many"), 10*few)
		// The collector's timing moves a peak. The further records have 110 MB even when compressed.
		t.Logf("%.0f MB, then %.0f MB: %s", small, large, line)
		if large > 1.5*small {
			t.Error("the memory grows with the records")
		}
	}
}

// TestBenchExport has an export and DuckDB each turn the same JSON into a Parquet file of 30 typed columns.
func TestBenchExport(t *testing.T) {
	if os.Getenv("OTTLA_BENCH") != "tables" {
		t.Skip("runs with OTTLA_BENCH=tables")
	}
	const records = 300_000
	s := newSite(t)
	s.produceWide("orders", records)
	lines := s.ottla("consume orders -e")
	s.save("orders.jsonl", lines)
	report := func(name string, cmd *exec.Cmd) {
		start := time.Now()
		peakMB, seconds := s.measureCommand(cmd, fmt.Sprint(records))
		t.Logf("%-34s %4.0f MB, %4.1f s of CPU, %4.1f s in all", name, peakMB, seconds, time.Since(start).Seconds())
	}
	for _, flag := range []string{"--json-subject wide", "--infer-types"} {
		report("topic export "+flag, s.command(s.ottlaArgs("topic export orders orders.parquet --force "+flag)...))
	}
	const query = "copy (from read_json('orders.jsonl')) to 'duckdb.parquet' (compression zstd)"
	report("DuckDB", s.command(target.Installed(s, "tables", "bin", "python"), "-c", `import duckdb; print(duckdb.execute("`+query+`").fetchone())`))
	produce := s.command(s.ottlaArgs("produce orders --schema wide")...)
	produce.Stdin = strings.NewReader(lines)
	report("produce --schema", produce)
}

// TestBench has the writer and Connect's sink each turn one topic into a table of 30 typed columns.
func TestBench(t *testing.T) {
	if os.Getenv("OTTLA_BENCH") != "tables" {
		t.Skip("runs with OTTLA_BENCH=tables")
	}
	const records = 1_000_000
	s := newSite(t)
	s.produceWide("orders", records)
	catalog := s.startCatalog()
	peakMB, seconds := s.measure("table write orders --table kafka.orders --json-subject wide --commit 5s --until-end --catalog "+catalog, records)
	t.Logf("ottla table write: %.0f MB, %.1f s of CPU", peakMB, seconds)

	s.ottla("topic create control-iceberg")
	addresses := strings.NewReplacer("localhost:9092", s.addr, "http://127.0.0.1:8181", catalog, "8083", s.freePort())
	for _, name := range []string{"worker.properties", "sink.properties"} {
		s.save(name, addresses.Replace(s.read(example+name)))
	}
	connect := s.spawn(s.java("example-iceberg", "-Xmx512m", "org.apache.kafka.connect.cli.ConnectStandalone", "worker.properties", "sink.properties")...)
	s.await(connect, func() bool {
		resp, err := http.Get(catalog + "/v1/namespaces/shop/tables/orders")
		s.must(err)
		defer resp.Body.Close()
		table, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(table), fmt.Sprintf(`"total-records":"%d"`, records))
	})
	peakMB, err := target.ResidentMB(connect.PID(), "VmHWM")
	s.must(err)
	seconds, err = target.CPUSeconds(connect.PID())
	s.must(err)
	t.Logf("Connect's sink:    %.0f MB, %.1f s of CPU", peakMB, seconds)
}

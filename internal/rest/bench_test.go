//go:build unix

package rest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkProduce writes the same 100 records by HTTP and by franz-go in turns, and
// compares the CPU time of the process, which has the node and both clients. Both wait for
// acks=all, without compression. The node does not fsync, which would add to both sides.
func BenchmarkProduce(b *testing.B) {
	for _, size := range []int{100, 1000} {
		for _, format := range []string{"json", "binary"} {
			b.Run(fmt.Sprint(format, "/", size), func(b *testing.B) { compareProduce(b, format, size) })
		}
	}
}

func compareProduce(b *testing.B, format string, size int) {
	u := start(b, nil).format(format)
	u.createTopic("t", 1)
	cl, _ := u.kafka(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	keys, values, body := sampleRecords(format, size)
	var viaHTTP, viaKafka float64
	for b.Loop() {
		viaHTTP += cpuOf(func() {
			status, response := u.open("POST", "/topics/t", bytes.NewReader(body))
			defer response.Close()
			if _, err := io.Copy(io.Discard, response); err != nil || status != 200 {
				b.Fatal(status, err)
			}
		})
		viaKafka += cpuOf(func() {
			records := make([]*kgo.Record, len(keys))
			for i := range records {
				records[i] = kgo.KeySliceRecord(keys[i], values[i])
			}
			u.check(nil, cl.ProduceSync(b.Context(), records...).FirstErr())
		})
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(viaHTTP/float64(b.N), "http-cpu-µs")
	b.ReportMetric(viaKafka/float64(b.N), "kafka-cpu-µs")
	b.ReportMetric(viaHTTP/viaKafka, "ratio")
}

// sampleRecords makes orders of about size bytes, with five fields for each 100.
func sampleRecords(format string, size int) (keys, values [][]byte, body []byte) {
	var items []string
	for i := range 100 {
		item := fmt.Sprintf(`{"id":%d,"customer":"customer-%04d","amount":129.95,"paid":true,"note":"leave at the door"},`, 1000000+i, i)
		key, value := fmt.Appendf(nil, `"key-%04d"`, i), []byte("["+strings.TrimSuffix(strings.Repeat(item, size/100), ",")+"]")
		keys, values = append(keys, key), append(values, value)
		if format == "binary" {
			key, _ = json.Marshal(key)
			value, _ = json.Marshal(value)
		}
		items = append(items, fmt.Sprintf(`{"key":%s,"value":%s}`, key, value))
	}
	return keys, values, []byte(`{"records":[` + strings.Join(items, ",") + "]}")
}

// cpuOf returns the microseconds of one call. A turn is long enough to collect its own garbage.
func cpuOf(f func()) float64 {
	const calls = 500
	var before, after syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	for range calls {
		f()
	}
	syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	return float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano()) / calls / 1000
}

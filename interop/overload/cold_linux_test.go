package overload

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/record"
	"ottla/interop/clients"
	"ottla/interop/wire"
)

// TestColdReaders lets 500 consumers read evicted records, each at its own place in a topic of
// four times the memory.
func TestColdReaders(t *testing.T) {
	const readers, perMB = 500, 10
	x := start(t, 1, "ottla.bucket.url=file://"+t.TempDir(), "remote.log.manager.task.interval.ms=500")
	err := clients.NewFranz(x.broker.Addr).Create(x.patient(), "cold", 1, map[string]string{
		"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "16000000", "retention.ms": "-1",
	})
	batch := wire.OneRecord(string(make([]byte, 1e6/perMB)))
	for i := 0; i < (readers+20)*perMB && err == nil; i++ {
		_, err = x.good.Request(produce("cold", 0, 1, batch))
	}
	ctx := x.patient()
	for tick := time.Tick(50 * time.Millisecond); err == nil; err = ctx.Err() {
		if segments, _ := filepath.Glob(filepath.Join(x.broker.Dir, "cold-0", "*.log")); len(segments) == 1 {
			break
		}
		<-tick
	}
	if err != nil {
		t.Fatal(err)
	}
	var crowd sync.WaitGroup
	for i := range int64(readers) {
		conn, err := wire.Dial(x.broker.Addr)
		if err != nil {
			t.Fatal(err)
		}
		crowd.Go(func() {
			defer conn.Close()
			for offset := i * perMB; offset < (i+3)*perMB; {
				req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
				p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
				req.Version, req.MinBytes, req.MaxWaitMillis = 4, 1, 500
				req.Topics = []kmsg.FetchRequestTopic{{Topic: "cold", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
				answer, err := conn.Request(req)
				if err != nil || ctx.Err() != nil {
					t.Errorf("reader %d is at offset %d: %v, %v", i, offset, err, ctx.Err())
					return
				}
				got := answer.Response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
				for b, rest, err := record.Next(got.RecordBatches); err == nil; b, rest, err = record.Next(rest) {
					if b.BaseOffset() != offset || b.CheckCRC() != nil {
						t.Errorf("reader %d got %v at offset %d", i, b, offset)
					}
					offset = b.NextOffset()
				}
			}
		})
	}
	x.rounds(50)
	crowd.Wait()
	x.bounded()
}

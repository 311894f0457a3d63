package crash

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/s3test"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestTopicOfTenDisks writes a tiered topic with three replicas to three nodes, whose disks each
// hold a tenth of it. Nodes are killed, and the bucket is away until the disks are full. Besides
// the bucket, remote.storage.enable and min.insync.replicas, all settings are the defaults.
func TestTopicOfTenDisks(t *testing.T) {
	const (
		diskMiB, partitions = 100, 3
		recordBytes         = 64 << 10
		perDisk             = diskMiB << 20 / recordBytes
	)
	if !target.Long() || target.Default() == target.Kafka {
		t.Skip("only for Ottla, with OTTLA_TEST=long")
	}
	bucket, opts := s3test.MinIO(t), target.Options{Dirs: []string{smallDisk(t, diskMiB), smallDisk(t, diskMiB), smallDisk(t, diskMiB)}}
	for key, value := range bucket.Settings("tiered") {
		opts.Set = append(opts.Set, key+"="+value)
	}
	nodes := target.StartCluster(t, 3, opts)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connect := func(more ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(more, kgo.SeedBrokers(nodes.Addrs()...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(200*time.Millisecond))...)
		check(err)
		t.Cleanup(client.Close)
		return client
	}
	check(clients.NewFranz(nodes[0].Addr).Create(ctx, "large", partitions, map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "2"}))
	producer := connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	value := func(n int64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%16d", n), recordBytes/16) }
	var sent int64
	send := func(records int) {
		for range records {
			n := sent
			sent++
			producer.Produce(ctx, &kgo.Record{Topic: "large", Partition: int32(n % partitions), Value: value(n)}, func(r *kgo.Record, err error) {
				if ctx.Err() == nil && (err != nil || r.Offset != n/partitions) {
					t.Errorf("record %d: offset %d, %v", n, r.Offset, err)
				}
			})
		}
	}
	// read checks all records, and calls halfway once.
	read := func(halfway func()) {
		consumer := connect(kgo.ConsumeTopics("large"))
		defer consumer.Close()
		var next [partitions]int64
		for n := int64(0); n < sent; {
			fetches := consumer.PollFetches(ctx)
			check(fetches.Err())
			for r := range fetches.RecordsAll() {
				if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, value(r.Offset*partitions+int64(r.Partition))) {
					t.Fatalf("partition %d has %.16s at offset %d; want offset %d", r.Partition, r.Value, r.Offset, next[r.Partition])
				}
				if next[r.Partition], n = r.Offset+1, n+1; n == sent/2 {
					halfway()
				}
			}
		}
	}
	restart := func(node *target.Broker) {
		node.Kill()
		check(node.Up())
	}

	t.Log("produce, local reads and a start without the bucket")
	bucket.Kill()
	send(perDisk / 2)
	check(producer.Flush(ctx))
	read(func() { restart(nodes[0]) })

	t.Log("the disks fill up")
	send(perDisk)
	for _, node := range nodes {
		for tick := time.Tick(50 * time.Millisecond); ; <-tick {
			var disk syscall.Statfs_t
			check(syscall.Statfs(node.Dir, &disk))
			check(ctx.Err())
			if disk.Bavail < disk.Blocks/10 {
				break
			}
		}
	}
	for tick := time.Tick(50 * time.Millisecond); !strings.Contains(nodes[0].Log()+nodes[1].Log()+nodes[2].Log(), "no answer from "); <-tick {
		check(ctx.Err())
	}
	bucket.Restart()
	check(producer.Flush(ctx))

	for _, node := range nodes {
		t.Log("a node is killed, and misses more than its disk holds")
		send(perDisk * 3 / 2)
		node.Kill()
		check(producer.Flush(ctx))
		check(node.Up())
		send(perDisk * 3 / 2)
		check(producer.Flush(ctx))
		binary, err := target.Binary()
		check(err)
		check(target.Run(binary, "cluster", "health", "--wait-timeout", "2m", "-b", node.Addr))
	}
	t.Logf("reading %d MiB", sent*recordBytes>>20)
	read(func() {
		bucket.Kill()
		restart(nodes[1])
		bucket.Restart()
	})
}

package ottla_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/vfs"
)

// A consumer that is far behind gets its first records before the disk has read all that it may take.
func TestUncachedFetchEndsEarly(t *testing.T) {
	const partitions, perPartition = 12, 2
	dir := t.TempDir()
	node, err := ottla.Start(t.Context(), ottla.Config{Dir: dir, Properties: map[string]string{"num.partitions": "12"}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range int32(partitions * perPartition) {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: i % partitions, Value: make([]byte, 500_000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	segments, _ := filepath.Glob(filepath.Join(dir, "t-*", "*.log"))
	for _, name := range segments {
		uncache(t, name)
	}
	client.AddConsumeTopics("t")
	for left := partitions * perPartition; left > 0; {
		fetches := client.PollFetches(t.Context())
		if n := fetches.NumRecords(); fetches.Err() != nil || n > partitions {
			t.Fatalf("a fetch has %d records: %v", n, fetches.Err())
		}
		left -= fetches.NumRecords()
	}
}

func uncache(t *testing.T, name string) {
	f, err := vfs.OS{}.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	vfs.Uncache(f, 0, 0)
	if vfs.Cached(f, 0, 1) == 1 {
		t.Skip("this file system keeps its pages")
	}
}

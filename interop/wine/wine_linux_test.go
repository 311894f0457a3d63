package wine

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

const (
	firstSegment = "00000000000000000000.log"
	// A topic gets so many records of one key. They are more than sockets buffer.
	records, recordBytes = 32, 512 << 10
)

// Segments are compacted, expired, deleted and moved while a fetch has them open. Snapshots
// replace the metadata log. The node survives that, and a kill afterwards.
func TestOpenFiles(t *testing.T) {
	n := start(t)
	var finish []func()
	for _, topic := range []string{"compacted", "expired", "expired-at-once", "deleted", "moved"} {
		n.create(topic)
		finish = append(finish, n.stallFetch(topic))
	}

	n.alter("compacted", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1")
	n.produce("compacted", 1)
	n.await("compaction", func() bool {
		info, err := os.Stat(filepath.Join(n.logDir("compacted"), "compacted-0", firstSegment))
		return err == nil && info.Size() < 2*recordBytes
	})

	n.alter("expired", "retention.ms=1")
	n.alter("expired-at-once", "retention.ms=1", "file.delete.delay.ms=0")
	n.awaitGone("*/expired*/" + firstSegment)

	_, err := n.admin.DeleteTopic(t.Context(), "deleted")
	check(t, err)
	n.awaitGone("*/deleted-0")
	n.create("deleted")

	from := filepath.Base(n.logDir("moved"))
	to := map[string]string{"a": "b", "b": "a"}[from]
	_, err = n.admin.AlterAllReplicaLogDirs(t.Context(), kadm.AlterReplicaLogDirsReq{windowsPath(n.Dir, to): {"moved": {0: {}}}})
	check(t, err)
	n.awaitGone(from + "/moved-0")

	n.awaitGone("a/__cluster_metadata-0/00000000000000000000*.checkpoint")
	n.awaitGone("a/__cluster_metadata-0/" + firstSegment)

	for _, f := range finish {
		f()
	}
	n.awaitGone("*/*-delete")
	n.awaitGone("*/*/*.[^o]*.deleted") // the mark of the inventory, *.ottla-ID.deleted, stays
	n.Kill()
	check(t, n.Up())
	for topic, want := range map[string]int{"compacted": 2, "deleted": records, "moved": records} {
		if got := n.count(topic); got != want {
			t.Errorf("%s has %d records, want %d", topic, got, want)
		}
	}
	if log := n.Log(); strings.Contains(log, "ERROR") || strings.Contains(log, "cannot remove") {
		t.Error("the node logged a failure")
	}
}

// node is ottla.exe with the log dirs a and b below Dir.
type node struct {
	*target.Broker
	t      *testing.T
	client *kgo.Client
	admin  *kadm.Client
}

func start(t *testing.T) *node {
	exe := install(t)
	port, err := target.FreePort()
	check(t, err)
	addr, dir := fmt.Sprint("127.0.0.1:", port), t.TempDir()
	argv := []string{wine, exe, "serve", "--listen", addr}
	for _, kv := range []string{
		"log.dirs=" + windowsPath(dir, "a") + "," + windowsPath(dir, "b"), "ottla.http.listener=none",
		"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=1", "log.cleaner.backoff.ms=100",
		"metadata.log.max.record.bytes.between.snapshots=100", "metadata.log.segment.ms=1", "metadata.max.retention.bytes=1",
	} {
		argv = append(argv, "--set", kv)
	}
	n := &node{t: t}
	n.Broker, err = target.Spawn(argv...)
	check(t, err)
	n.Addr, n.Dir = addr, dir
	t.Cleanup(func() {
		n.Kill()
		if t.Failed() {
			t.Log(n.Log())
		}
	})
	n.client, err = kgo.NewClient(kgo.SeedBrokers(addr), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(time.Minute))
	check(t, err)
	t.Cleanup(n.client.Close)
	n.admin = kadm.NewClient(n.client)
	n.await("the start", func() bool { return n.client.Ping(t.Context()) == nil })
	return n
}

func windowsPath(elem ...string) string {
	return "Z:" + strings.ReplaceAll(filepath.Join(elem...), "/", `\`)
}

func (n *node) await(what string, done func() bool) {
	n.t.Helper()
	for limit := time.After(time.Minute); !done(); {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-n.Done():
			n.t.Fatalf("the node ended before %s", what)
		case <-limit:
			n.t.Fatalf("waited in vain for %s; the files are %v", what, n.glob("*/*/*"))
		}
	}
}

func (n *node) glob(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(n.Dir, pattern))
	check(n.t, err)
	return found
}

func (n *node) awaitGone(pattern string) {
	n.t.Helper()
	n.await("the removal of "+pattern, func() bool { return len(n.glob(pattern)) == 0 })
}

func (n *node) logDir(topic string) string { return filepath.Dir(n.glob("*/" + topic + "-0")[0]) }

func (n *node) create(topic string) {
	_, err := n.admin.CreateTopic(n.t.Context(), 1, 1, nil, topic)
	check(n.t, err)
	n.client.PurgeTopicsFromClient(topic)
	n.produce(topic, records)
}

func (n *node) produce(topic string, count int) {
	for range count {
		check(n.t, n.client.ProduceSync(n.t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, recordBytes)}).FirstErr())
	}
}

func (n *node) alter(topic string, set ...string) {
	var configs []kadm.AlterConfig
	for _, kv := range set {
		name, value, _ := strings.Cut(kv, "=")
		configs = append(configs, kadm.AlterConfig{Name: name, Value: &value})
	}
	altered, err := n.admin.AlterTopicConfigs(n.t.Context(), configs, topic)
	check(n.t, err)
	check(n.t, altered[0].Err)
}

// stallFetch fetches a whole topic and reads only the beginning. Its result reads on.
func (n *node) stallFetch(topic string) (finish func()) {
	conn, err := net.Dial("tcp", n.Addr)
	check(n.t, err)
	n.t.Cleanup(func() { check(n.t, conn.Close()) })
	check(n.t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.Topics = 4, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 30}}}}
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	check(n.t, err)
	read := func(bytes int64) {
		_, err := io.CopyN(io.Discard, conn, bytes)
		check(n.t, err)
	}
	read(4)
	return func() { read(records * recordBytes) }
}

// count reads a topic to its end.
func (n *node) count(topic string) (count int) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(n.Addr), kgo.ConsumeTopics(topic))
	check(n.t, err)
	defer consumer.Close()
	n.await("the end of "+topic, func() (end bool) {
		consumer.PollFetches(nil).EachPartition(func(p kgo.FetchTopicPartition) { //nolint:staticcheck // nil does not wait
			check(n.t, p.Err)
			for _, r := range p.Records {
				count, end = count+1, r.Offset+1 == p.HighWatermark
			}
		})
		return end
	})
	return count
}

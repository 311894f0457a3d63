package broker

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/vfs"
)

// The tests of this file follow the advice about a metadata log that a node refuses.

const metadataFolder = "/data/" + raft.TopicPartition

func TestDamagedMetadataOfASingleNodeIsRestoredFromACopy(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		run := func(work func(*client)) {
			n := w.start("ottla.disk.reserve.bytes=0")
			defer w.close(n)
			work(w.connect(n))
		}
		run(func(c *client) { c.mustCreate("t", 1) })
		copied := w.files()
		run(func(c *client) { c.mustCreate("later", 1) })
		run(func(c *client) {
			c.mustProduce("t", 0, "after the copy")
			c.mustProduce("later", 0, "unknown to the copy")
		})
		replacing(quorumStatePath, "{")(w)
		w.wantRefusal("from a backup")

		w.must(w.mem.Rename(metadataFolder, "/away"))
		w.must(w.mem.MkdirAll(metadataFolder, 0o755))
		for name, content := range copied {
			if filepath.Dir(name) == metadataFolder {
				replacing(name, content)(w)
			}
		}
		w.wantRefusal("delete /data/" + raft.ProgressFile)
		w.must(w.mem.Remove("/data/" + raft.ProgressFile))
		run(func(c *client) {
			c.mustProduce("t", 0, "new")
			if got, code := c.fetch("t", 0); !slices.Equal(got, []string{"after the copy", "new"}) {
				t.Errorf("t has %q, %v", got, code)
			}
			elapse(10 * time.Minute)
		})
		if !strings.Contains(w.files()["/data/later-0/00000000000000000000.log"], "unknown to the copy") {
			t.Error("the newer topic was deleted")
		}
	})
}

func TestRecoveryMovesToANodeThatHasItsDisk(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).mustProduce("t", 0, "x")
		c.awaitFlushed(2, 1)
		c.powerOff(1, 2, 3)
		c.setDisk(1, vfs.NewMem())
		_, err := c.tryRecover(1, true)
		wantErrorWith(t, err, "a node that still has its disk")
		c.mustRecover(2, true)
		c.start(2)
		c.connect(2).electUnclean("t")
		c.awaitValues("t", "[x]")
	}, "min.insync.replicas=1")
}

// Each remedy is the record that Kafka writes when the operator follows the advice.
func TestRefusedTakeoverSucceedsAsAdvised(t *testing.T) {
	t.Parallel()
	configure := func(name, value string) func(*world) {
		return recording(&metadata.ConfigRecord{ResourceType: 2, ResourceName: "orders", Name: name, Value: &value})
	}
	migration := func(state int8) func(*world) {
		return recording(&metadata.ZkMigrationStateRecord{ZkMigrationState: state})
	}
	logDirs := func(more ...metadata.UUID) func(*world) {
		return func(w *world) {
			own := datadir.Survey(w.mem, []string{"/data"})[0].Meta.DirectoryID
			recording(&metadata.RegisterBrokerRecord{BrokerID: 1, LogDirs: append(more, own)})(w)
		}
	}
	for advice, c := range map[string]struct{ fault, remedy func(*world) }{
		"finalize the migration":       {migration(1), migration(3)},
		"turn tiered storage off":      {tierOrders, configure("remote.storage.enable", "false")},
		"change it with kafka-configs": {configure("flush.messages", "0"), configure("flush.messages", "1")},
		"once without it":              {logDirs(metadata.UUID{9}), logDirs()},
		"copy the topic to a new one and delete it": {replacing(ordersSegment, oldMessage(0)), func(w *world) {
			in, _ := inspectDirs(w, w.mem)
			recording(&metadata.RemoveTopicRecord{TopicID: in.Image.TopicByName("orders").ID})(w)
		}},
	} {
		t.Run(advice, func(t *testing.T) {
			bubble(t, func(_ *testing.T, w *world) {
				w.copyIn(filepath.Join(kafkaDir, "stopped"))
				c.fault(w)
				w.wantRefusal(advice)
				c.remedy(w)
				writer := w.connect(w.start("ottla.disk.reserve.bytes=0"))
				writer.mustCreate("new", 1)
				writer.mustProduce("new", 0, "x")
			})
		})
	}
}

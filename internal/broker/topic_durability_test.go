package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// setMode sets the durability of t, or deletes it for "". It does not wait for the brokers.
func (r *replicaSet) setMode(mode string) {
	r.Helper()
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config.TopicDurability, Value: &mode}
	if mode == "" {
		c.Op, c.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c},
	}}
	wantCode(r, mode, r.nodes[9].controller.IncrementalAlterConfigs(context.Background(), req).Resources[0].ErrorCode, protocol.None)
}

func (r *replicaSet) pending() bool {
	_, pending := r.image().Config(metadata.ResourceTopic, "t", config.DurabilityPending)
	return pending
}

func (r *replicaSet) awaitMode(mode string) {
	r.Helper()
	r.setMode(mode)
	r.await("the end of the change", func() bool { return !r.pending() })
	r.settle()
}

// Two brokers go on without the third, with the records from before and after the change.
func TestTopicDurabilityFsyncSurvivesAPowerLoss(t *testing.T) {
	t.Parallel()
	for _, row := range [][3]string{{"page-cache", "", "fsync"}, {"fsync", "page-cache", "fsync"}, {"fsync", "page-cache", ""}} {
		for _, after := range []int{0, 2} {
			t.Run(fmt.Sprint(row, after), func(t *testing.T) {
				onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
					r.awaitMode(row[1])
					r.write("before")
					r.awaitMode(row[2])
					for range after {
						r.write("after")
					}
					if flushed := r.on(1).Log().FlushedOffset(); flushed != int64(len(r.written)) {
						t.Errorf("the leader has flushed %d", flushed)
					}
					r.powerOff(1, 2, 3, 9)
					r.start(9, 2, 3)
					r.agree(2, 3)
					r.start(1)
					r.agree(1, 2, 3)
				}, "ottla.durability="+row[0])
			})
		}
	}
}

func TestTopicDurabilityPageCacheIsNotTrusted(t *testing.T) {
	t.Parallel()
	for _, row := range [][3]string{{"fsync", "", "page-cache"}, {"page-cache", "fsync", "page-cache"}, {"page-cache", "fsync", ""}} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
				r.awaitMode(row[1])
				r.write("flushed")
				r.awaitMode(row[2])
				r.write("cached")
				for _, id := range allThree {
					if flushed := r.on(id).Log().FlushedOffset(); flushed > 1 {
						t.Errorf("broker %d has flushed %d", id, flushed)
					}
				}
				r.crashAll(3)
				r.start(9, 1)
				r.start(3) // if it were trusted, it would lead
				r.start(2)
				r.agree(1, 2, 3)
			}, "ottla.durability="+row[0])
		})
	}
}

// Broker 3 never learns of the change, and the controller forgets what it has heard.
func TestTopicDurabilityWaitsForASlowBroker(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.awaitMode("page-cache")
		r.write("a")
		r.world(3).must(r.on(3).Log().Flush()) // a missing folder would be noticed
		r.net.Cut("n3", "n9")
		r.net.Cut("n9", "n3")
		r.setMode("fsync")
		r.settle(1, 2)
		r.write("b")
		r.stop(9)
		r.start(9)
		time.Sleep(5 * time.Second) // many heartbeats of 1 and 2
		if !r.pending() || !slices.Contains(r.state().ISR, 3) {
			t.Fatalf("pending %t: %+v", r.pending(), r.state())
		}
		r.write("c")
		if flushed := r.on(3).Log().FlushedOffset(); flushed == 3 {
			t.Fatal("broker 3 has nothing to lose")
		}
		r.powerOff(1, 2, 3, 9)
		r.net.HealAll()
		r.start(9, 1)
		r.start(3) // if it were trusted, it would lead
		r.start(2)
		r.agree(1, 2, 3)
		r.await("the end of the change", func() bool { return !r.pending() })
	}, "broker.session.timeout.ms=60000")
}

func TestTopicDurabilityFsyncGetsTheJournal(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(pageCache, "ottla.journal.bytes=65536")
		c := w.connect(n)
		c.mustCreate("logs", 1)
		c.mustCreate("payments", 1, config.TopicDurability, "fsync")
		hasJournal := func() bool { _, err := w.mem.Stat("/data/" + logfile.JournalFile); return err == nil }
		var want []string
		for ; len(want) < 200; synctest.Wait() {
			want = append(want, fmt.Sprint(len(want)))
			c.mustProduce("logs", 0, "a")
			c.mustProduce("payments", 0, want[len(want)-1])
		}
		if !hasJournal() {
			t.Error("no journal")
		}
		after := newWorld(t, w.mem.CrashClone(vfs.CrashOptions{}))
		w.close(n)
		n = after.start(pageCache)
		defer after.close(n)
		if got, code := after.connect(n).fetch("payments", 0); !slices.Equal(got, want) {
			t.Errorf("%d of %d records, %v", len(got), len(want), code)
		}
	})
}

// Recovery on a node with fsync takes a torn segment before the last one for damage.
func TestTopicDurabilityPageCacheLosesOnlyItsTail(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(delayableFlushes)
		c := w.connect(n)
		c.mustCreate("t", 1, config.TopicDurability, "page-cache", "segment.bytes", "1048576")
		w.faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		for range 3 {
			c.mustProduce("t", 0, strings.Repeat("a", 600_000))
		}
		after := newWorld(t, w.mem.CrashClone(vfs.CrashOptions{}))
		w.close(n)
		n = after.start()
		defer after.close(n)
		if got, code := after.connect(n).fetch("t", 0); len(got) == 0 || code != protocol.None {
			t.Errorf("%d records, %v", len(got), code)
		}
	})
}

package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"ottla/internal/datadir"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/vfs"
)

func (c *cluster) tryRecover(id int32, execute bool) (*datadir.Recovery, error) {
	w := c.world(id)
	w.host = c.net.Host(hostOf(id))
	return Recover(c.Context(), load(c, slices.Concat(c.set, []string{fmt.Sprint("node.id=", id)}, c.own[id])...), w.env(), execute)
}

// awaitFlushed waits until a node has t-0 on its disk up to an offset. An answer promises only the
// disks of a majority, so a test that keeps a single disk has to wait for that one.
func (c *cluster) awaitFlushed(id int32, offset int64) {
	c.Helper()
	c.await(fmt.Sprint("the flush of node ", id), func() bool {
		p, _ := c.nodes[id].replicas.Partition("t", 0)
		return p.Log().FlushedOffset() >= offset
	})
}

func (c *cluster) mustRecover(id int32, execute bool) *datadir.Recovery {
	c.Helper()
	r, err := c.tryRecover(id, execute)
	c.world(id).must(err)
	return r
}

func TestRecoveryFromAVoter(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		c.place("t", 1, 2, 3)
		c.place("elsewhere", 1, 4)
		c.place("absent", 1)
		c.connect(1).mustProduce("t", 0, "x")
		c.connect(1).producerID()
		c.settle()
		if _, err := c.tryRecover(3, true); err == nil {
			t.Error("a running node was recovered")
		}
		c.kill(3)
		if r := c.mustRecover(3, true); len(r.Obstacles) != 2 || r.Copy != "" {
			t.Errorf("beside a running quorum: %+v", r)
		}
		// The quorum goes on without the survivor.
		c.place("unknown", 4)
		c.connect(4).mustProduce("unknown", 0, "kept")
		for range 3 {
			c.kill(2)
			c.start(2)
			c.connect(2).producerID()
		}
		lost := c.image()
		c.kill(1, 2, 4)

		c.own[3] = []string{"controller.quorum.voters=3@n3:9093"}
		c.wantRefused(3, "waits to register")
		c.awaitLog(3, "ottla quorum recover")
		before := c.world(3).files()
		if r := c.mustRecover(3, false); fmt.Sprint(r.LostVoters, r.Led, r.Elsewhere, r.Behind, r.Absent) != "[1 2] 1 1 [] [absent-0]" || !maps.Equal(before, c.world(3).files()) {
			t.Errorf("the plan is %+v, or it has changed files", r)
		}
		kept, after := c.mustRecover(3, true).Copy, c.world(3).files()
		for name, content := range before {
			if copied := strings.Replace(name, "/data/"+raft.TopicPartition, kept, 1); after[copied] != content {
				t.Errorf("%s differs from %s", copied, name)
			}
		}
		c.start(3)
		c.wantLeader(metadata.NoLeader)
		c.connect(3).electUnclean("t")
		c.awaitValues("t", "[x]")
		img := c.image()
		if is, was := img.TopicByName("t").Partition(0), lost.TopicByName("t").Partition(0); is.LeaderEpoch <= was.LeaderEpoch || is.PartitionEpoch <= was.PartitionEpoch ||
			img.Epoch <= lost.Epoch || img.Broker(3).Epoch <= lost.Offset || c.connect(3).producerID() < lost.NextProducerID() {
			t.Errorf("an epoch or a producer id is used again: %+v after %+v", is, was)
		}

		c.start(4)
		c.connect(4).electUnclean("elsewhere")
		c.awaitValues("elsewhere", "[]")
		c.connect(4).mustProduce("elsewhere", 0, "x")
		if _, err := c.world(4).mem.Stat("/data/unknown-0"); err != nil {
			t.Errorf("a topic that the survivor did not know: %v", err)
		}
		if err := c.tryStart(1, 2); strings.Count(fmt.Sprint(err), "old voters may not return") != 2 {
			t.Fatalf("the old majority: %v", err)
		}
		c.world(1).must(c.world(1).mem.RemoveAll("/data/" + raft.TopicPartition))
		c.setDisk(2, vfs.NewMem())
		c.start(1, 2)
		c.awaitWhole()
		c.stop(3)
		c.settle()
		c.awaitValues("t", "[x]")
	}, "min.insync.replicas=1")
}

func TestRecoveryFromABroker(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		c.place("t", 1, 4)
		c.connect(1).mustProduce("t", 0, "x")
		c.powerOff(1, 2, 3, 4)
		if r := c.mustRecover(4, true); !strings.Contains(fmt.Sprint(r.Obstacles), "process.roles") {
			t.Errorf("without the role of a controller: %+v", r)
		}
		c.own[4] = []string{"controller.quorum.voters=4@n4:9093"}
		c.wantRefused(4, "ottla quorum recover")
		for range 2 {
			c.mustRecover(4, true)
			c.start(4)
			c.connect(4).electUnclean("t")
			c.awaitValues("t", "[x]")
			c.powerOff(4)
		}
	}, shortLog...)
}

func TestRecoveryFromStaleMetadataElectsTheLongestLog(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).mustProduce("t", 0, "x")
		c.kill(3)
		c.connect(1).mustProduce("t", 0, "y")
		c.kill(1, 2)
		for id := range int32(2) {
			c.world(id+1).flipAt(quorumStatePath, `"votedId":`, 4)
		}
		c.mustRecover(3, true)
		c.start(3)
		c.start(1, 2)
		c.awaitWhole()
		if got, code := c.connect(c.image().TopicByName("t").Partition(0).Leader).fetch("t", 0); fmt.Sprint(got) != "[x y]" {
			t.Errorf("t has %q, %v", got, code)
		}
	})
}

func TestSecondRecoveryOfAQuorumIsRefused(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.kill(1, 2, 3)
		c.mustRecover(1, true)
		c.mustRecover(2, true)
		c.start(1)
		c.wantRefused(2, "old voters may not return")
	})
}

// After a power loss in the recovery or in the next start, the command can be repeated.
func TestPowerLossDuringRecovery(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).mustProduce("t", 0, "x")
		c.awaitFlushed(3, 1)
		c.kill(1, 2, 3)
		w, disks := c.world(3), make(chan *vfs.Mem, 100)
		mem := w.mem
		w.faults.Add(vfs.Rule{Op: vfs.OpSyncDir | vfs.OpRemove, Path: raft.TopicPartition, Hook: func(vfs.Event) {
			disks <- mem.CrashClone(vfs.CrashOptions{Seed: uint64(len(disks)), KeepProbability: 0.5})
		}})
		c.mustRecover(3, true)
		c.start(3)
		c.kill(3)
		close(disks)
		if len(disks) < 5 {
			t.Fatalf("only %d points", len(disks))
		}
		for disk := range disks {
			c.setDisk(3, disk)
			if len(c.mustRecover(3, false).LostVoters) > 0 {
				c.mustRecover(3, true)
			}
			c.start(3)
			c.connect(3).electUnclean("t")
			c.awaitValues("t", "[x]")
			c.kill(3)
		}
	}, "min.insync.replicas=1")
}

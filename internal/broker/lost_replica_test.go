package broker

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// electUnclean sends the request of 'ottla cluster elect --unclean --execute'.
func (c *client) electUnclean(topic string) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = 1, []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	wantCode(c, "the election", ask[*kmsg.ElectLeadersResponse](c, 2, req).Topics[0].Partitions[0].ErrorCode, protocol.None)
}

// wantLeader checks the leader of t-0 when the cluster has come to rest.
func (c *cluster) wantLeader(leader int32) {
	c.Helper()
	time.Sleep(5 * time.Second)
	synctest.Wait()
	if p := c.image().TopicByName("t").Partition(0); p.Leader != leader {
		c.Fatalf("want the leader %d: %+v", leader, p)
	}
}

func (c *cluster) wantRecords(leader int32, want ...string) {
	c.Helper()
	c.wantLeader(leader)
	if got, code := c.connect(leader).fetch("t", 0); !slices.Equal(got, want) {
		c.Fatalf("read %q (%v), want %q", got, code, want)
	}
}

func TestUncleanElectionBeginsEmptyOnNewDisks(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			withFirstBroker(t, func(_ *testing.T, c *cluster) {
				c.start(2, 3)
				c.place("t", replicas...)
				c.connect(1).mustProduce("t", 0, "lost")
				for _, id := range slices.Backward(replicas) {
					c.stop(id)
					c.setDisk(id, vfs.NewMem())
				}
				c.start(replicas...)
				c.wantLeader(metadata.NoLeader)
				c.connect(1).electUnclean("t")
				c.await("a whole ISR", func() bool { return len(c.image().TopicByName("t").Partition(0).ISR) == len(replicas) })
				leader := c.image().TopicByName("t").Partition(0).Leader
				c.wantRecords(leader)
				c.connect(leader).mustProduce("t", 0, "new")
				c.wantRecords(leader, "new")
			})
		})
	}
}

func TestUncleanElectionWaitsForAnOfflineLogDir(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(_ *testing.T, c *cluster) {
		restart := func(dirs string) {
			c.stop(1)
			c.own[1] = append(c.own[1], "log.dirs="+dirs)
			c.start(1)
		}
		c.place("t", 1)
		c.connect(1).mustProduce("t", 0, "old")
		c.world(1).faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: "/old/", Err: syscall.EIO})
		c.connect(1).produce("t", 0, "refused")
		for range 2 { // it fails while the broker runs, then at its start
			c.wantLeader(metadata.NoLeader)
			c.connect(1).electUnclean("t")
			c.wantLeader(metadata.NoLeader)
			c.kill(1)
			c.world(1).faults.Add(vfs.Rule{Op: vfs.OpOpen, Path: "/old/", Err: syscall.EIO})
			c.start(1)
		}
		c.world(1).faults.Clear()
		restart("/old,/new")
		c.wantRecords(1, "old")

		restart("/new")
		c.wantLeader(metadata.NoLeader)
		c.connect(1).electUnclean("t")
		c.wantRecords(1)
		c.connect(1).mustProduce("t", 0, "new")
		restart("/old,/new")
		c.wantRecords(1, "new")
	}, "log.dirs=/old,/new", "metadata.log.dir=/metadata")
}

// withoutFolder takes the folder of t-0 from a stopped node.
func (c *cluster) withoutFolder(id int32) (putBack func()) {
	w := c.world(id)
	w.must(w.mem.Rename("/data/t-0", "/away"))
	return func() { w.must(w.mem.Rename("/away", "/data/t-0")) }
}

func TestOnlyReplicaLacksItsFolder(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).mustProduce("t", 0, "old")
		c.stop(1)
		putBack := c.withoutFolder(1)
		for range 2 {
			c.start(1)
			c.wantLeader(metadata.NoLeader)
			c.stop(1)
		}
		putBack()
		c.start(1)
		c.wantRecords(1, "old")

		c.stop(1)
		c.withoutFolder(1)
		c.stop(9) // the first start cannot report the loss
		if c.tryStart(1) == nil {
			t.Fatal("it starts without a controller")
		}
		c.start(9, 1)
		c.wantLeader(metadata.NoLeader)
		c.awaitLog(1, "elect --unclean --topic t --execute")
		c.connect(1).electUnclean("t")
		c.wantRecords(1)
		c.stop(1)
		c.start(1)
		c.wantRecords(1)
	}, "initial.broker.registration.timeout.ms=5000")
}

func TestEligibleReplicaCopiesItsMissingFolder(t *testing.T) {
	t.Parallel()
	copiesItsMissingFolder(t, func(c *cluster) { c.stop(1) })
	copiesItsMissingFolder(t, func(c *cluster) {
		c.world(1).must(c.nodes[1].storage.MoveRecoveryPoints())
		elapse(time.Minute) // the journal is empty then
		c.kill(1)
	})
}

func copiesItsMissingFolder(t *testing.T, end func(*cluster)) {
	withFirstBroker(t, func(_ *testing.T, c *cluster) {
		c.start(2)
		c.place("t", 1, 2)
		c.connect(1).alter(ofTopic, "t", "min.insync.replicas", "2")
		c.connect(1).mustProduce("t", 0, "old")
		c.stop(2)
		end(c)
		c.withoutFolder(1)
		c.start(1)
		c.wantLeader(metadata.NoLeader)
		c.start(2)
		c.await("a whole ISR", func() bool { return len(c.image().TopicByName("t").Partition(0).ISR) == 2 })
		c.stop(2)
		c.wantRecords(1, "old")
	})
}

func TestFolderIsMissingAfterACrash(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(t *testing.T, c *cluster) {
		writeAndCheckpoint := func() {
			c.connect(1).mustProduce("t", 0, "old")
			c.world(1).must(c.nodes[1].storage.MoveRecoveryPoints())
		}
		c.place("t", 1)
		writeAndCheckpoint()
		c.connect(1).delete("t")
		c.settle()
		c.kill(1)
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
		wantCode(t, "create", c.nodes[9].controller.CreateTopics(t.Context(), req).Topics[0].ErrorCode, protocol.None)
		c.start(1)
		c.wantRecords(1)
		c.awaitNoWarnings()

		writeAndCheckpoint()
		c.kill(1)
		c.withoutFolder(1)
		c.start(1)
		c.wantLeader(metadata.NoLeader)
		c.awaitLog(1, "elect --unclean --topic t --execute")
	})
}

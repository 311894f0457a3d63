package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/raft"
	"ottla/internal/vfs"
)

const neverJoin = "controller.quorum.auto.join.enable=false"

// copyOf is a snapshot of a node's volume.
func (c *cluster) copyOf(id int32) *vfs.Mem {
	return c.world(id).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
}

// awaitWhole waits until the nodes vote and all replicas are in sync.
func (c *cluster) awaitWhole() {
	c.Helper()
	for id, n := range c.nodes {
		c.await(fmt.Sprint("the vote of node ", id), func() bool { return n.notVoting() == nil })
	}
	for t := range c.image().Topics() {
		for p := range t.Partitions() {
			c.await("the ISR of "+t.Name, func() bool { return len(c.image().TopicByID(t.ID).Partition(p.ID).ISR) == len(p.Replicas) })
		}
	}
	c.settle()
}

func (c *cluster) leaderOf(topic string) *client {
	return c.connect(c.image().TopicByName(topic).Partition(0).Leader)
}

func (c *cluster) awaitValues(topic, want string) {
	c.Helper()
	reader := c.leaderOf(topic)
	c.await(want+" in "+topic, func() bool {
		got, _ := reader.fetch(topic, 0)
		return fmt.Sprint(got) == want
	})
}

func TestAllDisksAreReplacedInTurn(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{nil, slices.Concat(byBootstrap, shortLog)} {
		inCluster(t, func(_ *testing.T, c *cluster) {
			c.place("t", 1, 2, 3)
			for _, id := range c.running() {
				c.leaderOf("t").mustProduce("t", 0, hostOf(id))
				c.stop(id)
				c.setDisk(id, vfs.NewMem())
				c.start(id)
				c.awaitWhole()
			}
			c.powerOff(1, 2, 3)
			c.start(1, 2, 3)
			c.awaitWhole()
			c.awaitValues("t", "[n1 n2 n3]")
		}, set...)
	}
}

func TestVoterOnAnOlderCopy(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.place("no-folder", 1)
		old, id := c.copyOf(1), c.nodes[1].directoryID
		c.connect(1).mustProduce("t", 0, "later")
		c.stop(1)
		c.setDisk(1, old)
		c.start(1)
		c.awaitWhole()
		if c.nodes[1].directoryID == id {
			t.Error("it votes with its old directory id")
		}
		c.connect(1).mustProduce("no-folder", 0, "x")
		c.stop(2)
		c.connect(1).mustCreate("u", 1)
		c.awaitValues("t", "[later]")
	}, "default.replication.factor=1")
}

// Nodes 1 and 2 have committed a topic that 3 lacks. With the vote of 1, node 3 would lead.
func TestOlderCopyDoesNotVoteAfterAFullStop(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old := c.copyOf(1)
		c.place("seen", 1, 2, 3)
		time.Sleep(3 * time.Second) // node 3 hears of the progress of 1, and saves it
		c.powerOff(3)
		c.place("committed", 1, 2)
		c.powerOff(1, 2)
		c.setDisk(1, old)
		if err := c.tryStart(1, 3); err == nil || len(c.nodes) > 0 {
			t.Fatalf("nodes 1 and 3 are a quorum: %v", err)
		}
		c.awaitLog(1, "older copy")
		c.start(1, 2, 3)
		c.awaitWhole()
		c.wantTopics("committed")
	}, "min.insync.replicas=2")
}

func TestGrowByTheListOfVoters(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{nil, byBootstrap} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, set...)
			w := c.world(1)
			single := w.start()
			w.connect(single).mustCreate("old", 1)
			w.close(single)
			alone := c.copyOf(1)
			c.start(1, 2, 3)
			c.awaitQuorum(1, "[1 2 3] []")
			c.stop(1)
			c.place("new", 2, 3)
			c.setDisk(1, alone) // on this copy it is the only voter
			c.start(1)
			c.awaitWhole()
			c.wantTopics("old", "new")
		})
	}
}

func TestRemovedVoterStaysOutUntilItsNextStart(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.awaitQuorum(1, "[1 2 3] []")
		wantCode(t, "removing 3", c.removeVoter(c.connect(1), 3), protocol.None)
		time.Sleep(5 * time.Second)
		if n := c.nodes[3]; n.votes() || n.notVoting() != nil {
			t.Errorf("votes: %t; readiness: %v", n.votes(), n.notVoting())
		}
		c.stop(3)
		c.start(3)
		c.awaitQuorum(1, "[1 2 3] []")
	})
}

func TestControllerDoesNotReplaceARunningVoter(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		id := c.others(c.active())[0]
		c.own[4] = append([]string{fmt.Sprint("node.id=", id)}, controllerOnly...)
		c.start(4)
		c.awaitLog(4, "another process runs as voter")
		if !c.nodes[id].votes() {
			t.Error("the running voter was removed")
		}
	})
}

func TestLostMetadataFolderIsFetchedAgain(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		for _, id := range []int32{1, 4} {
			c.place(hostOf(id), id)
			c.connect(id).mustProduce(hostOf(id), 0, "x")
			c.stop(id)
			c.world(id).must(c.world(id).mem.RemoveAll("/data/" + raft.TopicPartition))
			c.start(id)
			c.awaitWhole()
			c.awaitValues(hostOf(id), "[x]")
		}
		c.kill(1, 2, 3, 4)
		for _, id := range []int32{1, 2, 3} {
			c.world(id).must(c.world(id).mem.RemoveAll("/data/" + raft.TopicPartition))
		}
		if err := c.tryStart(1, 2, 3); err == nil {
			t.Error("a new cluster was founded on the partitions of the old one")
		}
		c.awaitLog(1, "ottla quorum recover")
	})
}

func TestOnlyReplicaOnALostDisk(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).mustProduce("t", 0, "lost")
		c.stop(1)
		c.setDisk(1, vfs.NewMem())
		c.start(1)
		if _, code := c.connect(1).produce("t", 0, "x"); code == protocol.None || !strings.Contains(c.world(1).log.String(), "elect --unclean --topic t --execute") {
			t.Errorf("it begins empty, or names no remedy: %v", code)
		}
		wantCode(t, "accepting the loss", int16(c.connect(2).alter(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")), protocol.None)
		c.stop(1)
		c.start(1)
		c.awaitWhole()
		c.connect(1).mustProduce("t", 0, "x")
	})
}

// A start cannot tell from the log that the last change of the voters was committed.
func TestNewVoterCountsAfterAFullStop(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.stop(1)
		c.setDisk(1, vfs.NewMem())
		c.start(1)
		c.awaitWhole()
		c.awaitQuorum(1, "[1 2 3] []")
		c.powerOff(1, 2, 3)
		c.start(1, 2)
	})
}

func TestReplacedDiskDoesNotVoteAgain(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old, id := c.copyOf(1), c.nodes[1].directoryID
		for _, disk := range []*vfs.Mem{vfs.NewMem(), old} {
			c.stop(1)
			c.setDisk(1, disk)
			c.start(1)
			c.awaitWhole()
			c.awaitQuorum(1, "[1 2 3] []")
		}
		if c.nodes[1].directoryID == id {
			t.Error("it votes with its old directory id")
		}
	})
}

// An eligible replica whose dir is gone could neither begin again nor lose its eligibility.
func TestCleanStopDoesNotCoverAMissingDir(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.place("t", 2, 1)
		c.stop(1)
		c.world(1).must(c.world(1).mem.RemoveAll("/data/" + raft.TopicPartition))
		c.start(1)
		c.awaitWhole()
	}, "min.insync.replicas=2")
}

func TestBrokerOnAnOlderCopyIsNotElected(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		c.place("t", 1, 4)
		c.stop(4)
		old := c.copyOf(4)
		c.start(4)
		c.awaitWhole()
		c.connect(1).mustProduce("t", 0, "later")
		c.stop(4)
		c.stop(1)
		c.setDisk(4, old)
		c.start(4)
		if p := c.image().TopicByName("t").Partition(0); p.Leader == 4 {
			t.Errorf("it leads without a committed record: %+v", p)
		}
	}, "min.insync.replicas=2")
}

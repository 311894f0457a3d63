package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/memnet"
	"ottla/internal/vfs"
)

// cluster is several nodes in one bubble. Node 1 runs on the host "n1", with clients
// at n1:9092 and its controller at n1:9093. Only the test's goroutine may use it.
type cluster struct {
	*testing.T
	net *memnet.Network
	// outside is the host of the clients.
	outside *memnet.Host
	// set are the settings of all nodes, own those of one node.
	set    []string
	own    map[int32][]string
	worlds map[int32]*world
	// nodes are those that run.
	nodes map[int32]*Node
}

// inCluster runs a test with three combined nodes, which know of each other.
func inCluster(t *testing.T, test func(t *testing.T, c *cluster), set ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, set...)
		c.start(1, 2, 3)
		test(t, c)
	})
}

// newCluster returns a cluster of the voters 1 to 3. No node runs yet.
func newCluster(t *testing.T, set ...string) *cluster {
	c := &cluster{T: t, net: memnet.New(), own: map[int32][]string{}, worlds: map[int32]*world{}, nodes: map[int32]*Node{}}
	c.outside = c.net.Host("outside")
	c.set = append([]string{
		"controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
		"default.replication.factor=3", "offsets.topic.num.partitions=3", "ottla.disk.reserve.bytes=0",
	}, set...)
	t.Cleanup(func() {
		for _, id := range slices.Sorted(maps.Keys(c.worlds)) {
			if t.Failed() {
				lines := slices.DeleteFunc(strings.Split(c.worlds[id].log.String(), "\n"), func(l string) bool { return strings.HasPrefix(l, "DEBUG") })
				t.Logf("node %d:\n%s", id, strings.Join(lines[max(0, len(lines)-30):], "\n"))
			}
		}
		c.kill(c.running()...)
	})
	return c
}

func hostOf(id int32) string { return fmt.Sprint("n", id) }

// world returns disk, host and log of a node.
func (c *cluster) world(id int32) *world {
	if c.worlds[id] == nil {
		c.worlds[id] = newWorld(c.T, vfs.NewMem())
		c.worlds[id].host = c.net.Host(hostOf(id))
	}
	return c.worlds[id]
}

// running returns the ids of the running nodes, ascending.
func (c *cluster) running() []int32 { return slices.Sorted(maps.Keys(c.nodes)) }

// others returns the running nodes but one.
func (c *cluster) others(id int32) []int32 {
	return slices.DeleteFunc(c.running(), func(other int32) bool { return other == id })
}

// tryStart starts nodes at the same time.
func (c *cluster) tryStart(ids ...int32) error {
	nodes, errs := make([]*Node, len(ids)), make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		w := c.world(id)
		w.host = c.net.Host(hostOf(id))
		all.Go(func() {
			nodes[i], errs[i] = w.tryStart(slices.Concat(c.set, []string{fmt.Sprint("node.id=", id)}, c.own[id])...)
		})
	}
	all.Wait()
	for i, id := range ids {
		if nodes[i] != nil {
			c.nodes[id] = nodes[i]
		}
	}
	return errors.Join(errs...)
}

// start starts nodes, and waits until they know of each other.
func (c *cluster) start(ids ...int32) {
	c.Helper()
	if err := c.tryStart(ids...); err != nil {
		c.Fatalf("start of %v: %v", ids, err)
	}
	c.settle(ids...)
}

// stop shuts a node down in order.
func (c *cluster) stop(id int32) {
	c.Helper()
	c.world(id).close(c.nodes[id])
	delete(c.nodes, id)
}

// kill ends processes. Their disks keep everything.
func (c *cluster) kill(ids ...int32) { c.crash((*memnet.Host).Kill, 1, ids) }

// powerOff cuts the power of machines. Their disks lose what was not synced.
func (c *cluster) powerOff(ids ...int32) { c.crash((*memnet.Host).PowerOff, 0, ids) }

func (c *cluster) crash(end func(*memnet.Host), kept float64, ids []int32) {
	// The bucket is not behind the network. A node that is at work would still write to it after
	// its disk was copied, and its next start would take that for another cluster.
	if slices.ContainsFunc(ids, func(id int32) bool { return c.world(id).bucket != nil }) {
		synctest.Wait()
	}
	for _, id := range ids {
		end(c.world(id).host)
	}
	for _, id := range ids {
		c.setDisk(id, c.world(id).mem.CrashClone(vfs.CrashOptions{KeepProbability: kept}))
		c.nodes[id].shutdown(errors.New("crashed"))
	}
	for _, id := range ids {
		<-c.nodes[id].ended
		delete(c.nodes, id)
	}
}

// setDisk gives a node another disk for its next start.
func (c *cluster) setDisk(id int32, mem *vfs.Mem) {
	c.world(id).mem, c.world(id).faults = mem, vfs.NewFault(mem)
}

// await waits for a condition, at most two minutes of the bubble's time.
func (c *cluster) await(what string, holds func() bool) {
	c.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatalf("waited in vain: %s", what)
		}
	}
}

// active waits for an active controller. It returns the one with the highest epoch.
func (c *cluster) active() (id int32) {
	c.Helper()
	c.await("an active controller", func() bool {
		highest := int32(-1)
		for other, n := range c.nodes {
			if epoch, active := n.controller.Active(); active && epoch > highest {
				id, highest = other, epoch
			}
		}
		return highest >= 0
	})
	return id
}

// image returns the metadata of the active controller.
func (c *cluster) image() *metadata.Image { return c.nodes[c.active()].controller.Image() }

// settle waits until nodes have acted on the current metadata; by default all.
func (c *cluster) settle(ids ...int32) {
	c.Helper()
	if len(ids) == 0 {
		ids = c.running()
	}
	offset := c.image().Offset
	for _, id := range ids {
		c.await(fmt.Sprintf("node %d at offset %d", id, offset), func() bool {
			published, _ := c.nodes[id].publisher.published()
			return published >= offset
		})
	}
}

// connect opens a connection to a broker, which is closed with the test.
func (c *cluster) connect(id int32) *client { return c.dial(hostOf(id) + ":9092") }

func (c *cluster) dial(addr string) *client {
	c.Helper()
	conn, err := c.outside.Dial(context.Background(), "tcp", addr)
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { conn.Close() })
	return &client{TB: c.T, conn: conn}
}

// place creates a topic with one partition on the given replicas. The first leads.
// It returns when all nodes know it.
func (c *cluster) place(topic string, replicas ...int32) {
	c.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}
	wantCode(c, "create "+topic, ask[*kmsg.CreateTopicsResponse](c.connect(replicas[0]), 7, req).Topics[0].ErrorCode, protocol.None)
	c.settle()
}

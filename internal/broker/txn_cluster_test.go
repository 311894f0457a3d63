package broker

import (
	"fmt"
	"testing"
	"time"

	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// transactor places the transaction coordinator on node 1, the group coordinator and topic b on
// node 2, and topic a on node 3. It returns a producer that follows the leaders.
func (c *cluster) transactor() *transactor {
	return c.transactorOn(1, 2, 3)
}

// transactorOn is transactor with other replicas of the transaction coordinator.
func (c *cluster) transactorOn(coordinators ...int32) *transactor {
	c.place(txn.Topic, coordinators...)
	c.place(group.Topic, 2, 3, 1)
	c.place("a", 3, 1, 2)
	c.place("b", 2, 1, 3)
	return c.connectedTransactor()
}

// connectedTransactor uses the topics as they are placed.
func (c *cluster) connectedTransactor() *transactor {
	conns := map[*Node]*client{}
	x := &transactor{TB: c.T, leader: func(topic string) *client {
		var id int32
		c.await("a leader of "+topic, func() bool {
			id = c.image().TopicByName(topic).Partition(0).Leader
			return c.nodes[id] != nil
		})
		if conns[c.nodes[id]] == nil {
			conns[c.nodes[id]] = c.connect(id)
		}
		return conns[c.nodes[id]]
	}}
	x.initialize()
	return x
}

// Each node loses power while a transaction is ongoing, and while its markers are under way.
func TestTransactionsFailOver(t *testing.T) {
	t.Parallel()
	for victim := int32(1); victim <= 3; victim++ {
		for _, prepared := range []bool{false, true} {
			t.Run(fmt.Sprintf("node=%d,prepared=%v", victim, prepared), func(t *testing.T) {
				inCluster(t, func(_ *testing.T, c *cluster) {
					x := c.transactor()
					x.old = victim == 2 && prepared
					x.work(1)
					if before := x.Producer; prepared {
						// The answer is faster than the markers.
						c.net.SetLatency(func(from, to string) time.Duration {
							if from == "outside" || to == "outside" {
								return 0
							}
							return time.Millisecond
						})
						x.ok(x.end(true))
						x.Producer = before // as if the answer was lost
					}
					c.powerOff(victim)
					x.ok(x.end(true))
					x.work(2)
					x.ok(x.end(false))
					x.work(3)
					x.ok(x.end(true))
					x.wantDone("13")
				})
			})
		}
	}
}

// A leader asks a remote coordinator before it opens a transaction.
func TestRemoteVerification(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		x := c.transactor()
		x.old = true
		x.want(x.produce("a", "not added"), protocol.TransactionAbortable)
		x.want(x.commitOffset(1, "", -1), protocol.TransactionAbortable)
		x.work(1)
		x.ok(x.end(true))
		x.wantDone("1")
		x.want(x.produce("a", "late"), protocol.TransactionAbortable)
		zombie := *x
		x.initialize()
		zombie.old = false
		x.want(zombie.produce("a", "fenced"), protocol.InvalidProducerEpoch)
	})
}

// A marker is not refused for good by a newer one that may still be lost.
func TestFenceMustBeCommitted(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		x := c.transactor()
		x.work(1)
		c.powerOff(1)
		x.want(x.abortIn("a", 9), protocol.RequestTimedOut)
		x.want(x.abortIn("a", 8), protocol.RequestTimedOut)
		x.want(x.retry(func() int16 { return int16(x.abortIn("a", 8)) }), protocol.TransactionCoordinatorFenced)
	}, "broker.session.timeout.ms=30000")
}

// A marker does not wait for a silent node once its partition has another leader.
func TestMarkerLeavesASilentLeader(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		x := c.transactorOn(1, 2)
		x.work(1)
		c.powerOff(3)
		x.ok(x.end(true))
		c.await("a new leader", func() bool { return c.nodes[1].controller.Image().TopicByName("a").Partition(0).Leader != 3 })
		moved := time.Now()
		c.await("the second attempt", func() bool { return c.nodes[1].transactions.Metrics().MarkerRetries > 0 })
		if took := time.Since(moved); took > time.Second {
			t.Errorf("the marker followed after %v", took)
		}
		x.wantDone("1")
	})
}

package broker

import (
	"fmt"
	"testing"
	"testing/synctest"

	"ottla/internal/group"
	"ottla/internal/txn"
)

// writeBack does what Linux does now and then: it writes the records of topics to the disks.
func (c *cluster) writeBack(topics ...string) {
	synctest.Wait()
	for id, n := range c.nodes {
		for _, topic := range topics {
			if p, err := n.replicas.Partition(topic, 0); err == nil {
				c.world(id).must(p.Log().Flush())
			}
		}
	}
}

// blackout cuts the power of the brokers 1 to 3, and starts them again.
func (c *cluster) blackout() {
	c.crashAll(allThree...)
	c.start(allThree...)
}

// The producer outlives the power loss, and ends its next transaction in the other way.
func TestPageCacheKeepsTheEndOfATransaction(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		for commit, want := range map[bool]string{false: "2", true: "1"} {
			t.Run(fmt.Sprintf("old %t, commit %t", old, commit), func(t *testing.T) {
				inCluster(t, func(t *testing.T, c *cluster) {
					x := c.transactor()
					x.old = old
					x.work(1)
					c.writeBack("a", "b", group.Topic)
					x.ok(x.end(commit))
					x.done()
					c.writeBack(txn.Topic)
					for id, n := range c.nodes {
						if p, _ := n.replicas.Partition("a", 0); p.Log().FlushedOffset() != 2 {
							t.Errorf("broker %d has not flushed the marker", id)
						}
					}
					c.blackout()
					x.work(2)
					x.ok(x.end(!commit))
					x.wantDone(want)
				}, pageCache)
			})
		}
	}
}

// A coordinator that forgot the partitions of a transaction would abort it without markers.
func TestPageCacheKeepsAnOpenTransaction(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		t.Run(fmt.Sprint("old ", old), func(t *testing.T) {
			inCluster(t, func(_ *testing.T, c *cluster) {
				x := c.transactor()
				x.old = old
				x.work(0)
				x.ok(x.end(false))
				x.done()
				c.writeBack(txn.Topic)
				x.work(1)
				c.writeBack("a", "b", group.Topic)
				c.blackout()
				x.ok(x.end(false))
				x.work(2)
				x.ok(x.end(true))
				x.wantDone("2")
			}, pageCache)
		})
	}
}

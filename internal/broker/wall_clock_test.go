package broker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

const eightDays = 8 * 24 * time.Hour

// oftenExpiring lets the tasks that delete run several times in letExpire.
var oftenExpiring = []string{
	"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0", "offsets.retention.check.interval.ms=1000",
}

// letExpire passes virtual time.
func letExpire() {
	time.Sleep(3 * clockInterval)
	synctest.Wait()
}

func (c *cluster) awaitWarning(id int32, part string) {
	c.Helper()
	c.await("the warning "+part, func() bool { return strings.Contains(fmt.Sprint(c.nodes[id].describeHealth(nil).Warnings), part) })
}

func (c *cluster) awaitNoWarnings() {
	c.Helper()
	for id, n := range c.nodes {
		c.await(fmt.Sprint("no warnings of node ", id), func() bool { return len(n.warnings()) == 0 })
	}
}

// wantStart compares the start of each replica of t after retention has run.
func (c *cluster) wantStart(want int64) {
	c.Helper()
	letExpire()
	for id, n := range c.nodes {
		if !n.static.BrokerRole {
			continue
		}
		if got := n.storage.Log("t", 0).StartOffset(); got != want {
			c.Fatalf("t starts at %d on node %d, want %d", got, id, want)
		}
	}
}

func TestWrongClockDeletesNothing(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{eightDays, -eightDays} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.place("t", 1, 2, 3)
			c.connect(1).alter(kmsg.ConfigResourceTypeTopic, "t", "message.timestamp.type", "LogAppendTime")
			c.connect(1).findCoordinator("g")
			c.settle()
			for _, id := range c.running() { // one of them leads t, and one the group
				c.world(id).skew.Store(int64(skew))
				if id == 1 {
					c.leaderOf("t").mustProduce("t", 0, "a")
				}
				c.leaderOf("__consumer_offsets").commit("g", "t", 1)
				c.wantStart(0)
				for _, asked := range c.running() {
					c.awaitWarning(asked, fmt.Sprintf("the clock of node %d is far", id))
				}
				c.world(id).skew.Store(0)
				c.wantStart(0)
				if got := c.leaderOf("__consumer_offsets").committed("g", "t"); got != 1 {
					t.Fatalf("the committed offset is %d after the clock of node %d was off by %v", got, id, skew)
				}
			}
			c.stop(2)
			c.world(2).skew.Store(int64(skew))
			c.start(2)
			c.wantStart(0)
			c.awaitWarning(2, "8.0 days")
			c.world(2).skew.Store(0)
			c.awaitNoWarnings()
			c.connect(1).alter(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1000")
			c.wantStart(1)
		}, append([]string{"offsets.topic.num.partitions=1"}, oftenExpiring...)...)
	}
}

func TestClockOfOneNodeJumps(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(13)
		r.awaitEvicted()
		r.to(1).findCoordinator("g")
		r.to(1).commit("g", "t", 1)
		r.awaitPoint()
		oldest := r.points()[0]
		r.stop(1)
		r.world(1).skew.Store(int64(eightDays))
		r.start(1)
		r.awaitWarning(1, "8.0 days ahead of the last run")
		r.wantStart(0)
		r.world(1).skew.Store(0)
		r.awaitNoWarnings()
		r.world(1).skew.Store(int64(eightDays))
		r.wantStart(0)
		r.restart(1)
		r.awaitWarning(1, "has jumped")
		r.alter(kmsg.ConfigResourceTypeBroker, "", config.ClockConfirm, fmt.Sprint(time.Now().Unix()))
		r.wantStart(0)
		if got := r.to(1).committed("g", "t"); got != 1 || r.points()[0] != oldest {
			t.Errorf("the committed offset is %d, and the oldest point %v, want %v", got, r.points()[0], oldest)
		}
		r.alter(kmsg.ConfigResourceTypeBroker, "", config.ClockConfirm, fmt.Sprint(time.Now().Add(eightDays).Unix()))
		r.awaitNoWarnings()
		r.wantStart(13)
	}, append([]string{"ottla.backup.enable=true"}, oftenExpiring...)...)
}

func TestClockOfAControllerIsNamed(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.world(9).skew.Store(int64(-2 * time.Hour))
		r.awaitWarning(1, "node 9 is far from the time of the cluster, which pauses expiry there: it is 2h behind")
	})
}

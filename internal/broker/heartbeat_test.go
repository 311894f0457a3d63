package broker

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// wantFencings compares how often controllers have ended a session.
func (c *cluster) wantFencings(want int) {
	c.Helper()
	got := 0
	for _, w := range c.worlds {
		got += strings.Count(w.log.String(), "fencing a broker")
	}
	if got != want {
		c.Errorf("%d fencings, want %d", got, want)
	}
}

// stallApply keeps a node from applying the next change of the metadata.
func (c *cluster) stallApply(id int32) (resume func()) {
	ctx, resume := context.WithCancel(context.Background())
	synctest.Wait()
	c.nodes[id].controller.Subscribe(func(*metadata.Image, *metadata.Delta) { <-ctx.Done() })
	return resume
}

func TestKillFencesOneBrokerWhileApplyStalls(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		leader := c.active()
		defer c.stallApply(leader)()
		c.kill(c.others(leader)[0])
		<-time.After(10 * time.Second)
		c.wantFencings(1)
		for id, n := range c.nodes {
			if n.sessionEnd.Load() <= int64(n.env.Elapsed()) {
				t.Errorf("the heartbeats of broker %d are not answered", id)
			}
		}
	})
}

func TestBusyObserverFindsTheNextController(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}
		c.start(4)
		leader := c.active()
		defer c.stallApply(4)()
		c.nodes[leader].controller.AllocateProducerIDs(t.Context(), &kmsg.AllocateProducerIDsRequest{BrokerID: leader, BrokerEpoch: c.nodes[leader].epoch})
		synctest.Wait()
		c.powerOff(leader)
		<-time.After(10 * time.Second)
		c.wantFencings(1)
	})
}

func TestHeartbeatsOutlastBackgroundWork(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		id := c.others(c.active())[0]
		c.nodes[id].background.Go(func() { <-time.After(10 * time.Second) })
		c.stop(id)
		c.wantFencings(0)
	})
}

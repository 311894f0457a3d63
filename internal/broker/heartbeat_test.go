package broker

import (
	"context"
	"fmt"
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
	t.Parallel()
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
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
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

func TestObserverFindsTheNextControllerDuringASnapshot(t *testing.T) {
	t.Parallel()
	const copied = "a snapshot of the metadata was copied"
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = brokerOnly
		c.start(4)
		copies := func() int { return strings.Count(c.worlds[4].log.String(), copied) }
		leader, before, resume := c.active(), copies(), c.stallApply(4)
		defer resume()
		admin := c.connect(leader)
		for i := range 12 {
			admin.mustCreate(fmt.Sprint("t", i), 1)
		}
		c.await("a snapshot", func() bool { return copies() > before })
		c.powerOff(leader)
		<-time.After(10 * time.Second)
		c.wantFencings(1)
		if got := copies() - before; got != 1 {
			t.Errorf("%d snapshots were copied while the first was not installed", got)
		}
		resume()
		c.wantTopics("t0", "t11")
	}, shortLog...)
}

func TestHeartbeatsOutlastBackgroundWork(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		id := c.others(c.active())[0]
		c.nodes[id].background.Go(func() { <-time.After(10 * time.Second) })
		c.stop(id)
		c.wantFencings(0)
	})
}

package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// beatWithin sends a heartbeat, and waits at most a second for the answer.
func beatWithin(c *Controller, id int32, wantFence bool) *kmsg.BrokerHeartbeatResponse {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	img := c.Image()
	return c.BrokerHeartbeat(ctx, &kmsg.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: img.Broker(id).Epoch, CurrentMetadataOffset: img.Offset, WantFence: wantFence})
}

// stalledQuorum keeps a decision from ending.
type stalledQuorum struct {
	Quorum
	resume chan struct{}
}

func (q stalledQuorum) Propose(epoch int32, level int16, records []metadata.Message) (int64, <-chan error) {
	<-q.resume
	return q.Quorum.Propose(epoch, level, records)
}

func withStalls(t *testing.T, test func(t *testing.T, c *Controller, resume func())) {
	for _, stalled := range []string{"commit", "decision"} {
		t.Run(stalled, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, q := oneNode(t)
				start(t, c, 2)
				resume := q.commit
				if q.held = stalled == "commit"; !q.held {
					slow := stalledQuorum{q, make(chan struct{})}
					c.Attach(slow)
					resume = func() { close(slow.resume) }
				}
				test(t, c, func() { resume(); synctest.Wait() })
			})
		})
	}
}

func TestHeartbeatsPassTheFencingOfAnother(t *testing.T) {
	withStalls(t, func(t *testing.T, c *Controller, resume func()) {
		c.BrokerEnded(2)
		for range 10 {
			pass(2 * time.Second)
			if resp := beatWithin(c, 1, false); resp.ErrorCode != 0 || resp.IsFenced {
				t.Errorf("the healthy broker got %+v", resp)
			}
		}
		resume()
		if one, two := c.Image().Broker(1).Fenced, c.Image().Broker(2).Fenced; one || !two {
			t.Errorf("fenced: the healthy broker %v, the ended one %v", one, two)
		}
	})
}

// An answer would tell the broker that it keeps its partitions for another session.
func TestNoHeartbeatPassesItsOwnFencing(t *testing.T) {
	for _, fence := range []func(*Controller){
		func(c *Controller) { c.BrokerEnded(2) },
		func(c *Controller) { beatWithin(c, 2, true) }, // returns although its decision does not
	} {
		withStalls(t, func(t *testing.T, c *Controller, resume func()) {
			defer resume()
			fence(c)
			pass(time.Millisecond)
			for range 3 {
				if resp := beatWithin(c, 2, false); protocol.Code(resp.ErrorCode) != protocol.RequestTimedOut {
					t.Errorf("%+v", resp)
				}
			}
		})
	}
}

func TestHeartbeatNamesTheProposedOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, q := oneNode(t)
		q.held = true
		go c.CreateTopics(context.Background(), createRequest("a"))
		synctest.Wait()
		tag, _ := protocol.Tag(&beatWithin(c, 1, false).UnknownTags, protocol.OffsetTag)
		q.commit()
		if len(tag) != 8 || int64(tag[7]) != c.Image().Offset {
			t.Errorf("offset %v, want %d", tag, c.Image().Offset)
		}
	})
}

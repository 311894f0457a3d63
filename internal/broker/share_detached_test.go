package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/share"
)

func TestDetachedFetchIsNotEmptyWhileItsRecordsAreInTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(13)
		r.awaitEvicted()
		r.inject(objstore.OpGet, objstore.Fault{Delay: 2 * time.Second})
		m, waited := r.world(1).joinShare(r.nodes[1]), false
		r.await("a record", func() bool {
			m.session = protocol.DetachedEpoch
			req := m.fetchOf(1, 0)
			req.MaxWaitMillis = 0
			answer := ask[*kmsg.ShareFetchResponse](m.client, 2, req)
			if len(answer.Topics) == 0 {
				t.Fatalf("the answer is empty: %+v", answer)
			}
			got := answer.Topics[0].Partitions[0]
			if got.ErrorCode == 0 && len(got.AcquiredRecords) == 0 {
				t.Fatal("the answer is that of an empty queue")
			}
			waited = waited || protocol.Code(got.ErrorCode) == protocol.OffsetNotAvailable
			return len(got.AcquiredRecords) > 0
		})
		if !waited {
			t.Error("no answer has said that records wait")
		}
	})
}

func TestDetachedFetchIsNotEmptyAtALeaderThatMayBeReplaced(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old := c.others(c.active())[0]
		c.place(group.Topic, old)
		c.place(share.Topic, old)
		c.place("t", old, c.active())
		m := c.world(old).joinShare(c.nodes[old])
		fetch := func() protocol.Code {
			m.session = protocol.DetachedEpoch
			req := m.fetchOf(1, 0)
			req.MaxWaitMillis = 0
			for _, topic := range ask[*kmsg.ShareFetchResponse](m.client, 2, req).Topics {
				return protocol.Code(topic.Partitions[0].ErrorCode)
			}
			return protocol.None
		}
		c.await("an empty answer", func() bool { return fetch() == protocol.None })
		for _, id := range c.others(old) {
			c.net.Cut(hostOf(id), hostOf(old))
		}
		other := c.nodes[c.others(old)[0]]
		c.await("another leader", func() bool { return other.controller.Image().TopicByName("t").Partition(0).Leader != old })
		wantCode(t, "the old leader", int16(fetch()), protocol.NotLeaderOrFollower)
	})
}

package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/objstore"
	"ottla/internal/protocol"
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

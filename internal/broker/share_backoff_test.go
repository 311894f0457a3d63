package broker

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/share"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// verdicts returns the acknowledgements of a member that always fails at offset 0. It rejects
// every hundredth record, and fails once at every thousandth.
func verdicts(acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, finished []bool) (acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch, twice bool) {
	for _, a := range acquired {
		ack := kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.FirstOffset, LastOffset: a.LastOffset}
		for o := a.FirstOffset; o <= a.LastOffset; o++ {
			kind := inflight.Accept
			switch {
			case o == 0, o%1000 == 7 && a.DeliveryCount == 1:
				kind = inflight.Release
			case o%100 == 50:
				kind = inflight.Reject
			}
			twice, finished[o] = twice || finished[o], kind != inflight.Release
			ack.AcknowledgeTypes = append(ack.AcknowledgeTypes, kind)
		}
		acks = append(acks, ack)
	}
	return acks, twice
}

// A million records pass one that keeps failing. Each fetch costs as much memory, stored state
// and reading as the first ones, so the work is linear.
func TestMillionPassOneThatFails(t *testing.T) {
	t.Parallel()
	const batchSize = 500
	records := 20_000
	if os.Getenv("OTTLA_TEST") != "" {
		records = 1_000_000
	}
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(smallShares...)
		c := w.connect(n)
		c.mustCreate("t", 1)
		c.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{
			"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "10", "ottla.share.retry.backoff.ms": "2000",
		})
		for range records / batchSize {
			c.mustProduce("t", 0, make([]string, batchSize)...)
		}
		m := w.joinShare(n)
		finished := make([]bool, records)
		var acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
		var fetches, sent, mostBatches int
		var mostBytes int64
		for idle := 0; idle < 6; fetches++ { // six empty fetches outlast a first backoff
			req := m.fetchOf(batchSize, 0)
			req.Topics[0].Partitions[0].AcknowledgementBatches = acks
			p := ask[*kmsg.ShareFetchResponse](m.client, 2, req).Topics[0].Partitions[0]
			wantCode(t, "fetch", max(p.ErrorCode, p.AcknowledgeErrorCode), protocol.None)
			var twice bool
			if acks, twice = verdicts(p.AcquiredRecords, finished); twice {
				t.Fatalf("%v has a record that was finished", p.AcquiredRecords)
			}
			idle++
			if len(acks) > 0 {
				idle = 0
			}
			stored := []state.Op{{Key: state.NewKey("g", m.topic, 0), State: state.State{LeaderEpoch: state.Unset}}}
			n.shares.Persister.Do(t.Context(), state.Read, stored)
			w.must(stored[0].Err)
			sent, mostBatches, mostBytes = sent+len(p.Records), max(mostBatches, len(stored[0].Batches)), max(mostBytes, n.shareMetrics().Bytes)
			advanceClock(100 * time.Millisecond)
		}
		if got := c.shareOffsets(); got != "t-0 start 0 lag 1" {
			t.Errorf("%s, in flight: %s", got, c.inFlight())
		}
		states, err := n.replicas.Partition(share.Topic, 0)
		w.must(err)
		batches := records / batchSize
		figures := fmt.Sprintf("%d records: %d fetches of %d bytes, at most %d bytes of memory and %d stored batches, %d bytes of state written, in flight: %s",
			records, fetches, sent, mostBytes, mostBatches, states.Log().Size(), c.inFlight())
		perBatch := len(batch(nil, make([]string, batchSize)...))
		t.Log(figures)
		if fetches > 2*batches+30 || sent > 2*batches*perBatch || mostBytes > 20<<10 || mostBatches > 50 || states.Log().Size() > int64(500*fetches) {
			t.Error("too much")
		}
	})
}

// The leader's clock is eight days ahead of the others. No record expires by it.
func TestRecordTTLWithAWrongClock(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		admin := c.connect(1)
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"share.auto.offset.reset": "earliest", "ottla.share.record.ttl.ms": "60000"})
		c.settle()
		admin.mustProduce("t", 0, "old")
		advanceClock(61 * time.Second)
		admin.mustProduce("t", 0, "new")
		admin.mustProduce("t", 0, "new")
		c.place(group.Topic, 1)
		c.place(share.Topic, 1)
		m := c.world(1).joinShare(c.nodes[1])
		if got := m.acquire(1); got != "1-1×1 [1-1]" {
			t.Fatalf("with the right clock: %s", got)
		}
		c.world(1).skew.Store(int64(8 * 24 * time.Hour))
		if got := m.acquire(1); got != "2-2×1 [2-2]" {
			t.Errorf("with the wrong clock: %s", got)
		}
	})
}

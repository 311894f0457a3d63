package delaystart

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/testkit/clienttest"
)

// pausedUnderAQuota has 100 records of 10 kB in a delay topic. They take over three minutes at its producer quota.
func pausedUnderAQuota(t *testing.T, test func(*clienttest.Rig, *kgo.Client, *client.Topic, []int64)) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1)
		r.Create("later", 1, config.DelayTarget+"=t", config.DelayPaused+"=true", config.DelayDefault+"=1")
		value, offsets := make([]byte, 10_000), []int64{}
		for i := range int64(100) {
			rand.Read(value)
			r.Write(r.Kafka, "later", 0, fmt.Sprintf("%d=%s", i, value))
			offsets = append(offsets, i)
		}
		described, err := client.DescribeDelays(r.Context(), r.Kafka, []string{"later"})
		r.Check(nil, err)
		r.LimitAll("producer_byte_rate", 5000)
		test(r, r.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(shortTimeout)), &described[0], offsets)
	})
}

const shortTimeout = 2 * time.Second

func TestLostRecordsAreDeliveredAndFoundUnderAQuota(t *testing.T) {
	pausedUnderAQuota(t, func(r *clienttest.Rig, cl *kgo.Client, topic *client.Topic, offsets []int64) {
		d := &Delivered{Lost: map[int32][]int64{0: offsets}, batchBytes: 512 << 10}
		writer := r.NewClient(append(cl.Opts(), kgo.WithHooks(&d.pace), kgo.TransactionalID("x"))...)
		commit := func(batch []*kgo.Record) error { return commitBatch(r.Context(), writer, batch) }
		r.Check(nil, d.writeLost(r.Context(), cl, topic, shortTimeout, commit))
		r.LimitAll("consumer_byte_rate", 5000)
		found, err := FindDelivered(r.Context(), cl, topic, Options{Timeout: shortTimeout})
		r.Check(nil, err)
		if !slices.Equal(found.Offsets[0], offsets) {
			r.Errorf("it finds %v", found.Offsets)
		}
	})
}

func TestRecordsAreSkippedUnderAQuota(t *testing.T) {
	pausedUnderAQuota(t, func(r *clienttest.Rig, cl *kgo.Client, topic *client.Topic, offsets []int64) {
		r.LimitAll("producer_byte_rate", 300)
		r.Check(nil, client.SkipDelayed(r.Context(), cl, topic, map[int32][]int64{0: slices.Repeat(offsets, 30)}))
		if got := len(r.Committed("later")); got != 3100 {
			r.Errorf("the topic has %d records and skips", got)
		}
	})
}

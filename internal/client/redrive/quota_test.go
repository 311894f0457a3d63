package redrive_test

import (
	"fmt"
	"testing"
	"time"
)

// The letters take over three minutes at this rate, which is far beyond the timeout of a step and of a transaction.
func TestRedriveUnderAQuota(t *testing.T) {
	for _, quota := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		for _, policy := range []string{"delete", "compact"} {
			t.Run(quota+" "+policy, func(t *testing.T) {
				onNodes(t, 1, func(r *rig) {
					r.Create("t", 1)
					r.Create("dlq", 1)
					r.Create("other", 3, "cleanup.policy="+policy)
					for i := range 100 {
						r.Write(r.Kafka, "t", 0, fmt.Sprint(i, "=", noise(10_000)))
						r.letter("g", "t", 0, i, "")
					}
					r.LimitAll(quota, 5000)
					o := redriveTo("other")
					o.Timeout = 2 * time.Second
					r.redrive(o, "100 copied")
					r.LimitAll(quota, 1e9)
					if got := len(r.Committed("other")); got != 100 {
						r.Errorf("the target has %d copies", got)
					}
				})
			})
		}
	}
}

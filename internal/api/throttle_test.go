package api

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/quota"
)

// Small Produce requests are timed by a sample. It must also find the time of a client
// whose expensive requests come in a pattern.
func TestSampledTimeIsCharged(t *testing.T) {
	const requests, expensive = 200_000, time.Millisecond
	for _, every := range []int{1, 2, timedEvery, 2 * timedEvery} {
		h, now := newFixture(t, nil).h, time.Duration(0)
		h.Quotas = quota.New(func() *config.Broker { return h.Static }, func() time.Duration { return now })
		record := &metadata.ClientQuotaRecord{Entity: []metadata.QuotaEntity{{EntityType: "user"}}, Key: "request_percentage", Value: 1e6}
		image, delta, _ := metadata.Empty().Apply([]metadata.Message{record}, 1, 1)
		h.Quotas.Follow(image, delta)
		e, n := *find(int16(kmsg.Produce)), 0
		e.Handle = func(*Handler, context.Context, *Request) (Reply, error) {
			n++
			if n%every == 0 {
				now += expensive
			}
			return Reply{}, nil
		}
		handle, session := throttling(&e), new(Session)
		for range requests {
			if _, err := handle(h, t.Context(), &Request{Principal: Anonymous, Session: session, Received: time.Unix(0, int64(now))}); err != nil {
				t.Fatal(err)
			}
		}
		var charged float64
		for _, f := range h.Quotas.Metrics() {
			charged += f.Used / 100
		}
		if handled := charged - requests*networkTime.Seconds(); math.Abs(handled/now.Seconds()-1) > 0.15 {
			t.Errorf("every %d. request is expensive: %.2f s are charged for %v", every, handled, now)
		}
	}
}

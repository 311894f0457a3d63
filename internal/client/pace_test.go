package client

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPaceFollowsTheThrottles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pace
		var got []string
		began := time.Now()
		for _, throttle := range []time.Duration{0, 0, time.Minute, 0, time.Hour, 0} {
			err := p.Do(t.Context(), p.Bytes(), func() error {
				if got = append(got, fmt.Sprint(p.Bytes()>>10, " KiB at ", time.Since(began))); throttle > 0 {
					p.OnBrokerThrottle(kgo.BrokerMetadata{}, throttle, true)
				}
				return nil
			})
			if err != nil {
				got = append(got, err.Error())
			}
		}
		const want = "16 KiB at 0s, 32 KiB at 0s, 64 KiB at 0s, 32 KiB at 1m0s, 64 KiB at 1m0s, a quota demands a pause of 1h:"
		if !strings.HasPrefix(strings.Join(got, ", "), want) {
			t.Error(got)
		}
	})
}

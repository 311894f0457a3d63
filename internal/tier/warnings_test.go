package tier

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/health"
)

func TestWarnings(t *testing.T) {
	lag := func(d time.Duration) []health.Finding {
		return symptoms{lags: map[string]time.Duration{"t": d}}.warnings(1)
	}
	two := []string{"a", "b"}
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"short lag": {lag(longUploadLag), nil},
		"long lag":  {lag(longUploadLag + 1), []health.Code{health.UploadsBehind}},
		"uploads":   {symptoms{uploads: two}.warnings(1), []health.Code{health.UploadsFailing}},
		"losses":    {symptoms{losses: two}.warnings(1), []health.Code{health.BucketRecordsLost, health.BucketRecordsLost}},
		"task":      {symptoms{tasks: two[:1]}.warnings(1), []health.Code{health.BucketFailing}},
		"shared":    {symptoms{shared: errShared}.warnings(1), []health.Code{health.BucketShared}},
		"no bucket": {symptoms{withoutBucket: []int32{2}}.warnings(1), []health.Code{health.BucketNotConfigured}},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

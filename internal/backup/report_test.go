package backup

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
)

func TestOverdueCheckIsReported(t *testing.T) {
	const began, slow, failing = 24 * time.Hour, "ottla.bucket.check.interval.ms", "ottla bucket check"
	cfg := &config.Broker{}
	cfg.Bucket.CheckInterval, cfg.Backup.Interval = time.Hour, 10*time.Second
	last, denied := &checked{at: began + time.Hour}, new(errors.New("denied"))
	for name, c := range map[string]struct {
		result  *checked
		failure *error
		led     time.Duration
		remedy  string
	}{
		"first runs":    {nil, nil, 2 * time.Hour, ""},
		"first is slow": {nil, nil, 122 * time.Minute, slow},
		"first fails":   {nil, denied, 2 * time.Minute, failing},
		"next runs":     {last, nil, 3 * time.Hour, ""},
		"next is slow":  {last, nil, 182 * time.Minute, slow},
		"next fails":    {last, denied, 3 * time.Hour, ""},
		"all fail":      {last, denied, 182 * time.Minute, failing},
	} {
		l := &leadership{Service: &Service{o: Options{Config: cfg, Elapsed: func() time.Duration { return began + c.led }}}, began: began}
		l.failure.Store(c.failure)
		got := l.checkWarnings(c.result)
		if (len(got) == 0) != (c.remedy == "") || len(got) > 0 && (got[0].Code != health.BucketNotChecked || !strings.Contains(got[0].Remedy, c.remedy)) {
			t.Errorf("%s: %v, want the remedy %q", name, got, c.remedy)
		}
	}
}

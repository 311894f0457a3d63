package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// An open transaction holds up the uploads and the eviction of a tiered topic.
func TestOverdueUploadIsReportedUntilItIsDone(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1)
		r.configure(evictAll...)
		x := r.transactor()
		x.timeout = 10 * time.Minute
		x.initialize()
		for range 8 {
			x.ok(x.produce("t", strings.Repeat("v", 97)))
		}
		findings := func() string { return fmt.Sprint(r.nodes[1].findings()) }
		elapse(50 * time.Second)
		if strings.Contains(findings(), "work_overdue") {
			t.Fatalf("too early: %s", findings())
		}
		elapse(30 * time.Second)
		for _, want := range []string{"the eviction of t-0", "the upload of t-0", "because a transaction is open", "[work_overdue]"} {
			if !strings.Contains(findings(), want) {
				t.Errorf("no finding has %q: %s", want, findings())
			}
		}
		x.ok(x.end(true))
		elapse(2 * time.Minute)
		if strings.Contains(findings(), "work_overdue") {
			t.Errorf("after the commit: %s", findings())
		}
	}, "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000", "log.flush.offset.checkpoint.interval.ms=1000")
}

package fetch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxStall outlasts a failover, and the restart of a broker.
	maxStall = 5 * time.Minute
	// quietStall is how long a read stands still before it says so.
	quietStall = 30 * time.Second
)

// StalledError ends a read whose ranges stay unreadable.
type StalledError struct{ text string }

func (e *StalledError) Error() string { return e.text }

// stall is a time in which no range has moved on.
type stall struct {
	since time.Time
	noted bool
}

// StallLimit is how long a read to an end may stand still.
func (r *Reader) StallLimit() time.Duration { return max(r.Timeout, maxStall) }

// checkStall limits the wait for records, whatever its cause. Only a pause that a broker has demanded does not count.
func (r *Reader) checkStall(checked time.Time, cause error) error {
	if cause == nil {
		r.stall = stall{}
		return nil
	}
	r.stall.since = cmp.Or(r.stall.since, checked)
	switch waited := min(time.Since(r.stall.since), time.Since(throttledUntil(r.Client))); {
	case waited >= r.StallLimit():
		// The cause is not wrapped, so that no caller takes the failure for one that may pass.
		return &StalledError{fmt.Sprintf("the result is incomplete: %s could not be read for %v (%v): see 'ottla cluster health'", r.leftNames(), r.StallLimit(), cause)}
	case waited >= quietStall && !r.stall.noted:
		r.stall.noted = true
		r.notef("waiting up to %v for the records of %s: %v", r.StallLimit(), r.leftNames(), cause)
	}
	return nil
}

func (r *Reader) leftNames() string {
	var names []string
	for p := range r.Left {
		names = append(names, p.String())
	}
	slices.Sort(names)
	return fmt.Sprintf("%.500s", strings.Join(names, ", "))
}

// throttles is the hook that keeps the end of the longest pause that a broker has demanded.
type throttles struct {
	mu    sync.Mutex
	until time.Time
}

func (t *throttles) OnBrokerThrottle(_ kgo.BrokerMetadata, pause time.Duration, _ bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if end := time.Now().Add(pause); end.After(t.until) {
		t.until = end
	}
}

func throttledUntil(cl *kgo.Client) time.Time {
	for _, hook := range cl.OptValue(kgo.WithHooks).([]kgo.Hook) {
		if t, ok := hook.(*throttles); ok {
			t.mu.Lock()
			defer t.mu.Unlock()
			return t.until
		}
	}
	return time.Time{}
}

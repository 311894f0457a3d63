package storage

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/facts"
)

// startAfterRetention commits all records, and applies retention.
func (o *oneLog) startAfterRetention() int64 {
	o.SetHighWatermark(o.EndOffset())
	must(o.m.CheckRetention())(o.t)
	return o.StartOffset()
}

func TestFactsPredictRetentionByTime(t *testing.T) {
	o := newLogTest(t, func(o *Options) { perSegment(o); o.Default.RetentionMs = 3_600_000 })
	o.fill(40)
	deletions := o.Facts().Retention.Deletions
	if len(deletions) == 0 || len(deletions) > maxDeletions {
		t.Fatalf("%d deletions", len(deletions))
	}
	for _, d := range deletions {
		for late := range int64(2) {
			if o.time.ms = d.At.UnixMilli() + late; o.startAfterRetention() != d.From+late {
				t.Fatalf("%d ms after %+v the log starts at %d", late, d, o.StartOffset())
			}
		}
	}
}

func TestFactsPredictRetentionBySize(t *testing.T) {
	const batchBytes = 69
	o := newLogTest(t, func(o *Options) { perSegment(o); o.Default.RetentionBytes = 6 * batchBytes })
	o.fill(3)
	o.fill(int(o.Facts().Retention.Deletions[0].AfterBytes/batchBytes) - 1)
	for want := range int64(2) {
		if start := o.startAfterRetention(); start != want {
			t.Fatalf("the log starts at %d, want %d", start, want)
		}
		o.fill(1)
	}
}

func TestFactsPredictRoll(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentAge = time.Hour })
	o.fill(2)
	o.reopen()
	closes := o.Facts().Open.Closes
	for late := range 2 {
		o.time.ms = closes.UnixMilli() + int64(late)
		o.fill(1)
		if len(o.segments) != 1+late {
			t.Fatalf("%d ms after %v there are %d segments", late, closes, len(o.segments))
		}
	}
}

func TestFactsOfCompaction(t *testing.T) {
	for want, set := range map[facts.Wait]func(*config.Topic){
		"":                     func(*config.Topic) {},
		facts.WaitsForSegment:  func(c *config.Topic) { c.SegmentBytes = 1 << 20 },
		facts.WaitsForRatio:    func(c *config.Topic) { c.MinCleanableRatio = 1 },
		facts.WaitsForMinLag:   func(c *config.Topic) { c.MinCompactionLagMs = 3_600_000 },
		facts.WaitsForOperator: func(c *config.Topic) { c.CompactionPaused = true },
	} {
		o := newLogTest(t, func(o *Options) { perSegment(o); set(&o.Default) })
		o.fill(3)
		o.SetHighWatermark(3)
		c := *o.config.Load()
		c.Compact, c.MaxCompactionLagMs = true, math.MaxInt64
		o.config.Store(&c)
		if got := o.Facts().Compaction; got.Waits != want {
			t.Errorf("got %+v, want it to wait for %q", got, want)
		}
	}
}

func TestRetentionNamesItsRule(t *testing.T) {
	o := newLogTest(t, func(o *Options) { perSegment(o); o.Default.RetentionMs, o.Default.RetentionBytes = 3_600_000, 3*69 })
	var got []string
	o.m.NotifyRetention(func(e facts.Event) { got = append(got, fmt.Sprint(e.Kind, " ", e.Offsets.From, e.Offsets.To)) })
	o.fill(5)
	o.startAfterRetention()
	o.startAfterRetention()
	o.time.ms += 2 * 3_600_000
	o.startAfterRetention()
	if want := []string{"retention_by_size 0 2", "retention_by_time 2 5"}; !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

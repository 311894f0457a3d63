package wallclock

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/health"
)

func TestWarnings(t *testing.T) {
	of := func(s Status) []health.Finding { return s.Warnings(1, time.Unix(0, 0)) }
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"right":       {of(Status{Alone: true}), nil},
		"no majority": {of(Status{Undecided: true, AheadMs: 1}), []health.Code{health.ClocksDisagree}},
		"long stop":   {of(Status{StoppedMs: 1}), []health.Code{health.ClockGap}},
		"jump":        {of(Status{AheadMs: 1, Alone: true}), []health.Code{health.ClockJumped}},
		"outvoted":    {of(Status{AheadMs: -1}), []health.Code{health.ClockSkewed}},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

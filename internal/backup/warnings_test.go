package backup

import (
	"slices"
	"testing"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

func TestWarnings(t *testing.T) {
	usual, paused := &config.Broker{}, &config.Broker{}
	paused.RetentionPaused = true
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"in time": {Status{Enabled: true}.warnings(), nil},
		"overdue": {Status{Enabled: true, Problem: "slow"}.warnings(), []health.Code{health.PointsOverdue}},
		"paused":  {RestoreWarnings(metadata.Empty(), usual, paused), []health.Code{health.RetentionPaused}},
		"resumed": {RestoreWarnings(metadata.Empty(), paused, usual), nil},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

package controller

import (
	"slices"
	"testing"

	"ottla/internal/health"
	"ottla/internal/metadata"
)

func TestWarnings(t *testing.T) {
	sick := func(cause metadata.Cause) []health.Finding {
		return []health.Finding{sickWarning(1, metadata.Sickness{Cause: cause}, false)}
	}
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"slow disk":     {sick(metadata.SlowDisk), []health.Code{health.BrokerDiskSlow}},
		"flapping":      {sick(metadata.Flapping), []health.Code{health.BrokerFlapping}},
		"a later cause": {sick(99), []health.Code{health.BrokerSick}},
		"little memory": {MemoryWarnings(1, 40, 40, 1<<20), []health.Code{health.PartitionMemoryLow}},
		"enough memory": {MemoryWarnings(1, 40, 40, 2<<20), nil},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

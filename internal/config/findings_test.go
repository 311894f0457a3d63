package config

import (
	"maps"
	"slices"
	"testing"

	"ottla/internal/health"
)

func TestFindings(t *testing.T) {
	b := mustLoad(t, "")
	altered := func(key, value string) []health.Finding {
		next, _ := b.With(nil, map[string]string{key: value})
		return next.Findings()
	}
	topic := func(name, retention string) []health.Finding {
		return b.TopicFindings(maps.All(map[string]map[string]string{name: {"retention.ms": retention}}))
	}
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"valid":             {altered("log.retention.ms", "1000"), nil},
		"unknown":           {altered("ottla.nothing", "1"), []health.Code{health.ConfigIgnored}},
		"invalid retention": {altered("log.retention.ms", "long"), []health.Code{health.ConfigPausesDeletion}},
		"valid topic":       {topic("t", "1"), nil},
		"invalid topic":     {topic("t", "long"), []health.Code{health.TopicConfigInvalid}},
		"not compacted":     {topic(OffsetsTopic, "1"), []health.Code{health.TopicConfigMissing}},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

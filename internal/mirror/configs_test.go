package mirror

import (
	"errors"
	"slices"
	"testing"

	"ottla/internal/config"
)

func TestFollowedConfigsDeleteNothing(t *testing.T) {
	const stays = "stays"
	for _, c := range []struct{ name, here, before, now, want string }{
		{"retention.ms", "1000", "1000", "2000", "2000"},
		{"retention.ms", "1000", "1000", "-1", "-1"},
		{"retention.ms", "1000", "1000", "10", stays},
		{"retention.ms", "-1", "-1", "10", stays},
		{"retention.ms", "1000", "10", "2000", "2000"},
		{"retention.ms", "10", "1000", "1000", stays}, // an operator has lowered it here
		{"retention.bytes", "-1", "-1", "5000", stays},
		{"delete.retention.ms", "1000", "1000", "0", stays},
		{"cleanup.policy", "compact", "compact", "delete,compact", stays},
		{"cleanup.policy", "compact,delete", "compact,delete", "compact", "compact"},
		{"cleanup.policy", "delete", "delete", "compact", ""},
		{"segment.ms", "1000", "1000", "10", "10"},
		{"segment.ms", "5", "1000", "10", stays},
	} {
		one := func(value string) map[string]string { return map[string]string{c.name: value} }
		got := stays
		if value := followConfigs(one(c.here), one(c.before), one(c.now), nil)[c.name]; value != nil {
			got = *value
		}
		if got != c.want || len(followConfigs(one(c.here), one(c.before), one(c.now), one("1"))) > 0 {
			t.Errorf("%+v: %q, or an override is replaced", c, got)
		}
	}
}

func TestUnknownRetentionIsNoDefault(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"segment.ms", "1", "-1"}, // the source tells no retention.ms
		{"retention.ms", "infinite", "-1"},
		{"retention.bytes", "none", "-1"},
		{"delete.retention.ms", "-1", config.Century},
		{"min.compaction.lag.ms", "-1", config.Century},
		{"cleanup.policy", "archive,delete", ""},
		{"cleanup.policy", "archive,compact", "compact"},
	} {
		configs, _, err := toFollow(map[string]string{c.name: c.value})
		if !slices.Contains(config.Deleting, c.name) {
			c.name = "retention.ms"
		}
		if got, set := configs[c.name]; got != c.want || !set || errors.Join(err, config.ValidateTopicConfig(c.name, got)) != nil {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	configs, invalid, err := toFollow(map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": "100"})
	if len(configs) != len(config.Deleting) || len(invalid) != 1 || err != nil {
		t.Errorf("got %v, %v, %v", configs, invalid, err)
	}
}

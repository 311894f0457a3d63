package topicrule

import (
	"strings"
	"testing"
)

func TestProtectedTopicKeepsNoLess(t *testing.T) {
	topic := func(pairs string) *Topic {
		configs := map[string]string{}
		for pair := range strings.FieldsSeq(strings.ReplaceAll(pairs, "P", "ottla.protected=true")) {
			name, value, _ := strings.Cut(pair, "=")
			configs[name] = value
		}
		return &Topic{Name: "t", Configs: configs}
	}
	defaults := map[string]string{"retention.ms": "100", "retention.bytes": "-1", "cleanup.policy": "delete", "delete.retention.ms": "100"}
	const less, together, unknown = "may keep less", "together with", "only the brokers know"
	for _, c := range []struct{ before, after, want, withUnknownDefaults string }{
		{"", "P retention.ms=1", "", ""},
		{"P retention.ms=50", "P retention.ms=49", less, less},
		{"P retention.ms=50", "P retention.ms=51", "", ""},
		{"P retention.ms=50", "P", "", unknown},
		{"P retention.ms=-1", "P", less, unknown},
		{"P", "P retention.ms=99", less, unknown},
		{"P", "P retention.ms=100", "", unknown},
		{"P", "P retention.ms=-1 segment.ms=1", "", ""},
		{"P", "P retention.bytes=1000", less, unknown},
		{"P", "P delete.retention.ms=1", less, unknown},
		{"P cleanup.policy=compact", "P cleanup.policy=compact,delete", less, less},
		{"P cleanup.policy=delete", "P cleanup.policy=compact", less, less},
		{"P cleanup.policy=compact,delete", "P cleanup.policy=compact", "", ""},
		{"P remote.storage.enable=true", "P", less, less},
		{"P", "P unclean.leader.election.enable=true", less, less},
		{"P", "P ottla.delay.target=u", less, less},
		{"P retention.ms=50", "retention.ms=50", "", ""},
		{"P retention.ms=50", "ottla.protected=false retention.ms=50", "", ""},
		{"P retention.ms=50", "ottla.protected=false retention.ms=1", together, together},
		{"P", "segment.ms=1", together, together},
	} {
		for known, want := range map[bool]string{true: c.want, false: c.withUnknownDefaults} {
			err := CheckProtected(topic(c.before), topic(c.after), func(name string) (string, bool) { return defaults[name], known })
			if !says(err, want) {
				t.Errorf("%q to %q, defaults known %t: %v, want %q", c.before, c.after, known, err, want)
			}
		}
	}
}

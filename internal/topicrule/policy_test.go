package topicrule

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/protocol"
)

// says reports whether an error has a text. The empty text stands for no error.
func says(err error, want string) bool {
	return (err == nil) == (want == "") && strings.Contains(fmt.Sprint(err), want)
}

// shape reads "name=value" pairs. The other configs have defaults.
func shape(partitions, replicas int, pairs ...string) *Shape {
	defaults := map[string]string{"retention.ms": "604800000", "min.insync.replicas": "2", "cleanup.policy": "delete", "local.retention.ms": "-2", "segment.bytes": "1073741824"}
	return &Shape{Partitions: partitions, Replicas: replicas, Config: func(name string) (string, bool) {
		for _, pair := range pairs {
			if value, ok := strings.CutPrefix(pair, name+"="); ok {
				return value, true
			}
		}
		return defaults[name], false
	}}
}

func TestPolicies(t *testing.T) {
	all := Policies{
		"*": `{"refuse":true}`,
		"shop.*": `{"partitions":{"max":"48"},"replicationFactor":{"min":"3","max":"3"},"configs":{"min.insync.replicas":{"min":"2"},` +
			`"retention.ms":{"max":"2592000000"},"cleanup.policy":{"allowed":["delete","compact,delete"]},"segment.bytes":{"min":"16777216"}}}`,
		"shop.streams.*": `{}`,
		"short.*":        `{"configs":{"local.retention.ms":{"max":"1000"}}}`,
		"long.*":         `{"configs":{"retention.ms":{"min":"1000"},"preallocate":{"allowed":["false"]},"ottla.delay.target":{"allowed":[""]}}}`,
		"small.*":        `{"configs":{"ottla.quota.storage.bytes":{"max":"1000"}}}`,
		"one.*":          `{"replicationFactor":{"max":"1"},"configs":{"min.insync.replicas":{"max":"2"}}}`,
		"later.*":        `{"leaders":{"max":"1"}}`,
	}
	old := shape(64, 1, "retention.ms=-1")
	for _, c := range []struct {
		topic         string
		before, after *Shape
		want          string
	}{
		{"shop.a", nil, shape(48, 3), ""},
		{"shop.a", nil, shape(49, 3), `prefix "shop.": partitions must be at most 48, but is 49.`},
		{"shop.a", nil, shape(1, 2, "min.insync.replicas= 1"), "replicationFactor must be 3, but is 2; min.insync.replicas must be at least 2, but is 1."},
		{"shop.a", nil, shape(1, 3, "retention.ms=-1"), "at most 2592000000 (30d), but is -1 (unlimited)"},
		{"shop.a", nil, shape(1, 3, "retention.ms=-01"), "at most 2592000000 (30d), but is -1 (unlimited)"},
		{"shop.a", nil, shape(1, 3, "retention.ms=2592000001"), "at most 2592000000"},
		{"shop.a", nil, shape(1, 3, "cleanup.policy=delete, compact"), ""},
		{"shop.a", nil, shape(1, 3, "cleanup.policy="), "must be delete or compact,delete, but is empty"},
		{"shop.a", nil, shape(1, 3, "internal.segment.bytes=100"), "segment.bytes must be at least 16777216, but is 100"},
		{"one.a", shape(1, 0), shape(1, 0, "ottla.target.replication.factor=3"), "replicationFactor must be at most 1, but is 3"},
		{"one.a", shape(1, 0), shape(1, 0, "ottla.target.min.insync.replicas=3"), "min.insync.replicas must be at most 2, but is 3"},
		{"shop.streams.a", nil, shape(100, 1, "retention.ms=-1"), ""},
		{"shop", nil, shape(1, 3), `prefix "" allows no new topic`},
		{"other", shape(1, 0), shape(2, 0), ""},
		{"shop.a", old, shape(64, 1, "retention.ms=-1", "segment.ms=5"), ""},
		{"shop.a", old, shape(64, 1), ""},
		{"shop.a", old, shape(65, 1, "retention.ms=-1"), "at most 48, but is 65."},
		{"short.a", nil, shape(1, 1), "but is 604800000 (7d) by default"},
		{"short.a", shape(1, 0, "local.retention.ms=5"), shape(1, 0), "by default"},
		{"short.a", nil, shape(1, 1, "retention.ms=1000"), ""},
		{"long.a", nil, shape(1, 1, "retention.ms=-1", "preallocate=FALSE"), ""},
		{"long.a", nil, shape(1, 1, "preallocate=false", "ottla.delay.target=b"), "must be empty, but is b"},
		{"small.a", nil, shape(1, 1), "at most 1000, but is empty by default"},
		{"later.a", nil, shape(1, 1), `unknown field "leaders"`},
	} {
		err := all.Check(c.topic, c.before, c.after)
		if !says(err, c.want) || err != nil && protocol.CodeOf(err) != protocol.PolicyViolation {
			t.Errorf("%s: %v, want %q", c.topic, err, c.want)
		}
	}
}

func TestMistakesInPolicies(t *testing.T) {
	for entry, want := range map[string]string{
		`shop. {}`:                                                   "followed by *",
		`sh*op.* {}`:                                                 "without *",
		`* {} {}`:                                                    "text follows",
		`* {"partitions":{"max":"0"}}`:                               "at least 1",
		`* {"partitions":{"allowed":[]}}`:                            "give either",
		`* {"partitions":{"min":"3","max":"2"}}`:                     "min is above max",
		`* {"partitions":{"min":"3","allowed":["4"]}}`:               "give either",
		`* {"configs":{"partitions":{"max":"3"}}}`:                   "topic config",
		`* {"configs":{"retention.ms":{}}}`:                          "give either",
		`* {"configs":{"retention.ms":{"min":"-1","max":"5"}}}`:      "min is above max",
		`* {"configs":{"retention.ms":{"min":"5","max":"-1"}}}`:      "",
		`* {"configs":{"retention.ms":{"max":"week"}}}`:              "Not a number",
		`* {"configs":{"retension.ms":{"max":"5"}}}`:                 "retention.ms",
		`* {"configs":{"cleanup.policy":{"max":"delete"}}}`:          "give a list",
		`* {"configs":{"compression.type":{"allowed":["zip"]}}}`:     "must be one of",
		`* {"configs":{"min.cleanable.dirty.ratio":{"min":"0.25"}}}`: "",
	} {
		key, text, _ := strings.Cut(entry, " ")
		if _, err := ParsePolicy(key, text); !says(err, want) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}

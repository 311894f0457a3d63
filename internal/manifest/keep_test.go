package manifest

import (
	"slices"
	"strings"
	"testing"
)

func TestKeepRefusesPatternsThatNoTopicCanMatch(t *testing.T) {
	for _, pattern := range []string{"^connect-.*", "connect-*, *-changelog", "[", ""} {
		text := []byte("{topics: [{name: a}], keep: {topics: ['" + pattern + "']}}")
		// A start prunes nothing, so a file of an earlier release still takes effect.
		m, err := ParseValid(text, noSources)
		if err != nil || len(m.Topics) != 1 || len(m.rejected.errs) > 0 {
			t.Fatalf("%q at a start: %+v, %v", pattern, m, err)
		}
		if _, err := NewPlan(t.Context(), m, Options{}); err == nil || !strings.Contains(err.Error(), "such as connect-*") {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}

func TestKeepPatternsThatMatchNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	r.apply("{topics: [{name: orders}, {name: connect-offsets}], users: [{name: app-1, passwordEnv: P}]}")
	r.Prune = true
	for text, name := range map[string]string{
		"{topics: [{name: orders}], keep: {topics: [connect-.*]}}": "connect-offsets",
		"{users: [], keep: {users: ['^app-.*']}}":                  "app-1",
		"{users: [], keep: {users: ['admin, app-*']}}":             "app-1",
	} {
		m, err := Parse([]byte(text), anyPassword)
		r.check(err)
		if _, err := NewPlan(t.Context(), m, r.Options); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", text, err)
		}
	}
	for keep, named := range map[string]bool{"conect-*": true, "conect-*, connect-*": false, "order*": false} {
		p := r.plan("{topics: [{name: orders}], keep: {topics: [" + keep + "]}}")
		if slices.ContainsFunc(p.Warnings, func(w string) bool { return strings.Contains(w, "matches no topic") }) != named {
			t.Errorf("%s: %q", keep, p.Warnings)
		}
	}
}

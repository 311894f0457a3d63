package cli

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"ottla/internal/cli"
)

func TestServeCheckListsAllThatItFinds(t *testing.T) {
	dir := kafkas(t, "killed")
	before := filesOf(t, dir)
	for _, c := range []struct {
		set, problems []string
		note          string
	}{
		{[]string{"metric.reporters=x.Y"}, nil, "metric.reporters"},
		{[]string{"principal.builder.class=x.Y", "create.topic.policy.class.name=x.Z"}, []string{"create.topic.policy", "principal.builder"}, "once the configuration loads"},
		{[]string{"ottla.http.services=typo", "node.id=7", "num.partition=2"}, []string{"ottla.http.services", "belongs to node 1"}, "is num.partitions meant?"},
	} {
		args := []string{"serve", "--check", "--format", "json", "--data", dir, "--listen", "127.0.0.1:0", "--set", "ottla.http.listener=none"}
		for _, setting := range c.set {
			args = append(args, "--set", setting)
		}
		code, out, errs := call(t, cli.Streams{}, args...)
		var r checkedStart
		if err := json.Unmarshal([]byte(out), &r); err != nil || code != min(len(c.problems), 1) || r.Servable != (code == 0) || len(r.Problems) != len(c.problems) {
			t.Fatalf("%v: exit %d, %v: %s%s", c.set, code, err, out, errs)
		}
		for i, want := range c.problems {
			if !strings.Contains(r.Problems[i], want) {
				t.Errorf("%v: %q lacks %q", c.set, r.Problems[i], want)
			}
		}
		if !strings.Contains(strings.Join(r.Notes, "\n"), c.note) {
			t.Errorf("%v: %q lacks %q", c.set, r.Notes, c.note)
		}
	}
	if !maps.EqualFunc(before, filesOf(t, dir), bytes.Equal) {
		t.Error("the check has changed the log dir")
	}
}

package mirror

import (
	"strings"
	"testing"
)

func TestSourceDefaultsThatKeepMoreAreNamed(t *testing.T) {
	here := map[string]string{"retention.ms": "1000", "retention.bytes": "-1", "cleanup.policy": "delete"}
	for c, named := range map[sourceDefault]bool{
		{"retention.ms", "-1"}: true, {"retention.ms", "2000"}: true, {"cleanup.policy", "compact"}: true,
		{"retention.ms", "1000"}: false, {"retention.ms", "500"}: false, {"retention.bytes", "9"}: false, {"cleanup.policy", "delete"}: false,
	} {
		d := sourceDefaults{c: {"b", "a"}}
		if got := strings.Join(d.notices(here, nil), ""); strings.Contains(got, "such as a (2 in all)") != named {
			t.Errorf("%v: %q", c, got)
		}
		if got := d.notices(here, map[string]string{c.name: "1"}); len(got) > 0 {
			t.Errorf("%v is not copied, but has the notice %q", c, got)
		}
	}
}

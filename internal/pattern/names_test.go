package pattern

import (
	"strings"
	"testing"
)

func TestMatchName(t *testing.T) {
	for _, c := range []struct{ pattern, yes, no string }{
		{"orders", "orders", "orders2"},
		{"*-changelog", "a-b-changelog", "changelog"},
		{"a*b*a", "aba", "ab"},
		{"orders.*", "orders.eu", "orders-eu"},
		{"t?", "t1", "t"},
		{"t[0-4]", "t4", "t5"},
		{"google/*.proto", "google/type/date.proto", "date.proto"},
		{`CORP\svc-*`, `CORP\svc-a`, "svc-a"},
		{"job[1]-*", "job[1]-a", "job[2]-a"},
		{"[*", "[a", "a"},
	} {
		if !MatchName(c.pattern, c.yes) || MatchName(c.pattern, c.no) {
			t.Errorf("%s must match %s, and not %s", c.pattern, c.yes, c.no)
		}
	}
}

func TestCheckTopicName(t *testing.T) {
	for _, good := range []string{"a", "*", "_a.B-*", "t?", "t[0-9]", "t[^a]", `a\.b`, strings.Repeat("a", 249)} {
		if err := CheckTopicName(good); err != nil {
			t.Error(err)
		}
	}
	for _, bad := range []string{"", "[", "^connect-.*", "a$", "a|b", "a.+", "a, b", "a ", "a%", "{a,b}", "ä", "[+]", `a\*`, strings.Repeat("a", 250)} {
		if err := CheckTopicName(bad); err == nil || !strings.Contains(err.Error(), "such as connect-*") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestMisread(t *testing.T) {
	names := []string{"connect", "connect-offsets", "app-changelog"}
	for pattern, want := range map[string]string{
		"connect-.*": "connect-offsets", ".*-changelog": "app-changelog", "^app.+$": "app-changelog", "x|connect": "connect",
		"x, app-*": "app-changelog", "connect ": "connect", "connect--*": "", "x.*": "", "(": "",
	} {
		if got, found := Misread(pattern, names); got != want || found != (want != "") {
			t.Errorf("%q: %q, want %q", pattern, got, want)
		}
	}
}

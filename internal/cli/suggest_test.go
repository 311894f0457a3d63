package cli

import (
	"strings"
	"testing"
)

// Mistyped commands and flags come with what was probably meant.
func TestSuggestions(t *testing.T) {
	for args, want := range map[string]string{
		"tpoic list":                        "did you mean topic?",
		"topics list -b localhost":          "did you mean topic?",
		"topic craete orders -p 3":          "did you mean create?",
		"topic lsit":                        "did you mean list?",
		"topic describ orders":              "did you mean describe?",
		"topic create orders --partitons 3": "did you mean --partitions?",
		"topic list --frmat json":           "did you mean --format?",
	} {
		code, _, errs := run(t, Streams{}, strings.Fields(args)...)
		if code != ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %q; want %q", args, code, errs, want)
		}
	}
	if _, _, errs := run(t, Streams{}, "nonsense"); strings.Contains(errs, "did you mean") {
		t.Errorf("nonsense: %s", errs)
	}
}

package golden

import (
	"os"
	"strings"
	"testing"
)

// Page compares the end of a page of the manual with what was generated for it. That part follows
// a comment which names its source. With the flag -rewrite it is replaced.
func Page(t *testing.T, file, source, generated string) {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	marker := "<!-- The rest is generated from " + source + ". -->\n"
	switch intro, rest, found := strings.Cut(string(page), marker); {
	case !found:
		t.Fatalf("%s lacks the line %s", file, marker)
	case *rewrite:
		if err := os.WriteFile(file, []byte(intro+marker+generated), 0o644); err != nil {
			t.Fatal(err)
		}
	case rest != generated:
		t.Errorf("%s is out of date: run 'make golden'", file)
	}
}

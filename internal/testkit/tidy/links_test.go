package tidy

import (
	"os"
	"testing"
	"testing/fstest"
)

// TestLinks checks the links of all Markdown files in git.
func TestLinks(t *testing.T) {
	files := tracked(t)
	found, err := Links(os.DirFS(root), files)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		t.Errorf("%s: %s", f.Where, f.What)
	}
}

// TestLinksFindViolations checks Links with links that are broken and links that are not.
func TestLinksFindViolations(t *testing.T) {
	const other = "# Kafka's `log.dirs`, again\n## Limits\n## Limits\n### .ottla_journal\n## A [link](a.md)\n```\n# comment\n```\n"
	files := []File{{Path: "docs/a.md"}, {Path: "docs/b.md"}, {Path: "cmd/x y/main.go"}}
	for page, findings := range map[string]int{
		"[b](b.md) [b](/docs/b.md) [up](..) [dir](../cmd/) [file](../cmd/x%20y/main.go#L3)":                    0,
		"[b](b.md#kafkas-logdirs-again) [b](b.md#limits-1) [b](b.md#ottla_journal) [b](b.md#a-link)":           0,
		"# Here\n[self](#here) [web](https://example.com/c.md) `[code](c.md)`\n  ```\n  [code](c.md)\n  ```\n": 0,

		"[c](c.md) and ![picture](c.png \"title\")": 2,
		"[two\nlines](c.md)":                        1,
		"[`code`](c.md)":                            1,
		"[name]: c.md":                              1,
		"[case](B.md)":                              1,
		"[outside](../../b.md)":                     1,
		"[self](#limits)":                           1,
		"[b](b.md#limits-2)":                        1,
		"[b](b.md#comment)":                         1,
		"```\ncode\n```\n[c](c.md)":                 1,
	} {
		found, err := Links(fstest.MapFS{"docs/a.md": {Data: []byte(page)}, "docs/b.md": {Data: []byte(other)}}, files)
		if err != nil || len(found) != findings {
			t.Errorf("%q: %v, %v; want %d findings", page, found, err, findings)
		}
	}
}

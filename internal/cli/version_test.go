package cli

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"ottla/internal/release"
)

// TestBuild: what the linker set comes first, then what the Go command knew.
func TestBuild(t *testing.T) {
	defer func(v, c, d string) { version, commit, date = v, c, d }(version, commit, date)
	vcs := []debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.time", Value: "2026-01-02T03:04:05Z"}}
	for _, c := range []struct {
		name                      string
		version, commit, date     string
		info                      *debug.BuildInfo
		wantVersion, wantC, wantD string
	}{
		{"nothing known", "", "", "", nil, release.Number, "", ""},
		{"go build in the repository", "", "", "", &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-2026-abc+dirty"}, Settings: vcs}, release.Number, "abc", "2026-01-02T03:04:05Z"},
		{"make dist", "1.2.3", "def", "2026-12-01T00:00:00Z", &debug.BuildInfo{Settings: vcs}, "1.2.3", "def", "2026-12-01T00:00:00Z"},
		{"the name of a tag", "v1.2.3", "", "", nil, "1.2.3", "", ""},
	} {
		version, commit, date = c.version, c.commit, c.date
		b := newBuild(c.info)
		if b.Version != c.wantVersion || b.Commit != c.wantC || b.Date != c.wantD {
			t.Errorf("%s: %+v", c.name, b)
		}
		var out strings.Builder
		b.write(&out)
		for _, want := range []string{"ottla " + c.wantVersion + " (Kafka 4.4.0", b.Go, b.OS + "/" + b.Arch, c.wantC, c.wantD} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: %q is not in %q", c.name, want, out.String())
			}
		}
	}
}

// The chart pulls the image of its appVersion, so a stale number would run an old program.
func TestReleaseHasOneNumber(t *testing.T) {
	for _, c := range []struct{ file, before string }{
		{"packaging/helm/ottla/Chart.yaml", "version: "},
		{"packaging/helm/ottla/Chart.yaml", "appVersion: "},
		{"CHANGELOG.md", "## "},
	} {
		text, err := os.ReadFile("../../" + c.file)
		if err != nil {
			t.Fatal(err)
		}
		first := regexp.MustCompile(`(?m)^` + c.before + `\d\S*`).Find(text)
		if want := c.before + release.Number; string(first) != want {
			t.Errorf("%s has %q, want %q as in release.go", c.file, first, want)
		}
	}
}

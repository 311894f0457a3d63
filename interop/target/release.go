package target

import (
	"os"
	"os/exec"
	"path/filepath"
)

// releases has the commit of each release that can form a cluster.
var releases = map[string]string{"0.2.0": "98f4c42", "0.3.0": "79c4b2a", "0.4.0": "ffafd0a7", "0.5.0": "3ef33afb", "0.6.0": "49d59e03", "0.7.0": "b382132e"}

// Release returns the program of a release, such as "0.7.0". It builds it from the history, unless the
// folder that OTTLA_RELEASES names has a file such as ottla-0.7.0.
func Release(t Scope, number string) string {
	t.Helper()
	if folder := os.Getenv("OTTLA_RELEASES"); folder != "" {
		if program, err := exec.LookPath(filepath.Join(folder, "ottla-"+number)); err == nil {
			return program
		}
	}
	commit := releases[number]
	if exec.Command("git", "cat-file", "-e", commit).Run() != nil {
		Missing(t, "commit "+commit+" in the history; run git fetch --unshallow")
	}
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	build := exec.Command("sh", "-c", `git -C "$0" archive "$1" | tar x && go build ./cmd/ottla`, root, commit)
	build.Dir = t.TempDir()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(build.Dir, "ottla")
}

package target

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"ottla/internal/release"
)

// A rolling upgrade reaches back to PreviousRelease, and refuses RefusedRelease.
const (
	PreviousRelease = release.Previous
	RefusedRelease  = "0.7.0"
)

// ReleaseCommits has the commit of each of them.
var ReleaseCommits = map[string]string{PreviousRelease: "f891da52", RefusedRelease: "b382132e"}

// Release returns the program of a release, such as "0.8.0". It builds it from the history, unless the
// folder that OTTLA_RELEASES names has a file such as ottla-0.8.0.
func Release(t Scope, number string) string {
	t.Helper()
	if folder := os.Getenv("OTTLA_RELEASES"); folder != "" {
		if program, err := exec.LookPath(filepath.Join(folder, "ottla-"+number)); err == nil {
			return program
		}
	}
	commit := ReleaseCommits[number]
	if exec.Command("git", "cat-file", "-e", commit).Run() != nil {
		Missing(t, "commit "+commit+" in the history; run git fetch --unshallow")
	}
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(BuildDir(), "ottla-"+number)
	building.Lock()
	defer building.Unlock()
	if _, err := os.Stat(program); err == nil {
		return program
	}
	// With -trimpath the build cache serves the next package too, although the folder differs.
	build := exec.Command("sh", "-c", `git -C "$0" archive "$1" | tar x && go build -trimpath -o "$2" ./cmd/ottla`, root, commit, program)
	build.Dir = t.TempDir()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

var building sync.Mutex

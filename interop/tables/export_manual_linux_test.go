package tables

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/interop/target"
)

// TestManualOfExport runs the first section of docs/export.md in a new virtual environment.
// pip installs Ottla's wheel there, and finds the readers among the peers.
func TestManualOfExport(t *testing.T) {
	s := newSite(t)
	blocks := map[string]string{}
	section := strings.Split(s.read("../../docs/export.md"), "\n## ")[1]
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks[block[1]] += block[2]
	}
	dist := filepath.Join(s.dir, "dist")
	s.must(os.Mkdir(dist, 0o700))
	wheel := exec.CommandContext(s.Context(), "go", "-C", "../../tools/dist", "run", "./wheel", "-program", s.ottlaArgs("")[0], "-out", dist)
	if out, err := wheel.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	peer := target.Installed(s, "tables", "bin", "python")
	readers := s.run("", peer, "-c", "import site; print(site.getsitepackages()[0])")
	s.run("", peer, "-m", "venv", "venv")
	s.save("frame.py", blocks["python"])
	got := s.run(". venv/bin/activate\n"+blocks["sh"]+"python frame.py", "PIP_NO_INDEX=1", "PYTHONPATH="+readers, "sh", "-e")
	if want := strings.TrimSpace(blocks["text"]); got != want || want == "" {
		t.Errorf("the manual's lines print\n%s\nand not\n%s", got, want)
	}
}

package deploy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

const (
	// limit is how long a step may take on a busy machine.
	limit   = 6 * time.Minute
	version = "1.2.3" // of the release that these tests build
	// The chart is upgraded from this release.
	oldVersion = target.PreviousRelease
	// releaseVariable names the folder of the release to the process inside the namespaces.
	releaseVariable = "DEPLOY_TEST_RELEASE"
)

var oldCommit = target.ReleaseCommits[oldVersion]

func TestMain(m *testing.M) {
	system, _ := os.ReadFile("/etc/debian_version")
	if os.Getenv(releaseVariable) != "" || !target.Long() || os.Getuid() != 0 || !strings.HasPrefix(string(system), "12.") {
		os.Exit(m.Run())
	}
	if err := isolate(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// isolate builds the releases, and runs the tests in new namespaces. All processes and mounts
// end with those.
func isolate() error {
	dir := must(os.MkdirTemp("", "ottla-deploy"))
	defer os.RemoveAll(dir)
	debs := must(filepath.Abs(filepath.Join(cmp.Or(os.Getenv("OTTLA_PEERS_DIR"), "../../.peers"), "debian")))
	dist := func(root, out, version string) *exec.Cmd {
		return exec.Command("go", "-C", "../../tools/dist", "run", ".", "-root", root, "-out", out, "-version", version, "-commit", "test", "-native", "-newer", "-debs", debs)
	}
	steps := []*exec.Cmd{dist("../..", dir, version)}
	if exec.Command("git", "cat-file", "-e", oldCommit).Run() == nil {
		unpack := exec.Command("sh", "-c", `git -C ../.. archive --prefix old/ "$0" | tar -xC "$1"`, oldCommit, dir)
		steps = append(steps, unpack, dist(dir+"/old", dir+"/old/dist", oldVersion))
	}
	tests := exec.Command("./isolate.sh", os.Args...)
	tests.Env = []string{releaseVariable + "=" + dir, "HOME=" + dir}
	for _, name := range []string{"PATH", "OTTLA_TEST", "OTTLA_PEERS", "OTTLA_PEERS_DIR", "OTTLA_SCREENSHOTS"} {
		tests.Env = append(tests.Env, name+"="+os.Getenv(name))
	}
	for _, cmd := range append(steps, tests) {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			return err
		}
	}
	return nil
}

func begin(t *testing.T) {
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	if os.Getenv(releaseVariable) == "" {
		target.Missing(t, "root on Debian 12")
	}
	t.Parallel()
}

// ottla returns the program of the release.
func ottla() string {
	return filepath.Join(os.Getenv(releaseVariable), "ottla_"+version+"_linux_"+runtime.GOARCH)
}

func peer(t *testing.T, name string) string {
	return target.Installed(t, "kubernetes", "env", "bin", name)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(name string) string { return string(must(os.ReadFile(name))) }

// folder returns a new folder with these files, which every user may read.
func folder(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return dir
}

func file(t *testing.T, content string) string {
	return folder(t, map[string]string{"file": content}) + "/file"
}

func try(argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return string(out), err
}

func run(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := try(argv...)
	check(t, err)
	return out
}

func refused(t *testing.T, reason string, argv ...string) {
	t.Helper()
	if out, err := try(argv...); err == nil || !strings.Contains(out, reason) {
		t.Errorf("not refused for %q: %.1000s\nby %q", reason, out, argv)
	}
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

// spawn starts a process that ends with the test.
func spawn(t *testing.T, argv ...string) *target.Broker {
	p := must(target.Spawn(argv...))
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			log := p.Log()
			t.Logf("%.100s:\n%s", strings.Join(argv, " "), log[max(0, len(log)-2500):])
		}
	})
	return p
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	tick, end := time.Tick(time.Second), time.Now().Add(limit)
	for err := attempt(); err != nil; err = attempt() {
		if (<-tick).After(end) {
			t.Fatal(err)
		}
	}
}

func awaitLog(t *testing.T, p *target.Broker, text string) {
	t.Helper()
	eventually(t, func() error {
		alive(t, p)
		if !strings.Contains(p.Log(), text) {
			return fmt.Errorf("no %q in the log", text)
		}
		return nil
	})
}

func alive(t *testing.T, p *target.Broker) {
	select {
	case <-p.Done():
		t.Fatal("a process has ended")
	default:
	}
}

package target

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// prepareOttla builds the binary and makes the command line of `ottla serve`.
func (b *Broker) prepareOttla(t Scope, opts Options) error {
	binary, err := Binary()
	if err != nil {
		return err
	}
	port, err := FreePort()
	if err != nil {
		return err
	}
	b.Addr = fmt.Sprintf("127.0.0.1:%d", port)
	b.Dir = opts.Dir
	listener := "none"
	if opts.HTTP {
		if port, err = FreePort(); err != nil {
			return err
		}
		listener = fmt.Sprintf("127.0.0.1:%d", port)
		b.HTTP = "http://" + listener
	}
	set, err := b.secure(t, opts)
	if err != nil {
		return err
	}
	listen := "PLAINTEXT://" + b.Addr + b.extra
	if l := LoginAt(b.Addr); l != nil {
		listen = "SASL_SSL://" + l.listener
	}
	b.argv = []string{cmp.Or(opts.Binary, binary), "serve", "--data", b.Dir, "--listen", listen, "--set", "ottla.http.listener=" + listener}
	for _, kv := range append(set, opts.Set...) {
		b.argv = append(b.argv, "--set", kv)
	}
	if opts.Descriptors > 0 {
		b.argv = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, opts.Descriptors)}, b.argv...)
	}
	return nil
}

// Binary builds Ottla once per test process and returns the path of the
// executable. If OTTLA_BINARY is set, it returns that path instead.
func Binary() (string, error) { return buildOnce() }

var buildOnce = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("OTTLA_BINARY"); path != "" {
		return path, nil
	}
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	path := filepath.Join(BuildDir(), "ottla")
	build := exec.Command("go", "build", "-o", path, "./cmd/ottla")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building ottla: %w\n%s", err, out)
	}
	return path, nil
})

// Main is for TestMain: it runs the tests and removes BuildDir.
func Main(m *testing.M) int {
	code := m.Run()
	if err := os.RemoveAll(BuildDir()); err != nil {
		fmt.Fprintln(os.Stderr, "leftover of the tests:", err)
	}
	return code
}

// BuildDir is the folder for the programs that this process builds.
func BuildDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("ottla-interop-%d", os.Getpid()))
}

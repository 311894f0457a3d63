package main

import (
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

//go:embed adapter
var adapter embed.FS

// jvm runs the adapter. It has a copy of the program, so that a build during a run changes nothing.
type jvm struct {
	dir, jars, logs string
	// mockito is the jar of Mockito's agent, which cannot attach itself in a namespace.
	mockito string
	// build is the hash of all that decides a result.
	build string
}

// cheapJVM saves CPU time: no test is long enough to gain from the second compiler.
var cheapJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:ReservedCodeCacheSize=256m", "-XX:-UsePerfData"}

func newJVM(ctx context.Context, o options) (j *jvm, err error) {
	j = new(jvm)
	if j.jars, err = filepath.Abs(o.jars); err != nil {
		return nil, err
	}
	if j.logs, err = filepath.Abs(filepath.Join(o.dir, "logs")); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(j.logs, 0o755); err != nil {
		return nil, err
	}
	if j.dir, err = os.MkdirTemp("", "conformance"); err != nil {
		return nil, err
	}
	if err := j.prepare(ctx, o.ottla); err != nil {
		j.close()
		return nil, err
	}
	return j, nil
}

func (j *jvm) close() { _ = os.RemoveAll(j.dir) } // a temporary folder

func (j *jvm) path(name string) string { return filepath.Join(j.dir, name) }

func (j *jvm) prepare(ctx context.Context, ottla string) error {
	jars, _ := filepath.Glob(filepath.Join(j.jars, "*.jar"))
	mockito := slices.IndexFunc(jars, func(jar string) bool { return strings.Contains(jar, "byte-buddy-agent-") })
	if mockito < 0 {
		return fmt.Errorf("%s lacks the jars of pom.xml: run scripts/peers.sh conformance", j.jars)
	}
	j.mockito = jars[mockito]
	program, err := os.ReadFile(ottla)
	if err != nil {
		return err
	}
	if j.build, err = hashBuild(program, jars); err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(j.path("ottla"), program, 0o755), os.CopyFS(j.dir, adapter), os.Mkdir(j.path("tmp"), 0o755)); err != nil {
		return err
	}
	return j.compile(ctx)
}

func hashBuild(program []byte, jars []string) (string, error) {
	hash := sha256.New()
	hash.Write(program)
	for _, jar := range jars {
		fmt.Fprintln(hash, filepath.Base(jar))
	}
	sources, err := fs.Glob(adapter, "adapter/*")
	for _, name := range sources {
		text, _ := adapter.ReadFile(name) // it is embedded
		hash.Write(text)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8]), err
}

func (j *jvm) compile(ctx context.Context) error {
	const script = `javac -J-XX:TieredStopAtLevel=1 -nowarn -proc:none -cp "$1/*" -d . adapter/*.java &&
		jar --create --file adapter.jar --manifest adapter/MANIFEST.MF adapter`
	cmd := exec.CommandContext(ctx, "sh", "-c", script, "sh", j.jars)
	cmd.Dir = j.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("compiling the adapter: %w\n%s", err, out)
	}
	return nil
}

// command returns a JVM in namespaces of its own. Kafka's tests dial fixed ports and foreign
// names, so they get only a loopback. Their files are in memory, and their nodes end with them.
func (j *jvm) command(ctx context.Context, input []string, args ...string) *exec.Cmd {
	const script = `ip link set lo up && mount -t tmpfs tmpfs tmp && cd tmp && exec java "$@"`
	unshare := []string{"--net", "--mount", "--pid", "--mount-proc", "--kill-child"}
	if os.Getuid() != 0 {
		unshare = append(unshare, "--map-root-user")
	}
	java := []string{
		"-Xms1g", "-Xmx4g", "-Djava.io.tmpdir=" + j.path("tmp"), "-Dlog4j2.configurationFile=" + j.path("adapter/log4j2.properties"),
		"-Xlog:disable", "-Xlog:all=warning:stderr", // the standard output has the results
		"-Djunit.platform.stacktrace.pruning.enabled=false", "-Djunit.jupiter.execution.timeout.mode=disabled", // Job has a longer limit
		"-javaagent:" + j.mockito, "-javaagent:" + j.path("adapter.jar"), "-cp", j.path("adapter.jar") + ":" + filepath.Join(j.jars, "*"),
	}
	cmd := exec.CommandContext(ctx, "unshare", slices.Concat(unshare, []string{"sh", "-c", script, "sh"}, cheapJVM, java, args)...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = j.dir, strings.NewReader(strings.Join(input, "\n")), os.Stderr
	return cmd
}

// list returns the tests of classes.
func (j *jvm) list(ctx context.Context, classes []string) (tests []test, err error) {
	out, err := j.command(ctx, classes, "adapter.Discovery").Output()
	if err != nil {
		return nil, fmt.Errorf("listing the tests: %w", err)
	}
	for _, line := range lines(string(out)) {
		class, method, _ := strings.Cut(line, "#")
		tests = append(tests, test{class, method})
	}
	return tests, nil
}

// run runs tests, and passes each result on as it arrives.
func (j *jvm) run(ctx context.Context, tests []test, parallel int, record func(result) error) error {
	if len(tests) == 0 {
		return nil
	}
	var input []string
	for _, t := range tests {
		input = append(input, t.String())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := j.command(ctx, input, "-Dottla="+j.path("ottla"), "adapter.Runner", j.logs, strconv.Itoa(parallel))
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err = j.readResults(out, record); err != nil {
		cancel()
	}
	return errors.Join(err, cmd.Wait())
}

func (j *jvm) readResults(out io.Reader, record func(result) error) error {
	for decoder := json.NewDecoder(out); decoder.More(); {
		r := result{Build: j.build}
		if err := decoder.Decode(&r); err != nil {
			return fmt.Errorf("reading the adapter's results: %w", err)
		}
		if err := record(r); err != nil {
			return err
		}
	}
	return nil
}

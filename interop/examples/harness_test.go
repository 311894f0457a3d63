package examples

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

const (
	examples = "../../examples"
	// limit is how long a step may take on a busy machine.
	limit = 5 * time.Minute
)

// orders is what each producer writes, as the readers print it.
var orders = []string{
	"order 1: tea for customer-1", "order 2: milk for customer-2", "order 3: bread for customer-3",
	"order 4: rice for customer-1", "order 5: salt for customer-2", "order 6: oil for customer-3",
}

// shop is a broker with the topic "orders", and the folder in which an example runs.
type shop struct {
	t         *testing.T
	dir, addr string
	client    *kgo.Client
	admin     *kadm.Client
}

func newShop(t *testing.T, dir string) *shop {
	addr := target.Start(t, target.Options{Set: []string{"group.initial.rebalance.delay.ms=0"}}).Addr
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("orders"))
	must(t, err)
	t.Cleanup(client.Close)
	s := &shop{t, dir, addr, client, kadm.NewClient(client)}
	s.takeTour()
	_, err = s.admin.CreateTopic(t.Context(), 3, 1, nil, "orders")
	must(t, err)
	return s
}

// takeTour runs Ottla's commands in the README's tour, as a reader does before the examples.
func (s *shop) takeTour() {
	page, err := os.ReadFile("../../README.md")
	must(s.t, err)
	binary, err := target.Binary()
	must(s.t, err)
	dir := s.t.TempDir()
	must(s.t, os.Symlink(binary, filepath.Join(dir, "ottla")))
	var printed string
	for _, line := range regexp.MustCompile(`(?m)^\$ (.*\./ottla .*)`).FindAllStringSubmatch(string(page), -1) {
		cmd := exec.CommandContext(s.t.Context(), target.Program(s.t, "bash"), "-eo", "pipefail", "-c", line[1])
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "OTTLA_BOOTSTRAP_SERVERS=" + s.addr}
		out, err := cmd.CombinedOutput()
		if err != nil {
			s.t.Fatalf("%s: %v\n%s", line[1], err, out)
		}
		printed += string(out)
	}
	if !strings.Contains(printed, "alice=first order") {
		s.t.Fatalf("the tour prints:\n%s", printed)
	}
}

// process is a running program of an example.
type process struct {
	cmd      *exec.Cmd
	out, log target.Output
	done     chan struct{}
}

func (s *shop) start(argv ...string) *process {
	s.t.Helper()
	ctx, kill := context.WithTimeout(context.Background(), 3*limit)
	p := &process{cmd: exec.CommandContext(ctx, argv[0], argv[1:]...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = s.dir, &p.out, &p.log
	p.cmd.Env = append(os.Environ(), "BOOTSTRAP_SERVERS="+s.addr)
	s.t.Cleanup(kill)
	must(s.t, p.cmd.Start())
	go func() {
		p.cmd.Wait()
		close(p.done)
	}()
	s.t.Cleanup(func() {
		kill()
		<-p.done
		if s.t.Failed() {
			s.t.Logf("%s, %s:\n%s\n%s", argv[len(argv)-1], p.cmd.ProcessState, p.out.Tail(20), p.log.Tail(40))
		}
	})
	return p
}

// ended waits for the end of a program with one of the exit codes, and returns the lines of its output.
func (s *shop) ended(p *process, codes ...int) []string {
	s.t.Helper()
	select {
	case <-p.done:
	case <-time.After(limit):
		s.t.Fatalf("%s does not end", p.cmd)
	}
	if !slices.Contains(codes, p.cmd.ProcessState.ExitCode()) {
		s.t.Fatalf("%s: %s, want one of %d", p.cmd, p.cmd.ProcessState, codes)
	}
	return strings.FieldsFunc(p.out.Tail(1000), func(r rune) bool { return r == '\n' })
}

// stop ends a program as a service manager does. A JVM then exits with 143.
func (s *shop) stop(p *process) []string {
	s.t.Helper()
	must(s.t, p.cmd.Process.Signal(syscall.SIGTERM))
	return s.ended(p, 0, 143)
}

// await repeats a function until it succeeds, while p runs.
func (s *shop) await(p *process, try func() error) {
	s.t.Helper()
	tick, end := time.Tick(100*time.Millisecond), time.After(limit)
	for err := try(); err != nil; err = try() {
		select {
		case <-tick:
		case <-p.done:
			s.t.Fatalf("%s has ended: %v", p.cmd, err)
		case <-end:
			s.t.Fatal(err)
		}
	}
}

func goProgram(t *testing.T, name string) []string {
	program := filepath.Join(t.TempDir(), name)
	if out, err := exec.Command("go", "-C", filepath.Join(examples, "go", name), "build", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return []string{program}
}

// java is the README's command, with the installed jars in place of lib/ and a JVM that starts fast.
func java(t *testing.T, peer string, args ...string) []string {
	jars := filepath.Dir(target.Installed(t, peer, ".stamp"))
	return append([]string{target.Program(t, "java"), "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars + "/*:."}, args...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sameLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Fatalf("%s:\n%q, want\n%q", what, got, want)
	}
}

// says returns an error unless the output, in lower case, contains text.
func says(output *target.Output, text string) error {
	if !strings.Contains(strings.ToLower(output.Tail(1000)), text) {
		return fmt.Errorf("the program did not say %q", text)
	}
	return nil
}

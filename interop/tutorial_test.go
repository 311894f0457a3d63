package interop

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

// tutorialLimit is how long one step of the tutorial may take to show its output.
const tutorialLimit = time.Minute

var (
	// A block of commands, or the output of the block before it.
	tutorialBlock = regexp.MustCompile("(?s)```(\\w*)\n(.*?)```")
	// One command that changes nothing. The page tells its reader to repeat such a command.
	tutorialLook = regexp.MustCompile(`^(ottla (cluster (info|health)|group (lag|describe)|topic describe)|tail|sort|cat \w)[^\n]*\n$`)
	// The ids of topics and of members differ in each run.
	tutorialID = regexp.MustCompile(`\bid [\w-]{22}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// These lines depend on timing: the progress of --wait, and the shell's note on a killed job.
	tutorialNoise = regexp.MustCompile(`(?m)^(ottla: waiting|bash: .* Killed).*$`)
	// The page leaves out the lists of clients and events. Each ends at an empty line.
	tutorialLists = regexp.MustCompile(`(?m)^(clients|(latest|no) events .*)\n(.+\n)*`)
)

// TestTutorial types the commands of docs/tutorial.md into one shell, and compares their
// output with the page.
func TestTutorial(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	text, bootstrap := onFreePorts(t, string(page))
	steps := tutorialSteps(t, text)
	shell := startTutorialShell(t, bootstrap)
	for _, step := range steps {
		got, deadline := shell.run(step.commands), time.Now().Add(tutorialLimit)
		for pace := time.Tick(100 * time.Millisecond); stableOutput(got) != stableOutput(step.output); <-pace {
			if !tutorialLook.MatchString(step.commands) || time.Now().After(deadline) {
				t.Fatalf("docs/tutorial.md:%d:\n%s\nprints:\n%s\nbut the page has:\n%s\nlogs:\n%s",
					step.line, step.commands, got, step.output, shell.run("tail -n 20 *.log\n"))
			}
			got = shell.run(step.commands)
		}
		t.Logf("\n%s%s", step.commands, got)
	}
	if left := shell.run("jobs -r\n"); left != "" {
		t.Errorf("the tutorial leaves processes behind:\n%s", left)
	}
}

// onFreePorts moves the nodes of the page to free ports, and returns the address of the first one.
func onFreePorts(t *testing.T, page string) (text, bootstrap string) {
	moved := map[string]string{}
	move := func(addr string) string {
		if moved[addr] == "" {
			port, err := target.FreePort()
			if err != nil {
				t.Fatal(err)
			}
			moved[addr] = fmt.Sprint("127.0.0.1:", port)
		}
		return moved[addr]
	}
	page = strings.Replace(page, "\nottla serve >", "\nottla serve --listen 127.0.0.1:9092 --set ottla.http.listener=127.0.0.1:9644 >", 1)
	if strings.Count(page, "\nottla serve ") != strings.Count(page, " --listen 127.0.0.1:") {
		t.Fatal("a node of the tutorial would listen on the default port")
	}
	return regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(page, move), move("127.0.0.1:9092")
}

type tutorialStep struct {
	line             int
	commands, output string
}

// tutorialSteps pairs each sh block with the text block after it. Without one it must print nothing.
func tutorialSteps(t *testing.T, page string) (steps []tutorialStep) {
	for _, at := range tutorialBlock.FindAllStringSubmatchIndex(page, -1) {
		line, kind, body := 1+strings.Count(page[:at[0]], "\n"), page[at[2]:at[3]], page[at[4]:at[5]]
		switch last := len(steps) - 1; {
		case kind == "sh":
			body = strings.Replace(body, "go build -o ottla ./cmd/ottla\n", "ln -s \"$BUILT\" ottla\n", 1)
			steps = append(steps, tutorialStep{line: line, commands: body})
		case kind == "text" && last >= 0 && steps[last].output == "":
			steps[last].output = body
		default:
			t.Fatalf("docs/tutorial.md:%d: this block is neither commands (sh) nor their output (text)", line)
		}
	}
	if len(steps) == 0 {
		t.Fatal("docs/tutorial.md has no commands")
	}
	return steps
}

// stableOutput returns output without what differs between runs: ids, noise and the widths of columns.
func stableOutput(output string) string {
	var lines []string
	output = tutorialLists.ReplaceAllString(output, "")
	for line := range strings.Lines(tutorialID.ReplaceAllString(tutorialNoise.ReplaceAllString(output, ""), "ID")) {
		if fields := strings.Fields(line); len(fields) > 0 {
			lines = append(lines, strings.Join(fields, " "))
		}
	}
	return strings.Join(lines, "\n")
}

// tutorialShell is a Bash that keeps its variables and jobs from one step to the next.
type tutorialShell struct {
	t      *testing.T
	input  io.Writer
	output *os.File
	lines  *bufio.Reader
}

func startTutorialShell(t *testing.T, bootstrap string) *tutorialShell {
	bash := exec.Command(target.Program(t, "bash"))
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	output, printed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer printed.Close()
	bash.Args[0], bash.Dir, bash.Stdout, bash.Stderr = "bash", t.TempDir(), printed, printed
	bash.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + bash.Dir, "TMPDIR=" + bash.Dir, "BUILT=" + binary,
		"OTTLA_BOOTSTRAP_SERVERS=" + bootstrap,
		"KAFKA_BROKER_SESSION_TIMEOUT_MS=30000", // a busy machine must not change the leader; a kill is noticed at once
	}
	input, err := bash.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := bash.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		bash.Process.Signal(os.Interrupt) // ends a wait
		input.Close()
		bash.Wait()
		output.Close()
	})
	shell := &tutorialShell{t, input, output, bufio.NewReader(output)}
	// The input also ends if the test's process is killed, so no node outlives it.
	shell.run("trap 'kill -9 $(jobs -p) 2>/dev/null; wait' EXIT\n")
	return shell
}

// run returns what the commands print, on standard output and standard error.
func (s *tutorialShell) run(commands string) string {
	const end = "end of the step\n"
	if _, err := fmt.Fprintf(s.input, "{\n%s} </dev/null; echo %s", commands, end); err != nil {
		s.t.Fatal(err)
	}
	s.output.SetReadDeadline(time.Now().Add(tutorialLimit))
	var printed string
	for !strings.HasSuffix(printed, end) {
		line, err := s.lines.ReadString('\n')
		if printed += line; err != nil {
			s.t.Fatalf("%s\n%v, after:\n%s", commands, err, printed)
		}
	}
	return strings.TrimSuffix(printed, end)
}
